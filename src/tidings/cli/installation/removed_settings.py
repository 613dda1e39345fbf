"""Refuses settings that 1.x accepted. That must happen before a migration, after which 1.x cannot run."""

from collections.abc import Collection, Mapping

from tidings.kit.settings import Settings, SettingsError, load_settings, read_setting
lazy from tidings.sms.settings import refuse_two_lists

_CONFIRM = 'To give an account the guest at its address, send "confirmed": true'
_SUPPRESS = "To stop all emails to an address, add a `manual` suppression"
_REMEDIES = {
    # One variable for all services would delete data that was not meant.
    "retention_days": "Set TIDINGS_GATEWAY_RETENTION_DAYS for notifications, TIDINGS_INBOX_RETENTION_DAYS "
    "for inbox messages, and TIDINGS_USERS_RETENTION_DAYS for replies to text messages",
    "take_over_guests": _CONFIRM,
    "users_take_over_guests": _CONFIRM,
    "suppressions_stop_security": _SUPPRESS,
    "users_suppressions_stop_security": _SUPPRESS,
}


class _SmsCountries(Settings, frozen=True, kw_only=True):
    providers_file: str = ""
    countries: tuple[str, ...] = ()


def refuse_removed_settings(services: Collection[str], environ: Mapping[str, str]) -> None:
    """Raise `SettingsError` for a removed variable, and if `sms` runs with two lists of countries."""
    faults = [
        f"TIDINGS_{name.upper()} no longer exists, so remove it. {remedy}"
        for name, remedy in _REMEDIES.items()
        if read_setting(name, environ)
    ]
    if faults:
        raise SettingsError("\n  ".join(["Tidings cannot start.", *faults]))
    if "sms" in services:
        sms = load_settings(_SmsCountries, "sms", environ)
        refuse_two_lists(sms.countries, sms.providers_file)

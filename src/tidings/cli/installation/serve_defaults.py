"""The variables that `tidings serve` adds. A setting that a variable or a file gives is never replaced."""

from collections.abc import Mapping
from contextlib import suppress

from tidings.cli.installation.serve_listeners import default_listeners, is_serving
from tidings.cli.installation.serve_variables import require_variables
from tidings.cli.installation.services import LIST_VARIABLE
from tidings.kit.mail.addresses import UnusableAddress, sender_address
from tidings.kit.settings import SettingsError, is_given, read_setting

_SERVERS = ("database_url", "cache_url", "broker_url")


def is_meant_for_serve(environ: Mapping[str, str]) -> bool:
    """Whether all required variables of `serve` are set. A lone DATABASE_URL may be another program's.

    Settings that name every server also fit `tidings run`, so they only count while `serve` is running.
    """
    with suppress(SettingsError):
        if is_serving(environ) or not all(is_given("gateway", [one], environ) for one in _SERVERS):
            require_variables(environ)
            return True
    return False


def with_serve_defaults(environ: Mapping[str, str]) -> Mapping[str, str]:
    """The variables from which a command reads the installation's settings."""
    if not is_meant_for_serve(environ):
        return environ
    return {**environ, **default_settings(environ), **default_listeners(environ)}


def default_settings(environ: Mapping[str, str]) -> dict[str, str]:
    """The settings that follow from the required variables. They also fit separate processes."""
    defaults = {
        **_database_defaults(environ),
        "cache_url": environ.get("REDIS_URL"),
        **_sender_defaults(environ),
    }
    public_url = read_setting("public_url", environ) or ""
    if "/" not in public_url.partition("://")[2].rstrip("/"):  # the console cannot run below a path
        defaults["console_url"] = public_url.rstrip("/")
    return {
        f"TIDINGS_{name.upper()}": value
        for name, value in defaults.items()
        if value and not read_setting(name, environ)
    }


def _database_defaults(environ: Mapping[str, str]) -> dict[str, str | None]:
    """One role for all schemas and the broker."""
    if read_setting("gateway_database_url", environ):
        return {}  # each service has its own role, and DATABASE_URL may be meant for another program
    url = read_setting("database_url", environ) or environ.get("DATABASE_URL")
    return {
        "optional_services": environ.get(LIST_VARIABLE, "inbox"),
        "database_url": url,
        "broker_url": read_setting("database_direct_url", environ) or url,
    }


def _sender_defaults(environ: Mapping[str, str]) -> dict[str, str | None]:
    sender = read_setting("email_sender", environ)
    defaults = {"users_sender": sender}
    if not is_given("push", ["vapid_subject"], environ):
        with suppress(UnusableAddress):  # the email service explains this
            defaults["push_vapid_subject"] = f"mailto:{sender_address(sender or '').address}"
    return defaults

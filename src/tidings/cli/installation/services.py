"""Decides which services an installation has, from TIDINGS_OPTIONAL_SERVICES."""

import re
from collections.abc import Collection, Mapping

from tidings.cli.ports import TOGETHER, is_set
from tidings.contracts.channels import OPTIONAL_SERVICES
from tidings.kit.settings import SettingsError, is_given

LIST_VARIABLE = "TIDINGS_OPTIONAL_SERVICES"
_REMOVALS = {"no-console": "console", "no-intake": "intake", "no-inbox": "inbox"}
"""The entries that turn off a service which runs by default."""
_FORMER_SWITCHES = {
    "TIDINGS_INBOX_DATABASE_URL": "inbox",
    "TIDINGS_SMS_PROVIDERS_FILE": "sms",
    "TIDINGS_OUTBOX_DATABASE_URL": "outbox",
    "DOT_ENV_COMPOSE_PROFILES": "inbox",
    "DOT_ENV_OUTBOX": "outbox",
    **{f"DOT_ENV_{service.upper()}_REPLICAS": service for service in OPTIONAL_SERVICES},
}
"""Settings that turned their service on in 1.x. If they were ignored, it would stop unnoticed."""
_DOT_ENV = "DOT_ENV_"
"""With this prefix, deploy/compose/ports.env passes on a variable of Compose's file .env."""
_REMEDIES = "DOT_ENV_REMEDIES"
"""ports.env also writes here what replaces a variable that is gone."""


def enabled_services(environ: Mapping[str, str]) -> tuple[str, ...]:
    """The services of the installation: the listed ones, and those that have an address, wherever they run.

    Raises:
        SettingsError: the list is malformed, or lacks a service that is set up.
    """
    chosen = {*services_together(environ), *(one for one in OPTIONAL_SERVICES if _has_address(one, environ))}
    refuse_former_switches(chosen, environ)
    return tuple(one for one in TOGETHER if one in chosen - removed(environ))


def services_together(environ: Mapping[str, str]) -> tuple[str, ...]:
    """The services that `tidings run all` starts."""
    left_out = {*OPTIONAL_SERVICES} - _read_list(environ) | removed(environ)
    return tuple(one for one in TOGETHER if one not in left_out)


def removed(environ: Mapping[str, str]) -> set[str]:
    """The services that the list turns off."""
    return {_REMOVALS[entry] for entry in _read_list(environ) & _REMOVALS.keys()}


def refuse_former_switches(running: Collection[str], environ: Mapping[str, str]) -> None:
    """Raise `SettingsError` if a variable is replaced, or its service is neither `running` nor turned off."""
    if remedies := environ.get(_REMEDIES):
        raise SettingsError(f"The file .env has variables that have no effect. {remedies}")
    for variable, service in _FORMER_SWITCHES.items():
        if is_set(variable, environ) and service not in {*running, *removed(environ)}:
            raise SettingsError(
                f"{_describe(variable)} is set, but {LIST_VARIABLE} lacks {service}. "
                f"Add {service} to that list, or remove the variable"
            )


def _describe(variable: str) -> str:
    return f"{variable.removeprefix(_DOT_ENV)} in .env" if variable.startswith(_DOT_ENV) else variable


def _read_list(environ: Mapping[str, str]) -> set[str]:
    """A list implies the inbox, unless that has an address. Without a list, it runs if it has a database.

    Raises:
        SettingsError: an entry is unknown.
    """
    if LIST_VARIABLE not in environ:
        return {"inbox"} if is_given("inbox", ["database_url"], environ) else set()
    entries = set(re.findall(r"""[^\s,;"'\[\]]+""", environ[LIST_VARIABLE].lower()))
    if unknown := entries - {*TOGETHER, *_REMOVALS, "none"}:
        names = ", ".join(sorted(unknown)).encode("unicode_escape").decode()  # shows invisible characters
        raise SettingsError(
            f"{LIST_VARIABLE} is malformed: there is no service {names}. "
            f"List any of {', '.join([*OPTIONAL_SERVICES, *_REMOVALS])}, separated by commas"
        )
    return entries if "none" in entries or _has_address("inbox", environ) else entries | {"inbox"}


def _has_address(service: str, environ: Mapping[str, str]) -> bool:
    return is_set(f"TIDINGS_{service.upper()}_URL", environ)

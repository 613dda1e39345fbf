"""Decides which services an installation has, from TIDINGS_OPTIONAL_SERVICES and the older switches."""

import re
from collections.abc import Mapping

from tidings.cli.ports import TOGETHER, is_set
from tidings.contracts.channels import ENABLED_BY
from tidings.kit.secrets_folder import UnreadableFile, open_folder
from tidings.kit.settings import SettingsError

LIST_VARIABLE = "TIDINGS_OPTIONAL_SERVICES"
_REMOVALS = {"no-console": "console", "no-intake": "intake", "no-inbox": "inbox"}
"""The entries that turn off a service which runs by default."""


def listed(environ: Mapping[str, str]) -> frozenset[str] | None:
    """The entries of the list; None if it is not set. It implies the inbox, unless that has an address.

    Raises:
        SettingsError: an entry is unknown.
    """
    if LIST_VARIABLE not in environ:
        return None
    entries = frozenset(re.findall(r"""[^\s,;"'\[\]]+""", environ[LIST_VARIABLE].lower()))
    if unknown := entries - {*TOGETHER, *_REMOVALS, "none"}:
        names = ", ".join(sorted(unknown)).encode("unicode_escape").decode()  # shows invisible characters
        raise SettingsError(
            f"{LIST_VARIABLE} is malformed: there is no service {names}. "
            f"List any of {', '.join([*ENABLED_BY, *_REMOVALS])}, separated by commas"
        )
    return entries if "none" in entries or _has_address("inbox", environ) else entries | {"inbox"}


def removed(environ: Mapping[str, str]) -> set[str]:
    """The services that the list turns off."""
    entries = listed(environ) or ()
    return {service for entry, service in _REMOVALS.items() if entry in entries}


def enabled_services(environ: Mapping[str, str]) -> tuple[str, ...]:
    """The services of the installation, wherever they run. An address also turns its service on."""
    return tuple(one for one in _allowed(environ) if _is_chosen(one, environ) or _has_address(one, environ))


def services_together(environ: Mapping[str, str]) -> tuple[str, ...]:
    """The services that `tidings run all` starts."""
    kept = {"inbox"} if _keeps_inbox(environ) else set()
    return tuple(one for one in _allowed(environ) if one in kept or _is_chosen(one, environ))


def _allowed(environ: Mapping[str, str]) -> list[str]:
    return [one for one in TOGETHER if one not in removed(environ)]


def _is_chosen(service: str, environ: Mapping[str, str]) -> bool:
    if service not in ENABLED_BY:
        return True
    return service in (listed(environ) or ()) or is_set(ENABLED_BY[service], environ)


def _has_address(service: str, environ: Mapping[str, str]) -> bool:
    return service in ENABLED_BY and is_set(f"TIDINGS_{service.upper()}_URL", environ)


def _keeps_inbox(environ: Mapping[str, str]) -> bool:
    """Whether settings from release 1.0 expect the inbox, which its units and Compose file always started."""
    if listed(environ) is not None and not _has_address("inbox", environ):
        return False
    try:
        folder = open_folder(environ)
        return folder is not None and folder.find("inbox_database_url") is not None
    except UnreadableFile as error:
        raise SettingsError(f"The settings cannot be read.\n  {error}") from error

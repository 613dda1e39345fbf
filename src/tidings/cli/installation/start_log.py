"""Logs what a process leaves unused or undone because of its settings, before any service starts."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from difflib import get_close_matches
from typing import TYPE_CHECKING, Any

import structlog
from msgspec import structs

from tidings.cli.installation.file_rules import owner_of
from tidings.cli.installation.services import LIST_VARIABLE, listed
from tidings.contracts.channels import ENABLED_BY
from tidings.kit.secrets_folder import (
    FOLDER_VARIABLE,
    SecretFiles,
    UnreadableFile,
    open_folder,
    plain_name,
    read_value,
)
from tidings.kit.settings import LogSettings, Settings, SettingsError, file_names, load_settings
from tidings.kit.telemetry.logs import configure_logging

if TYPE_CHECKING:
    from tidings.kit.http.process import Service

_ALIKE = 0.86
"""How similar two names are if one has a typing error. The names of two settings differ more."""

log = structlog.get_logger(__name__)


def warn_of_settings(process: str, services: "Sequence[Service[Any]]", unserved: Sequence[str] = ()) -> None:
    """Name the files that none of the `services` reads, and the `unserved` channels, which none sends."""
    unused: dict[str, str | None] = {}
    for service in services if os.environ.get(FOLDER_VARIABLE) else ():
        with suppress(SettingsError):  # the start reports it, with those of the other services
            unused |= _find_unused_files(service.name, service.load_settings(os.environ), os.environ)
    if unused or unserved:
        _set_up_log(process, services[0].name)
    for file, meant in unused.items():
        remedy = f"Rename it to {meant}" if meant else "Give it the name of a setting, or remove it"
        log.warning("file_not_used", file=file, remedy=remedy)
    for channel in unserved:
        log.warning("channel_without_service", channel=channel, remedy=_remedy_for_channel(channel))


def _remedy_for_channel(channel: str) -> str:
    address = f"TIDINGS_{channel.upper()}_URL"
    if listed(os.environ) is not None:
        return f"Add {channel} to {LIST_VARIABLE}, or remove {address}"
    return (
        f"Its notifications wait unless another process runs {channel}. To run it here, set "
        f"{ENABLED_BY[channel]}. To reject them, remove {address}"
    )


def log_turned_off(service: str) -> None:
    """Say why this process does nothing."""
    _set_up_log(service, service)
    log.info("service_turned_off", remedy=f"To turn it on, change {LIST_VARIABLE}")


def _set_up_log(process: str, service: str) -> None:
    settings = load_settings(LogSettings, service, os.environ)
    configure_logging(process, settings.log_level, settings.log_format)


def _find_unused_files(service: str, settings: Settings, environ: Mapping[str, str]) -> dict[str, str | None]:
    """Find secret files that seem meant for a service but are not read, each with its probable name."""
    folder = open_folder(environ)
    if folder is None:
        return {}
    known = file_names(type(settings), service)
    mentioned = {
        plain_name(word)
        for text in _texts_that_name_files(folder, settings, environ)
        for word in re.findall(r"[\w.-]+", text)
    }
    unused = {}
    for path in folder.paths:
        name, owner = plain_name(path.name), owner_of(path.name)
        if name in known or name in mentioned or owner not in {service, None}:
            continue
        meant = next(iter(get_close_matches(name, known, cutoff=_ALIKE)), None)
        # A shared file may be for another service, and `gateway_…` for a provider. Only typing errors count.
        if meant or owner not in {None, "gateway"}:
            unused[path.name] = meant
    return unused


def _texts_that_name_files(
    folder: SecretFiles, settings: Settings, environ: Mapping[str, str]
) -> Iterator[str]:
    yield from environ.values()
    yield from map(str, structs.astuple(settings))
    providers_files = [str(path) for path in folder.paths if plain_name(path.name).endswith("_providers")]
    providers_files += [path for name, path in environ.items() if name.endswith("_PROVIDERS_FILE")]
    for path in providers_files:
        with suppress(UnreadableFile):  # its service explains this
            yield read_value(folder.locate(path))

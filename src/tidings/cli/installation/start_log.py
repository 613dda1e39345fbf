"""Logs what a process leaves unused or undone because of its settings, before any service starts."""

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import structlog

from tidings.cli.installation.services import LIST_VARIABLE, listed
from tidings.cli.installation.unused_files import unused_files
from tidings.contracts.channels import ENABLED_BY
from tidings.kit.secrets_folder import FOLDER_VARIABLE
from tidings.kit.settings import LogSettings, SettingsError, load_settings
from tidings.kit.telemetry.logs import configure_logging

if TYPE_CHECKING:
    from tidings.kit.http.process import Service

log = structlog.get_logger(__name__)


def warn_of_settings(process: str, services: "Sequence[Service[Any]]", unserved: Sequence[str] = ()) -> None:
    """Name the files that none of the `services` reads, and the `unserved` channels, which none sends."""
    unused: dict[str, str | None] = {}
    for service in services if os.environ.get(FOLDER_VARIABLE) else ():
        with suppress(SettingsError):  # the start reports it, with those of the other services
            unused |= unused_files(service.name, service.load_settings(os.environ), os.environ)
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

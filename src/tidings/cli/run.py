"""`tidings run`. Forked services start without it, and so without click."""

import os
import tempfile
from pathlib import Path

import click

from tidings.cli.installation.serve_variables import require_filled_in_url
from tidings.cli.installation.services import LIST_VARIABLE, enabled_services
from tidings.cli.installation.signals import hold_stop_signals, wait_for_stop
from tidings.cli.installation.start_log import log_turned_off
from tidings.cli.ports import ALL, SERVICES, TOGETHER
from tidings.cli.processes.entry_point import exit_on_wrong_settings, run_service
from tidings.contracts.channels import CHANNELS, OPTIONAL_SERVICES

_HELP = f"""Run one service, or all, until SIGTERM.

The services are gateway, users, templates, {", ".join(CHANNELS)}, console, intake, outbox and simulator.
`all` runs every service except the simulator in one process, as `tidings serve` does. Of
{", ".join(OPTIONAL_SERVICES)}, it runs those in {LIST_VARIABLE}. If you need more, start processes of each
service instead, with the same settings. Services read their settings from TIDINGS_… variables, and from the
files in TIDINGS_SECRETS_FOLDER.
"""


@click.command(help=_HELP)
@click.argument("service", metavar="SERVICE", type=click.Choice((ALL, *SERVICES)))
@click.option(
    "--if-enabled",
    is_flag=True,
    help="If the service is turned off, only create /tmp/tidings-turned-off and wait for SIGTERM.",
)
@exit_on_wrong_settings()
def run(*, service: str, if_enabled: bool) -> None:
    if if_enabled and service in TOGETHER and service not in enabled_services(os.environ):
        _idle_until_stopped(service)
    else:
        require_filled_in_url(os.environ)
        run_service(service)


def _idle_until_stopped(service: str) -> None:
    hold_stop_signals()
    log_turned_off(service)
    marker = Path(tempfile.gettempdir(), "tidings-turned-off")
    marker.touch()
    wait_for_stop()
    marker.unlink(missing_ok=True)

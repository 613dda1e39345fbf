"""`tidings services` and `tidings secrets copy`. They import no service's app, so they start quickly."""

import os
import sys
import time
from pathlib import Path

import click

from tidings.cli.errors import CannotContinue
from tidings.cli.installation.addresses import refuse_unlisted_services
from tidings.cli.installation.copies import copy_secrets
from tidings.cli.installation.removed_settings import refuse_removed_settings
from tidings.cli.installation.serve_defaults import with_serve_defaults
from tidings.cli.installation.services import enabled_services
from tidings.cli.installation.signals import hold_stop_signals, is_asked_to_stop
from tidings.cli.ports import ALL, TOGETHER
from tidings.kit.settings import SettingsError

WATCH_SECONDS = 1.0

service_argument = click.argument(
    "service", metavar="[SERVICE]", type=click.Choice((ALL, *TOGETHER)), required=False
)


@click.command()
@service_argument
def services(service: str | None) -> None:
    """List the services of this installation.

    They follow from TIDINGS_OPTIONAL_SERVICES. With SERVICE, this prints nothing, and exits with code 1 if
    that service is turned off. With `all`, it checks whether one process would run every expected service.
    """
    try:
        environ = with_serve_defaults(os.environ)
        enabled = enabled_services(environ)
        refuse_removed_settings(enabled if service in {None, ALL} else (), environ)
        if service == ALL:
            refuse_unlisted_services(environ)
    except SettingsError as error:
        raise click.UsageError(str(error)) from error  # code 2, because 1 means that it is turned off
    if service is None:
        click.echo("\n".join(enabled))
    elif service not in {ALL, *enabled}:
        sys.exit(1)


@click.command()
@service_argument
@click.option(
    "--from",
    "source",
    type=click.Path(path_type=Path, readable=False),
    required=True,
    metavar="FOLDER",
    help="The secrets folder.",
)
@click.option(
    "--to",
    "target",
    type=click.Path(path_type=Path, readable=False, file_okay=False),
    required=True,
    metavar="TARGET",
    help="Folder for the copies: an empty one, or one with earlier copies.",
)
@click.option("--watch", is_flag=True, help="Copy changes every second, until SIGTERM.")
def copy(*, service: str | None, source: Path, target: Path, watch: bool) -> None:
    """Give a service its own copies of the secrets that it needs.

    A service gets the files that begin with its name, and those that its providers file names. Files without
    the name of a service are shared, but console, intake and outbox only get metrics_token and certificates.
    Without SERVICE, this fills each subfolder of TARGET that has the name of a service. Only one user can
    read the copies: the owner of their folder if root runs this, or else you.
    """
    if watch:
        hold_stop_signals()
    _print_changes(copy_secrets(source, target, service))
    if watch:
        _keep_copying(source, target, service)


def _keep_copying(source: Path, target: Path, service: str | None) -> None:
    last_fault = None
    while not is_asked_to_stop():
        try:
            _print_changes(copy_secrets(source, target, service))
            last_fault = None
        except CannotContinue as error:  # the services keep their copies until it is corrected
            if str(error) != last_fault:
                click.echo(error, err=True)
            last_fault = str(error)
        time.sleep(WATCH_SECONDS)


def _print_changes(changes: list[str]) -> None:
    for line in changes:
        click.echo(line)

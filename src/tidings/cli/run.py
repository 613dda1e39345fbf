"""`tidings run`. Forked services start without it, and so without click."""

import click

from tidings.cli.ports import ALL, SERVICES
from tidings.cli.processes.entry_point import run_service


@click.command()
@click.argument("service", metavar="SERVICE", type=click.Choice((ALL, *SERVICES)))
def run(service: str) -> None:
    """Run one service, or all, until SIGTERM.

    The services are gateway, users, templates, email, push, inbox, sms, console, intake and simulator. `all`
    runs every service except the simulator in one process, which is the simplest way to production. It runs
    inbox only if TIDINGS_INBOX_DATABASE_URL is set, and sms only if TIDINGS_SMS_PROVIDERS_FILE is set. If you
    need more, start processes of each service instead, with the same settings. Services read their settings
    from TIDINGS_… variables.
    """
    run_service(service)

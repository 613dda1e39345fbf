"""The commands and their options."""

import os
import sys
from pathlib import Path
from typing import Any

import click

from tidings.cli.audiences.commands import audiences
from tidings.cli.broadcasts.commands import broadcasts
from tidings.cli.dead_letters.commands import dead_letters
from tidings.cli.demo.commands import demo
from tidings.cli.doctor.commands import doctor
from tidings.cli.errors import CannotContinue
from tidings.cli.init.commands import init
from tidings.cli.notifications.commands import cancel, explain, repeat, send, status
from tidings.cli.options import home_option
from tidings.cli.ports import ALL, SERVICES, STORING, set_up
from tidings.cli.prove.commands import prove
from tidings.cli.schedules.commands import schedules
from tidings.cli.templates.commands import templates

# What a command needs is imported when it runs, so that the others, and --help, do not wait for it.
# ruff: noqa: PLC0415


class _Commands(click.Group):
    """Shows the error that stopped a command, and exits with code 1."""

    def invoke(self, ctx: click.Context) -> Any:  # noqa: ANN401 - click's signature
        try:
            return super().invoke(ctx)
        except CannotContinue as error:
            raise click.ClickException(str(error)) from error


@click.group(
    cls=_Commands, context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100}
)
@click.version_option(package_name="tidings", message="tidings %(version)s")
def app() -> None:
    """Send email, push and in-app notifications, and prove that none is lost."""


@app.command()
@home_option
@click.option(
    "--port-base",
    type=click.IntRange(1, 65_000),
    metavar="N",
    help="First port: gateway N, users N+1, templates N+2, email N+3, push N+4, console N+5, intake N+6 "
    "(SMTP N+27), inbox N+7, sms N+8, simulator N+25 (SMTP N+26). [default: 8000, with SMTP on 2587 and "
    "1025]",
)
@click.option(
    "--broker",
    envvar="TIDINGS_BROKER_URL",
    metavar="URL",
    help="Address of RabbitMQ, amqp://… [default: the database is the broker]",
)
@click.option(
    "--database",
    envvar="TIDINGS_DATABASE_URL",
    metavar="URL",
    help="Address of PostgreSQL, postgresql://…, with a user who can create roles. "
    "[default: embedded PostgreSQL]",
)
@click.option(
    "--cache",
    envvar="TIDINGS_CACHE_URL",
    metavar="URL",
    help="Address of Redis, redis://… [default: embedded Valkey]",
)
@click.option(
    "--ready-file",
    type=click.Path(path_type=Path, dir_okay=False),
    help="Write addresses and keys to this JSON file for scripts. It exists while everything is ready.",
)
def up(
    *,
    home: Path,
    port_base: int | None,
    broker: str | None,
    database: str | None,
    cache: str | None,
    ready_file: Path | None,
) -> None:
    """Run everything on this machine until Ctrl-C.

    This starts all services, PostgreSQL and Valkey (unless you name your own), and a simulator that replaces
    mail servers, push services and phones. Processes that end are restarted.
    """
    from tidings.cli.up.app import UpOptions
    from tidings.cli.up.app import up as run_all

    run_all(
        UpOptions(
            home=home,
            port_base=port_base,
            broker=broker,
            database=database,
            cache=cache,
            ready_file=ready_file,
        )
    )


@app.command()
@click.argument("service", metavar="SERVICE", type=click.Choice((ALL, *SERVICES)))
def run(service: str) -> None:
    """Run one service, or all, until SIGTERM.

    The services are gateway, users, templates, email, push, inbox, sms, console, intake and simulator. `all`
    runs every service except the simulator in one process, which is the simplest way to production. It runs
    inbox only if TIDINGS_INBOX_DATABASE_URL is set, and sms only if TIDINGS_SMS_PROVIDERS_FILE is set. If you
    need more, start processes of each service instead, with the same settings. Services read their settings
    from TIDINGS_… variables.
    """
    from tidings.cli.processes.entry_point import run_service

    run_service(service)


@app.command()
@click.argument("service", metavar="[SERVICE]", type=click.Choice((ALL, *SERVICES)), required=False)
@click.option("--ready", is_flag=True, help="Also check what the service depends on, such as the database.")
def health(*, service: str | None, ready: bool) -> None:
    """Check the health of a service on this machine.

    SERVICE is the same as for `tidings run`. Without SERVICE, this checks the services that respond, such as
    the one in a container. Exits with code 1 if a service is not healthy. The port is TIDINGS_<SERVICE>_PORT,
    or the service's default port.
    """
    import asyncio

    from tidings.cli.health import tell_health
    from tidings.cli.processes.entry_point import telling_settings

    with telling_settings():
        sys.exit(not asyncio.run(tell_health(service, ready=ready)))


@app.command()
@click.argument("services", nargs=-1, type=click.Choice(STORING), metavar="[SERVICE]...")
@click.option(
    "--check", is_flag=True, help="Only list missing migrations. Exits with code 1 if there are any."
)
def migrate(*, services: tuple[str, ...], check: bool) -> None:
    """Update the database schemas.

    Without SERVICE, this updates the schemas of gateway, users and templates, and of the inbox if
    TIDINGS_INBOX_DATABASE_URL is set. It reads the TIDINGS_<SERVICE>_DATABASE_URL of each. Services also do
    this when they start, unless TIDINGS_MIGRATE is false.
    """
    import asyncio

    from tidings.cli.migrate import migrate as run_migrations
    from tidings.cli.processes.entry_point import telling_settings

    with telling_settings():
        sys.exit(not asyncio.run(run_migrations(services or set_up(STORING, os.environ), only_check=check)))


@app.command()
def requeue() -> None:
    """Requeue notifications that the broker has lost.

    Run this after you have restored RabbitMQ or the database. It queues every notification again that is
    queued or waiting for a retry. Notifications that were sent in the meantime may arrive twice if Redis has
    also lost its data. Reads TIDINGS_GATEWAY_DATABASE_URL.
    """
    import asyncio

    from tidings.cli.processes.entry_point import telling_settings
    from tidings.cli.requeue import requeue as make_due

    with telling_settings():
        asyncio.run(make_due())


@app.command()
def after_restore() -> None:
    """Pause the work that a restored backup would repeat.

    Run this after you have restored the database, and before you start the services. It pauses and lists all
    broadcasts that have not ended, and all overdue schedules, because they may have been sent or stopped
    after the backup. You can run it again. Reads TIDINGS_GATEWAY_DATABASE_URL.
    """
    import asyncio

    from tidings.cli.processes.entry_point import telling_settings
    from tidings.cli.restore import after_restore as pause_work

    with telling_settings():
        asyncio.run(pause_work())


@app.group()
def push() -> None:
    """Create keys for Web Push."""


@push.command()
@click.option("--json", "as_json", is_flag=True, help='Print {"public": …, "private": …}.')
def keys(*, as_json: bool) -> None:
    """Create a pair of VAPID keys (RFC 8292).

    They identify you to browsers' push services. Put the private key into TIDINGS_PUSH_VAPID_PRIVATE_KEY or a
    providers file. Put the public key into your pages, or let them fetch it from the push service. If you
    lose the private key, you lose every subscription.
    """
    import msgspec

    from tidings.push.providers.webpush.keys import make_vapid_keys

    made = make_vapid_keys()
    if as_json:
        click.echo(msgspec.json.encode({"public": made.public, "private": made.private}))
        return
    click.echo(f"public   {made.public}")
    click.echo(f"private  {made.private}")


for command in (
    init,
    demo,
    doctor,
    prove,
    send,
    status,
    cancel,
    repeat,
    explain,
    templates,
    dead_letters,
    schedules,
    audiences,
    broadcasts,
):
    app.add_command(command)

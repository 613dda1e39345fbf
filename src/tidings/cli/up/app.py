"""`tidings up`: runs everything on this machine until Ctrl-C."""

import asyncio
import os
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Any

import click
from rich.console import Console

from tidings.cli.errors import CannotContinue
from tidings.cli.home import Home
from tidings.cli.options import home_option
from tidings.cli.ports import Ports, described_offsets, plan_ports, refuse_taken
from tidings.cli.ready_file import ReadyFiles, describe_ready
from tidings.cli.up.environment import email_server, service_environment, services_of
from tidings.cli.up.progress import Progress, show_ready
from tidings.cli.up.stack import Stack
from tidings.cli.up.startup import Startup, plan_engines
from tidings.cli.up.stopping import Interrupted, ShutdownSequence, first_of
from tidings.kit.telemetry.output import failsafe_stdout


@dataclass(frozen=True, slots=True)
class UpOptions:
    """The options of the command. Backing services without a URL are started by `tidings up`."""

    home: Path
    port_base: int | None
    broker: str | None
    database: str | None
    cache: str | None
    ready_file: Path | None


@click.command()
@home_option
@click.option(
    "--port-base",
    type=click.IntRange(1, 65_000),
    metavar="N",
    help=f"First port: {described_offsets()}. [default: 8000, with SMTP on 2587 and 1025]",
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
def up(**given: Any) -> None:  # noqa: ANN401 - click's options
    """Run everything on this machine until Ctrl-C.

    This starts all services, PostgreSQL and Valkey (unless you name your own), and a simulator that replaces
    mail servers, push services and phones. Processes that end are restarted.

    With TIDINGS_OUTBOX_DATABASE_URL, it also sends the rows of your application's outbox table.
    """
    options = UpOptions(**given)
    ready_file = options.ready_file
    if ready_file and not ready_file.absolute().parent.is_dir():
        raise CannotContinue(f"There is no folder {ready_file.absolute().parent} for --ready-file.")
    home = Home(options.home)
    home.make()
    with home.locked():
        ports = plan_ports(options.port_base, os.environ)
        refuse_taken(ports, services_of(os.environ))
        try:
            asyncio.run(_run_stack(options, home, ports))
        except BaseExceptionGroup as group:  # processes that start at the same time can fail at the same time
            raise first_of(group) from None


async def _run_stack(options: UpOptions, home: Home, ports: Ports) -> None:
    console = Console(file=failsafe_stdout())  # the reader of the output may end, as `| head` does
    state = home.load_state()
    plan = plan_engines(home, state, database=options.database, cache=options.cache, broker=options.broker)
    environment = service_environment(home, state, ports, plan.engines, os.environ)
    home.save_state(state)
    files = ReadyFiles([home.ready_file, *([options.ready_file] if options.ready_file else [])])
    files.remove()
    stack = Stack(
        home, ports, on_change=lambda: files.update(stack.pids), say=partial(console.out, highlight=False)
    )
    stopper = ShutdownSequence(stack.broken)
    started = monotonic()
    try:
        with Progress(console) as progress:
            startup = Startup(
                home=home,
                stack=stack,
                plan=plan,
                state=state,
                environment=environment,
                progress=progress,
                services=services_of(os.environ),
            )
            state.user_id = await stopper.unless_stopped(startup.run(ports))
        home.save_state(state)
        ready = describe_ready(
            ports=ports,
            pids=stack.pids,
            environment=environment,
            database=plan.engines.database,
            user_id=state.user_id,
            server=email_server(os.environ),
        )
        files.publish(ready)
        show_ready(console, home, ready, monotonic() - started)
        await stopper.unless_stopped(asyncio.Event().wait())
    except Interrupted:
        console.print("\nStopping. Press Ctrl-C again to stop immediately.")
    finally:
        files.remove()
        await stack.stop(stopper.hurry)

"""`tidings prove`: the command and its options."""

import secrets
import sys
from pathlib import Path
from typing import Any

import click
import msgspec
from click.core import ParameterSource
from rich.console import Console

from tidings.cli.errors import CannotContinue
from tidings.cli.help_sections import SectionedCommand
from tidings.cli.options import EnumChoice
from tidings.cli.up.stopping import Interrupted
from tidings.contracts.codes import Channel
from tidings.lab.prove.app import ProofOptions, run_proof
from tidings.lab.prove.events import RECIPIENTS
from tidings.lab.prove.installation import DATABASE_AS_BROKER, EngineUrls
from tidings.lab.prove.network.verdict import NeverRecovered
from tidings.lab.prove.page import page_of
from tidings.lab.prove.report import show_report

NOT_PROVEN = 1
COULD_NOT_RUN = 3
INTERRUPTED = 130
STALL_TIMEOUT = 900
"""Longer than the waits for lost notifications and for a network fault, because those lead to a report."""


@click.command(
    cls=SectionedCommand,
    sections={
        "What to send": "--notifications --rate --channel --broadcast --digests --outbox",
        "Faults": "--kills --network --lose --seed",
        "Result": "--page --json --keep --stall-timeout",
        "Backing services and ports": "--database --broker --cache --port-base",
    },
)
@click.option(
    "--notifications",
    type=click.IntRange(1, 1_000_000),
    default=5_000,
    show_default=True,
    help="Number of notifications to send.",
)
@click.option(
    "--broadcast",
    type=click.IntRange(1, 1_000_000),
    metavar="N",
    help="Send one broadcast to N users instead of single notifications.",
)
@click.option(
    "--digests",
    is_flag=True,
    help=f"Send events to the followers of topics, and collect them in digests. An event has {RECIPIENTS} "
    "notifications.",
)
@click.option(
    "--outbox",
    is_flag=True,
    help="Send through the outbox of an application that commits, rolls back and deletes orders. Also kill "
    "the application, its database and the relay.",
)
@click.option(
    "--network",
    is_flag=True,
    help="Break the network instead of killing every process: silence and reset connections, empty Valkey, "
    "and fail over to a standby of PostgreSQL. Also check cancels, `give_up`, and that delivery resumes.",
)
@click.option(
    "--channel",
    "chosen",
    type=EnumChoice(Channel),
    multiple=True,
    help="Channel to send on. Repeat it to use several in turn. [default: email, and SMS for every fifth "
    "single notification]",
)
@click.option(
    "--rate",
    type=click.FloatRange(0.1, 10_000),
    default=60.0,
    show_default=True,
    help="Notifications per second.",
)
@click.option(
    "--kills",
    type=click.IntRange(0, 1_000),
    default=3,
    show_default=True,
    help="How many times each component is killed.",
)
@click.option(
    "--seed",
    type=click.IntRange(0),
    help="Random seed for the times of kills and faults. [default: a new one]",
)
@click.option(
    "--json",
    "json_file",
    type=click.Path(path_type=Path, dir_okay=False),
    help="Write the full report to this file.",
)
@click.option(
    "--page", type=click.Path(path_type=Path, dir_okay=False), help="Write the report as a single HTML page."
)
@click.option("--keep", is_flag=True, help="Keep the folder with its data and logs.")
@click.option(
    "--stall-timeout",
    type=click.IntRange(1),
    default=STALL_TIMEOUT,
    show_default=True,
    metavar="SECONDS",
    help="Stop with exit code 3 after this time without progress.",
)
@click.option(
    "--port-base",
    type=click.IntRange(1, 65_000),
    metavar="N",
    help="First of 50 ports. [default: free ports]",
)
@click.option(
    "--broker",
    metavar="URL",
    help="Address of an empty virtual host, amqp://…, or the word `database`. [default: a new RabbitMQ if "
    "the package rabbitmq-server is installed, otherwise the database]",
)
@click.option(
    "--database",
    metavar="URL",
    help="Address of a server, postgresql://…, where this can create a database. "
    "[default: embedded PostgreSQL]",
)
@click.option(
    "--cache",
    metavar="URL",
    help="Address of an empty database, redis://…, or the word `sentinel` or `cluster` for several embedded "
    "servers that fail over. [default: embedded Valkey]",
)
@click.option(
    "--lose",
    type=click.IntRange(0),
    default=0,
    help="Number of messages that the receiving servers drop, to check that the report finds them.",
)
def prove(
    *,
    notifications: int,
    broadcast: int | None,
    seed: int | None,
    json_file: Path | None,
    page: Path | None,
    **given: Any,  # noqa: ANN401 - click's options
) -> None:
    """Prove on this machine that no notification is lost.

    This starts a separate installation, sends notifications, kills every process repeatedly, makes the
    receiving servers fail, and waits until all notifications are finished. Then it compares the API's
    responses, the recorded states, and the messages that arrived. It only uses its own data, and removes it
    at the end. It does not kill servers that you name with --database, --broker or --cache.

    \b
    Exit codes:
      0  nothing was lost, and every duplicate has a known reason
      1  something was lost, or sent twice without a known reason,
         or another check failed
      3  the test could not run, or made no progress
    """  # noqa: D301 - click's mark for lines that stay as they are
    for file in (json_file, page):
        if file and not file.absolute().parent.is_dir():
            raise click.UsageError(f"There is no folder {file.absolute().parent}.")
    if given["digests"]:
        notifications += -notifications % RECIPIENTS
    urls = EngineUrls(**{name: given.pop(name) for name in ("database", "cache", "broker")})
    options = ProofOptions(
        notifications=broadcast or notifications,
        broadcast=broadcast is not None,
        seed=secrets.randbelow(1_000_000) if seed is None else seed,
        urls=urls,
        **given,
    )
    _check_options(options)
    try:
        report = run_proof(options, Console())
    except CannotContinue as error:
        click.echo(f"The test could not run: {error}", err=True)
        sys.exit(COULD_NOT_RUN)
    except NeverRecovered as error:
        click.echo(f"Not proven: {error}. Add --keep for the logs.", err=True)
        sys.exit(NOT_PROVEN)
    except Interrupted:
        click.echo("\nThe test was stopped before it had a result.", err=True)
        sys.exit(INTERRUPTED)
    show_report(report)
    if json_file:
        json_file.write_bytes(msgspec.json.format(msgspec.json.encode(report)) + b"\n")
    if page:
        page.write_text(page_of(report), encoding="utf-8")
    if not report.proven:
        sys.exit(NOT_PROVEN)


def _check_options(options: ProofOptions) -> None:
    if options.digests and (options.broadcast or options.chosen):
        raise click.UsageError("--digests sends events by email. Leave out --broadcast and --channel.")
    if options.outbox and (options.broadcast or options.digests or options.chosen):
        raise click.UsageError(
            "--outbox sends single emails. Leave out --broadcast, --digests and --channel."
        )
    if options.broadcast and not options.rate.is_integer():
        raise click.UsageError("With --broadcast, --rate must be a whole number.")
    if options.broadcast and len(set(options.chosen)) > 1:
        raise click.UsageError("A broadcast has one channel. Name only one --channel.")
    if options.network:
        _check_network_options(options)


def _check_network_options(options: ProofOptions) -> None:
    if options.broadcast or options.digests or options.outbox:
        raise click.UsageError(
            "--network sends single notifications. Leave out --broadcast, --digests and --outbox."
        )
    if options.urls.database or options.urls.cache or options.urls.broker not in {None, DATABASE_AS_BROKER}:
        raise click.UsageError(
            "--network starts its own servers. Leave out --database and --cache, and give --broker no URL."
        )
    if Channel.INBOX in options.chosen:
        raise click.UsageError(
            "--network needs a receiving server for each channel. Leave out --channel inbox."
        )
    if click.get_current_context().get_parameter_source("kills") is not ParameterSource.DEFAULT:
        raise click.UsageError(
            "--network plans its own kills, because restarts hide faults. Leave out --kills."
        )

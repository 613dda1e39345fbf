"""The command `tidings providers verify`."""

from pathlib import Path

import click

from tidings.cli.doctor.commands import COULD_NOT_CHECK
from tidings.cli.errors import CannotContinue
from tidings.cli.home import Home
from tidings.cli.options import EnumChoice, gateway_options, run_async, user_option
from tidings.cli.output import print_result
from tidings.cli.target import find_target
from tidings.cli.verify.plan import find_channel, plan_verification
from tidings.cli.verify.steps import Verification
from tidings.cli.verify.tables import StepPrinter, show_summary
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Channel
from tidings.contracts.provider_tests import TESTABLE_CHANNELS

STEP_FAILED = 2


@click.command()
@click.argument("name")
@click.option(
    "--to",
    metavar="ADDRESS",
    help="Your own email address or phone number. [default: the provider's test address]",
)
@click.option(
    "--bounce-to",
    metavar="ADDRESS",
    help="Mailbox that does not exist, in a domain of your own. [default: the provider's test address]",
)
@user_option("User whose devices get the push notification.")
@click.option(
    "--channel", type=EnumChoice(TESTABLE_CHANNELS), help="Channel, if several have a provider NAME."
)
@click.option(
    "--wait",
    type=click.IntRange(1, 3600),
    default=120,
    show_default=True,
    metavar="SECONDS",
    help="How long to wait for each report.",
)
@click.option(
    "--json", "as_json", is_flag=True, help="Print the steps and the masked webhook bodies as JSON."
)
@gateway_options
@run_async
async def verify(
    *,
    name: str,
    to: str | None,
    bounce_to: str | None,
    user_id: str | None,
    channel: Channel | None,
    wait: int,
    as_json: bool,
    home: Path,
    url: str | None,
    api_key: str | None,
) -> None:
    """Check a provider's account with real messages.

    NAME is the provider's name in the providers file, or `smtp` for TIDINGS_EMAIL_SMTP_HOST. The command
    sends at most three emails, one text message or one push notification, and waits for their reports. You
    need a live API key with the role `admin`.

    The emails come from your default sender, and ignore lanes, pauses and budgets. If the provider rejects
    them, Tidings does not try another. Suppressions and opt-outs still apply.

    \b
    Exit codes, as for `tidings doctor`:
      0  no step failed, but some may not be checked
      2  a step failed
      3  the verification could not run
    """  # noqa: D301 - click's mark for lines that stay as they are
    printer = StepPrinter(as_json=as_json)
    try:
        async with find_target(Home(home), url, api_key).open(Tidings) as client:
            channel = find_channel(await client.providers.read(), name, channel)
            printer.show_start(name, channel)
            setup = await client.providers.read_setup(channel, name)
            if user_id:
                user_id = str((await client.users.read(user_id)).id)
            plan = plan_verification(setup, to=to, bounce_to=bounce_to, user_id=user_id)
            printer.show_plan(plan)
            report = await Verification(client, plan, printer, wait).run()
    except CannotContinue as error:
        click.echo(f"Error: {error}", err=True)
        raise click.exceptions.Exit(COULD_NOT_CHECK) from None
    print_result(report, show_summary, as_json=as_json)
    if any(step.has_failed for step in report.steps.values()):
        raise click.exceptions.Exit(STEP_FAILED)

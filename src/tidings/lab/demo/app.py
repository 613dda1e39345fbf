"""Runs the demo: checks that it may run here, prepares its data, plays the scenes, and removes the data."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

import click

from tidings.cli.errors import CannotContinue
from tidings.cli.output import counted
from tidings.cli.ready_file import Ready
from tidings.cli.repeating import CALL_SECONDS, open_repeating_session
from tidings.cli.target import explained
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Channel
from tidings.lab.demo.narrator import Narrator, Pause, StoryRecord, busy, progress
from tidings.lab.demo.outside import OutsideWorld
from tidings.lab.demo.people import PREFIX, DemoPeople
from tidings.lab.demo.scenes.mistake import mistake
from tidings.lab.demo.scenes.newsletter import newsletter
from tidings.lab.demo.scenes.outage import outage
from tidings.lab.demo.scenes.question import question
from tidings.lab.demo.scenes.sign_up import sign_up
from tidings.lab.demo.stage import StoryStage
from tidings.lab.demo.templates import first_templates

SCENES: Final = (sign_up, newsletter, outage, mistake, question)


async def play(ready: Ready, readers: int, pause: Pause) -> StoryRecord:
    """Play all scenes, with a newsletter to that many `readers`."""
    async with _open_clients(ready) as (tidings, outside):
        await _refuse_real_providers(tidings, ready)
        if await outside.others_faults():
            raise CannotContinue(
                "The simulator has active faults, which would disturb the demo. Remove them with "
                f"`curl -X DELETE {ready.simulator.url}/api/faults`."
            )
        await outside.behave()
        narrator, cast = Narrator(len(SCENES), pause), DemoPeople(tidings)
        _print_introduction(narrator, ready)
        with busy("The shop stores its customers and templates"):
            await cast.publish_all()
            mia, customers = await cast.heroine(), await cast.customers(readers - 1)
        stage = StoryStage(ready, tidings, outside, narrator, cast, mia, customers)
        for scene in SCENES:
            await scene(stage)
        _print_conclusion(narrator, len(customers) + 2)
        return narrator.record


async def remove(ready: Ready) -> None:
    """Remove the data of earlier demos."""
    async with _open_clients(ready) as (tidings, outside):
        await outside.behave()
        with progress("per cent of the users", 100) as update:
            people, templates = await DemoPeople(tidings).remove(update)
    click.echo(f"Erased {counted(people, 'user')} and archived {counted(templates, 'template')}.")


@asynccontextmanager
async def _open_clients(ready: Ready) -> AsyncIterator[tuple[Tidings, OutsideWorld]]:
    gateway = ready.services["gateway"].url
    with explained(gateway):
        async with open_repeating_session() as session:
            tidings = Tidings(gateway, ready.api_key, seconds=CALL_SECONDS).over(session)
            yield tidings, OutsideWorld(session, ready.simulator.url)


async def _refuse_real_providers(tidings: Tidings, ready: Ready) -> None:
    channels = (await tidings.providers.read()).channels
    email = next((one for one in channels if one.channel is Channel.EMAIL), None)
    if email is None or not email.providers:
        why = email.gap if email else None
        raise CannotContinue(
            f"Cannot find out where emails go{f' ({why})' if why else ''}. See `tidings doctor`."
        )
    simulated = {ready.simulator.smtp, ready.simulator.url}
    real = [
        f"{one.name} ({one.address or one.kind})" for one in email.providers if one.address not in simulated
    ]
    if real:
        raise CannotContinue(
            f"The demo does not start, because emails go to {', '.join(real)} and not to the simulator. Run "
            "it on a `tidings up` without your own provider, for example with another --home."
        )


def _print_introduction(narrator: Narrator, ready: Ready) -> None:
    click.secho("A shop's day in five scenes", bold=True)
    narrator.say(
        "The demo uses your running Tidings and measures each figure while you watch. All emails go to the "
        "simulator."
    )
    click.echo()
    click.echo(f"  console  {ready.console.url}  (sign in with the API key)")
    click.echo(f"  API key  {ready.api_key}")
    click.echo(f"  emails   {ready.simulator.url}")


def _print_conclusion(narrator: Narrator, people: int) -> None:
    click.echo()
    click.secho("The end", bold=True)
    templates = ", ".join(first_templates())
    narrator.say(
        f"You can look at everything in the console: {people:,} users (external ids {PREFIX}…), the "
        f"templates {templates}, and all notifications. `tidings demo` runs the demo again. `tidings demo "
        "--remove` erases the users, archives the templates and deletes their dead letters."
    )

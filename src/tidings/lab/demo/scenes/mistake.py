"""An error in a template and a wrong address: dead letters are fixed and replayed."""

from datetime import datetime
from typing import Final
from uuid import UUID

from tidings.contracts.batches import BatchDefaults
from tidings.contracts.codes import Channel
from tidings.contracts.dead_letters import (
    DeadLetterFilter,
    DeadLetterGroup,
    NewReplayJob,
    ReplayJob,
    ReplayState,
)
from tidings.contracts.users import UserPatch
from tidings.kit.ids import now
from tidings.lab.demo.narrator import Value
from tidings.lab.demo.outside import DOMAIN
from tidings.lab.demo.people import MISSPELT
from tidings.lab.demo.scenes.outage import orders
from tidings.lab.demo.stage import StoryStage, until
from tidings.lab.demo.templates import ORDER, order_template

ORDERS: Final = 40
_POINTS: Final = "<mj-text>You have {{ person.points }} bonus points.</mj-text>"
FAULTY: Final = order_template(_POINTS)
FIXED: Final = order_template(f"{{% if person.points %}}{_POINTS}{{% endif %}}")
UNKNOWN: Final = {
    "provider": "smtp",
    "smtp_code": 550,
    "text": "5.1.1 There is no such mailbox",
    "match": MISSPELT,
}


async def mistake(stage: StoryStage) -> None:
    """Two common mistakes: a template that needs what users lack, and a mistyped address."""
    narrator = stage.narrator
    # Delete dead letters of earlier demos, which would be counted as new ones.
    await stage.tidings.dead_letters.discard(DeadLetterFilter(template_id=ORDER))
    noah = await stage.cast.misspelt()
    narrator.begin(
        "mistake",
        "Two mistakes are fixed, and the emails are sent",
        "The shop adds bonus points to its confirmation, but only members of its club have `person.points`. "
        f"{ORDERS} others order before the shop notices. In addition, Noah has mistyped his own address.",
    )
    await stage.tidings.users.change(noah.id, UserPatch(attributes={"points": 120}))
    await stage.cast.publish(ORDER, FAULTY, "Show the bonus points")
    begun = now()
    async with stage.outside.misbehaving(UNKNOWN):
        costs = {"number": "B-1999", "total": "18.00"}
        his = {"user_id": str(noah.id), "variables": {"name": "Noah", "order": costs}}
        defaults = BatchDefaults(channel=Channel.EMAIL, template_id=ORDER)
        await stage.hand_in([his, *orders(stage, ORDERS)], defaults)
        groups = await until(lambda: _all_dead(stage, begun), "the dead letters")
        narrator.say("Nothing is lost. Emails that cannot be sent become dead letters, grouped by cause.")
        for group in groups:
            reason, cause = group.reason, f"{group.reason}_cause"
            seen: dict[str, Value] = {reason: group.count, cause: group.cause}
            narrator.saw(f"{{{reason}}} with {reason}: {{{cause}}}", **seen)
        narrator.show("causes", "dead letters by cause", stage.console(f"/dead-letters?template_id={ORDER}"))
        await narrator.pause("fix both mistakes")
        await stage.cast.publish(ORDER, FIXED, "Only members have points")
        await stage.tidings.users.change(noah.id, UserPatch(email=f"noah.keller@{DOMAIN}"))
        narrator.say(
            "A new version of the template shows points only to members, and Noah's address is corrected. "
            "Then one command replays all dead letters:"
        )
        narrator.type(f"tidings dead-letters replay --template {ORDER} --not-replayed")
        job = await _replay_dead_letters(stage)
        items = [item async for item in stage.tidings.dead_letters.items(job.id)]
        ids = [item.notification_id for item in items]
        arrived = await until(lambda: _all_arrived(stage, begun, ids), "the replayed emails")
    hers = next(item.notification_id for item in items if item.user_id == str(stage.mia.id))
    narrator.saw(
        "{replayed} dead letters were replayed, and {arrived} emails arrived.",
        replayed=job.replayed,
        arrived=arrived,
    )
    narrator.show("replay", "result of the replay", stage.console(f"/dead-letters/replays/{job.id}"))
    narrator.show("template", "history of the template", stage.console(f"/templates/{ORDER}"))
    narrator.show("email", "Mia's confirmation", stage.inbox(hers))
    await narrator.pause("a question")


async def _all_dead(stage: StoryStage, since: datetime) -> list[DeadLetterGroup] | None:
    found = await stage.tidings.dead_letters.groups(DeadLetterFilter(template_id=ORDER, since=since))
    return found.groups if sum(group.count for group in found.groups) == ORDERS + 1 else None


async def _replay_dead_letters(stage: StoryStage) -> ReplayJob:
    """Replay dead letters, with the same request as the command."""
    letters = stage.tidings.dead_letters
    begun = await letters.start(NewReplayJob(filter=DeadLetterFilter(template_id=ORDER, replayed=False)))

    async def done() -> ReplayJob | None:
        job = await letters.job(begun.id)
        return None if job.state is ReplayState.RUNNING else job

    return await until(done, "the replay")


async def _all_arrived(stage: StoryStage, since: datetime, ids: list[UUID | None]) -> int | None:
    if await stage.waiting(ORDER, since):
        return None
    arrivals = await stage.outside.arrivals(since)
    return sum(one in arrivals for one in ids)

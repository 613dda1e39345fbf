"""A one-time code overtakes a newsletter."""

from datetime import timedelta
from secrets import randbelow

from tidings.contracts.batches import BatchDefaults
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.notifications import Accepted, NewNotification
from tidings.kit.ids import now
from tidings.lab.demo.narrator import stopwatch
from tidings.lab.demo.stage import StoryStage
from tidings.lab.demo.templates import CODE, NEWSLETTER

ARTICLES = [
    (
        "Forty new books on one page",
        "What our booksellers read in the last month, and what they put down again.",
    ),
    ("Open until nine on Thursdays", "The shop in the old harbour stays open longer, with tea."),
    ("Your old books are worth something", "Bring three, take one home."),
]


def letter(items: int = len(ARTICLES)) -> BatchDefaults:
    """A newsletter, without the recipient's name."""
    link = "https://example.com/news"
    articles = [{"title": title, "summary": summary, "link": link} for title, summary in ARTICLES[:items]]
    return BatchDefaults(
        channel=Channel.EMAIL,
        template_id=NEWSLETTER,
        priority=Priority.BULK,
        variables={"items": articles, "link": link},
    )


async def newsletter(stage: StoryStage) -> None:
    """Thousands of emails, and one that cannot wait for them."""
    narrator = stage.narrator
    mia = stage.mia
    readers = [*stage.customers, stage.mia]
    narrator.begin(
        "newsletter",
        f"A newsletter goes to {len(readers):,} users, and a code overtakes it",
        f"The shop sends its newsletter to {len(readers):,} users. Then Mia signs in and needs a one-time "
        "code immediately.",
        "Newsletters have the priority `bulk`, and codes have `critical`. Each priority has its own queue "
        "and its own capacity in the workers.",
    )
    begun = now()
    before = await stage.settled(NEWSLETTER)
    seconds = stopwatch()
    each = [{"user_id": str(one.id), "variables": {"name": str(one.name).split()[0]}} for one in readers]
    handed_in = await stage.hand_in(each, letter())
    answered = seconds()
    code = await _send_code(stage)
    email = await stage.arrived(code.id, mia)
    await stage.all_settled(NEWSLETTER, begun, len(readers), before=before, words="newsletters")
    arrivals = await stage.outside.arrivals(begun)
    times = {one: arrivals[one][0] for one in handed_in if one in arrivals}
    waited = (email.received_at - code.accepted_at).total_seconds()
    narrator.saw(
        "{newsletters} newsletters were accepted within {answer_seconds}.",
        newsletters=len(handed_in),
        answer_seconds=answered,
    )
    narrator.saw(
        "Mia's code was in her mailbox after {code_seconds}. It overtook {overtaken} newsletters that the "
        "shop had sent before it.",
        code_seconds=waited,
        overtaken=sum(at > email.received_at for at in times.values()),
    )
    narrator.saw(
        "{arrived} newsletters arrived, the last one {newsletter_seconds} after the first request.",
        arrived=len(times),
        newsletter_seconds=(max(times.values(), default=begun) - begun).total_seconds(),
    )
    narrator.show("code", "timeline of the code", stage.console(f"/notifications/{code.id}"))
    narrator.show("email", "the code in the simulator", stage.inbox(code.id))
    narrator.show("newsletters", "all newsletters", stage.console(f"/notifications?template_id={NEWSLETTER}"))
    narrator.show("overview", "notifications by hour", stage.console("/"))
    await narrator.pause("an outage")


async def _send_code(stage: StoryStage) -> Accepted:
    """Send a code that expires after ten minutes."""
    wanted = NewNotification(
        channel=Channel.EMAIL,
        user_id=str(stage.mia.id),
        template_id=CODE,
        variables={"code": f"{randbelow(1_000_000):06}", "valid_minutes": 10},
        priority=Priority.CRITICAL,
        expires_at=now() + timedelta(minutes=10),
    )
    return await stage.tidings.notifications.send(wanted)

"""A customer asks why an email did not arrive."""

from tidings.cli.errors import CannotContinue
from tidings.console.notifications.timeline import without_codes
from tidings.lab.demo.scenes.newsletter import letter
from tidings.lab.demo.stage import TIMEOUT, StoryStage
from tidings.lab.demo.templates import NEWSLETTER


async def question(stage: StoryStage) -> None:
    """The console shows the answer with one search."""
    narrator = stage.narrator
    mia = stage.mia
    narrator.begin(
        "question",
        '"Why did I not get it?"',
        'Mia has clicked "Unsubscribe" in the newsletter and forgotten it. When the next newsletter does not '
        "arrive, she asks the shop. The support team searches for her address in the console.",
    )
    await _unsubscribe_from_newsletter(stage)
    (missing,) = await stage.hand_in([{"user_id": str(mia.id), "variables": {"name": "Mia"}}], letter(1))
    await stage.tidings.notifications.wait(missing, seconds=TIMEOUT)
    explained = await stage.tidings.notifications.explain(missing)
    narrator.saw("The console says: {answer}", answer=without_codes(explained.summary, explained.reason))
    if explained.advice:
        narrator.saw("Its advice: {advice}", advice=explained.advice)
    narrator.show("search", "search for her address", stage.console(f"/search?q={mia.email}"))
    narrator.show("notification", "the suppressed email", stage.console(f"/notifications/{missing}"))
    await narrator.pause("the end")


async def _unsubscribe_from_newsletter(stage: StoryStage) -> None:
    """Unsubscribe as email programs do, with the link in the header of her last newsletter (RFC 8058)."""
    found = stage.tidings.notifications.find(user_id=str(stage.mia.id), template_id=NEWSLETTER)
    last = (await found.page(limit=1)).notifications[0]
    email = await stage.arrived(last.id, stage.mia)
    link = next((one.value.strip("<>") for one in email.headers if one.name == "List-Unsubscribe"), None)
    if link is None:
        raise CannotContinue("The newsletter has no link to unsubscribe.")
    await stage.outside.unsubscribe(link)

"""A customer signs up and gets a welcome email."""

from tidings.contracts.codes import Channel
from tidings.contracts.notifications import NewNotification
from tidings.lab.demo.narrator import stopwatch
from tidings.lab.demo.stage import TIMEOUT, StoryStage
from tidings.lab.demo.templates import WELCOME


async def sign_up(stage: StoryStage) -> None:
    """Create a user and send a welcome email."""
    narrator = stage.narrator
    mia = stage.mia
    narrator.begin(
        "sign_up",
        "Mia signs up",
        "Mia Berger opens an account at a shop. The shop has stored her in Tidings, and sends a welcome "
        "email with one request.",
    )
    welcome = NewNotification(
        channel=Channel.EMAIL,
        user_id=str(mia.id),
        template_id=WELCOME,
        variables={"name": "Mia", "link": "https://example.com/start"},
    )
    seconds = stopwatch()
    accepted = await stage.tidings.notifications.send(welcome)
    answered = seconds()
    email = await stage.arrived(accepted.id, mia)
    await stage.tidings.notifications.wait(accepted.id, seconds=TIMEOUT)
    arrival = (email.received_at - accepted.accepted_at).total_seconds()
    narrator.saw(
        "The API responded after {answer_seconds}. From then on, the email cannot be lost.",
        answer_seconds=answered,
    )
    narrator.saw("The email was in her mailbox {arrival_seconds} after the request.", arrival_seconds=arrival)
    narrator.show("person", "Mia in the console", stage.console(f"/people/{mia.id}"))
    narrator.show("notification", "timeline of the email", stage.console(f"/notifications/{accepted.id}"))
    narrator.show("email", "the email in the simulator", stage.inbox(accepted.id))
    await narrator.pause("a newsletter")

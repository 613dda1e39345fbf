"""The pipeline checks the senders of an API key on a channel that shows no sender."""

from inbox.conftest import a_message
from tidings.contracts.codes import Reason
from tidings.contracts.email import EmailParts


async def test_category_got_a_foreign_sender(inboxes, world, user_id):
    """A waiting message is not sent if its category now belongs to a sender that its API key cannot use."""
    await world.users.http.put("/categories/of-default", json={"name": "News", "sender": "default"})
    message = a_message(user_id, "News", category="of-default", email=EmailParts(key_senders=["shop"]))
    await inboxes.send(message)
    event = await inboxes.reports.next_of(message.notification_id)
    assert event.reason == Reason.SENDER_NOT_ALLOWED

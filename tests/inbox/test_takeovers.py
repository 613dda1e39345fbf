"""Messages from before 1.x let an external id take over their user do not reach that account."""

from inbox.conftest import a_message
from support.polling import eventually
from support.world import fresh_address, mark_taken_over
from tidings.kit.ids import new_id
from tidings.kit.postgres.urls import connected

CLOSE = "insert into inbox.inboxes (user_id, sandbox, revision, closed_before) values ($1, false, 0, $2)"


async def titles(installation, user_id):
    answer = await installation.api.get(f"/v1/users/{user_id}/inbox")
    return [one["title"] for one in answer.json()["items"]]


async def test_closed_inbox_hides_earlier_messages(inboxes, world, user_id, person):
    """A message from before the closure stays hidden, even if it arrives now."""
    earlier = a_message(user_id, "Earlier")
    async with connected(world.database_url) as connection:
        await connection.execute(CLOSE, user_id, new_id())
    await inboxes.send(earlier)
    await inboxes.reports.settled(earlier.notification_id)
    await inboxes.deliver(user_id, "Later")
    page = (await person.get("/inbox")).json()
    assert ([one["title"] for one in page["items"]], page["counts"]["unread"]) == (["Later"], 1)


async def test_message_on_its_way(inboxes, world):
    """A notification that was accepted before the takeover is suppressed."""
    user_id = await world.add_user(email=fresh_address())
    message = a_message(user_id, "Earlier")
    await mark_taken_over(world, user_id)

    await inboxes.send(message)

    report = await inboxes.reports.settled(message.notification_id)
    assert (report.status, report.reason) == ("suppressed", "user_taken_over")


async def test_sending_again_after_a_takeover(installation, world):
    """An earlier message only reaches the new id if the operator asks for that."""
    address = fresh_address()
    user_id = await world.add_user(email=address)
    path = f"/v1/notifications/{await installation.notify(None, 'Earlier', to=address)}/repeat"
    await eventually(lambda: titles(installation, user_id))
    await mark_taken_over(world, user_id)

    assert (await installation.api.post(path, json={})).json()["code"] == "user_taken_over"

    (await installation.api.post(path, json={"to_current_address": True})).raise_for_status()

    async def has_arrived():
        return await titles(installation, user_id) == ["Earlier"] * 2

    await eventually(has_arrived)

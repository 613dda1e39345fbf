"""Reading an inbox and marking messages."""

import asyncio

import httpx
import pytest

from inbox.conftest import a_message
from support.polling import eventually
from tidings.contracts.codes import Reason, Status


async def counts_of(person):
    counts = (await person.get("/inbox/counts")).json()
    return counts["unseen"], counts["unread"]


async def test_message_arrives_once(inboxes, user_id, person):
    """A message is listed with all its fields, and a repeated delivery changes nothing."""
    message = a_message(user_id, "Shipped", body="<b>Friday</b>", link="/orders/17", data={"order": "17\0"})
    await inboxes.send(message)
    assert (await inboxes.reports.settled(message.notification_id)).status is Status.SENT
    before = (await person.get("/inbox")).json()
    await inboxes.send(message)
    await inboxes.reports.next_of(message.notification_id, after=1)
    after = (await person.get("/inbox")).json()
    assert after == before
    [item] = after["items"]
    del item["created_at"]
    assert item == {
        "id": str(message.notification_id),
        "category": "orders",
        "topic": None,
        "title": "Shipped",
        "body": "<b>Friday</b>",
        "link": "/orders/17",
        "icon": None,
        "actions": [],
        "data": {"order": "17\0"},
        "expires_at": None,
        "seen_at": None,
        "read_at": None,
        "archived_at": None,
    }
    assert after["counts"] == {"unseen": 1, "unread": 1, "revision": 1, "newest": item["id"]}


async def test_marks_follow_from_each_other(inboxes, user_id, person):
    """Reading a message marks it as seen, an unseen message is unread, and archived ones do not count."""
    [message] = await inboxes.deliver(user_id, "Shipped")
    found = []
    for change in ({"seen": True}, {"read": True}, {"seen": False}, {"archived": True}, {"archived": False}):
        answer = (await person.patch(f"/inbox/{message}", json=change)).json()
        marks = [name for name in ("seen", "read", "archived") if answer["item"][f"{name}_at"]]
        found.append((marks, answer["counts"]["unseen"], answer["counts"]["unread"]))
    assert found == [
        (["seen"], 0, 1),
        (["seen", "read"], 0, 0),
        ([], 1, 1),
        (["seen", "archived"], 0, 0),
        (["seen"], 0, 1),
    ]


async def test_selections_and_pages(inboxes, user_id, person):
    """Each selection lists its messages page by page, latest arrival first."""
    ids = [str(one) for one in await inboxes.deliver(user_id, "1", "2", "3", "4", "5")]
    await inboxes.deliver(user_id, "Half price", category="offers")
    await person.patch(f"/inbox/{ids[0]}", json={"read": True})
    await person.patch(f"/inbox/{ids[1]}", json={"archived": True})

    async def listed(**query):
        titles, following = [], None
        while True:
            page = {**query, "limit": 2, **({"before": following} if following else {})}
            found = (await person.get("/inbox", params=page)).json()
            titles += [one["title"] for one in found["items"]]
            if not (following := found["next"]):
                return titles

    assert await listed() == ["Half price", "5", "4", "3", "1"]
    assert await listed(status="unread", category="orders") == ["5", "4", "3"]
    assert (await listed(status="read"), await listed(status="archived")) == (["1"], ["2"])


async def test_mark_all_leaves_later_messages(inboxes, user_id, person):
    """Marking all messages changes none that arrived after the newest one on the page."""
    _, shown = await inboxes.deliver(user_id, "1", "2")
    await inboxes.deliver(user_id, "3")
    marked = await person.post("/inbox/mark", json={"read": True, "up_to": str(shown)})
    assert marked.json()["counts"]["unread"] == 1
    unread = (await person.get("/inbox", params={"status": "unread"})).json()
    assert [one["title"] for one in unread["items"]] == ["3"]


async def test_marking_what_was_on_the_screen(inboxes, user_id, person):
    """Exactly the given messages are marked. Unknown ones are ignored."""
    first, _, third = map(str, await inboxes.deliver(user_id, "1", "2", "3"))
    marked = await person.post("/inbox/mark", json={"seen": True, "ids": [first, third, user_id]})
    assert marked.json()["counts"] == {"unseen": 1, "unread": 3, "revision": 4, "newest": third}


async def test_marks_of_two_devices(inboxes, user_id, person):
    """Two devices that mark the same messages at the same moment leave exact counts."""
    ids = await inboxes.deliver(user_id, *map(str, range(6)))
    everything = {"read": True, "up_to": str(ids[-1])}
    await asyncio.gather(
        *(person.patch(f"/inbox/{one}", json={"read": True}) for one in ids),
        *(person.post("/inbox/mark", json=everything) for _ in range(2)),
    )
    assert await counts_of(person) == (0, 0)


async def test_reports_to_the_gateway(inboxes, user_id, person):
    """A message is reported once as displayed, and a click with its button. Marking all clicks nothing."""
    buttons = [{"id": "track", "title": "Track"}]
    first, second, linked = await inboxes.deliver(user_id, "1", "2", "3", actions=buttons)
    await person.post("/inbox/mark", json={"read": True, "up_to": str(second)})
    await person.patch(f"/inbox/{second}", json={"archived": True})
    await person.post(f"/inbox/{first}/click", json={"action": "track"})
    assert (await person.post(f"/inbox/{linked}/click")).is_success  # the link of the message needs no body
    await inboxes.jobs.drain()

    def reported(notification_id):
        return [(one.reason, one.detail) for one in inboxes.reports.of(notification_id) if one.reason]

    await eventually(lambda: len(reported(first)) > 1)
    assert reported(first) == [(Reason.DISPLAYED, None), (Reason.CLICKED, "track")]
    assert reported(second) == [(Reason.DISPLAYED, None)]
    await eventually(lambda: len(reported(linked)) > 1)
    assert reported(linked) == [(Reason.DISPLAYED, None), (Reason.CLICKED, None)]


async def test_polling_with_an_entity_tag(inboxes, user_id, person):
    """An unchanged inbox is a 304. The tag of one person or query never fits another one."""
    [message] = await inboxes.deliver(user_id, "1")
    async with inboxes.open(await inboxes.world.add_user()) as other:
        for path in ("/inbox", "/inbox/counts"):
            tag = {"If-None-Match": (await person.get(path)).headers["etag"]}
            answers = [
                await person.get(path, headers=tag),
                await other.get(path, headers=tag),
                await person.get("/inbox", params={"status": "read"}, headers=tag),
            ]
            assert [one.status_code for one in answers] == [304, 200, 200]
            await person.patch(f"/inbox/{message}", json={"read": path == "/inbox"})
            assert (await person.get(path, headers=tag)).status_code == httpx.codes.OK


async def test_test_keys_have_their_own_inboxes(inboxes, user_id, person):
    """Messages of test keys are only in the inbox that tokens of test keys open."""
    await inboxes.deliver(user_id, "Test", sandbox=True)
    await inboxes.deliver(user_id, "Live")
    async with inboxes.open(user_id, sandbox=True) as tester:
        pages = [(await one.get("/inbox")).json() for one in (person, tester)]
    assert [[item["title"] for item in page["items"]] for page in pages] == [["Live"], ["Test"]]


async def test_back_end_reads_and_withdraws(inboxes, user_id, person):
    """An API key can read and count a user's messages, and withdraw one permanently."""
    message = a_message(user_id, "Sold out soon")
    await inboxes.send(message)
    await inboxes.reports.settled(message.notification_id)
    place = f"/users/{user_id}/inbox"
    async with inboxes.as_service("notifications:read", "notifications:write", "content:read") as back_end:
        assert (await back_end.get(place)).json() == (await person.get("/inbox")).json()
        assert (await back_end.get(f"{place}/counts")).json()["unread"] == 1
        withdrawn = [await back_end.delete(f"{place}/{message.notification_id}") for _ in range(2)]
        assert [one.status_code for one in withdrawn] == [204, 404]
    await inboxes.send(message)
    await inboxes.reports.next_of(message.notification_id, after=1)
    assert (await person.get("/inbox")).json()["items"] == []
    assert await counts_of(person) == (0, 0)


REFUSED = {
    "no marks": ("PATCH", "/inbox/{id}", {}, 422, "invalid_request"),
    "contradiction": ("PATCH", "/inbox/{id}", {"seen": False, "read": True}, 422, "invalid_request"),
    "unknown field": ("PATCH", "/inbox/{id}", {"deleted": True}, 422, "invalid_request"),
    "undoing for all": ("POST", "/inbox/mark", {"read": False, "up_to": "{id}"}, 422, "invalid_request"),
    "no messages": ("POST", "/inbox/mark", {"read": True}, 422, "invalid_request"),
    "message of another": ("PATCH", "/inbox/{other}", {"read": True}, 404, "unknown_message"),
    "click of another": ("POST", "/inbox/{other}/click", {}, 404, "unknown_message"),
    "limit of another": ("POST", "/inbox/mark", {"read": True, "up_to": "{other}"}, 404, "unknown_message"),
    "not an id": ("PATCH", "/inbox/first", {"read": True}, 404, "unknown_message"),
    "bad cursor": ("GET", "/inbox?before=x", None, 400, "bad_cursor"),
    "page too long": ("GET", "/inbox?limit=101", None, 422, "invalid_request"),
}


@pytest.mark.parametrize("case", REFUSED)
async def test_refused_requests(inboxes, user_id, person, case):
    """Invalid requests are rejected, and messages of other people are unknown."""
    method, path, body, status, code = REFUSED[case]
    [own] = await inboxes.deliver(user_id, "Own")
    [other] = await inboxes.deliver(await inboxes.world.add_user(), "Secret")

    def filled(text):
        return (
            text.replace("{id}", str(own)).replace("{other}", str(other)) if isinstance(text, str) else text
        )

    sent = None if body is None else {name: filled(value) for name, value in body.items()}
    answer = await person.request(method, filled(path), json=sent)
    assert (answer.status_code, answer.json()["code"]) == (status, code), answer.text
    assert await counts_of(person) == (1, 1)


async def test_several_categories(inboxes, user_id, person):
    """The list, the counts and a mark take categories with commas between them."""
    for category in ("orders", "offers", "general"):
        [newest] = await inboxes.deliver(user_id, category, category=category)
    both = {"category": "orders,news, offers"}
    items = (await person.get("/inbox", params=both)).json()["items"]
    assert [one["title"] for one in items] == ["offers", "orders"]
    counts = (await person.get("/inbox/counts", params=both)).json()
    assert (counts["unread"], counts["newest"]) == (2, items[0]["id"])
    mark = {"read": True, "up_to": str(newest)}
    for wrong in ("orders,", ",orders", "orders offers", ",".join(["orders"] * 51)):
        assert (await person.post("/inbox/mark", json=mark | {"category": wrong})).status_code == 422
    assert (await person.post("/inbox/mark", json=mark | both)).json()["counts"]["unread"] == 1

"""Items and defaults are merged in the same way in both modes, in the dry run and by `tidings.client`."""

import json
from base64 import b64encode
from uuid import UUID, uuid4

import pytest
from msgspec.structs import replace

from gateway.conftest import API_KEY
from gateway.sending.accept.crowds import PATH, add_crowd, sent_for
from support.ports import free_port
from support.serving import serving
from support.world import fresh_address
from tidings.client import RemoteProblem, Tidings
from tidings.contracts.batches import BatchDefaults, NewBatch
from tidings.contracts.codes import Priority
from tidings.contracts.email import EmailOptions
from tidings.contracts.keys import NewAccessToken, TokenRecipient
from tidings.contracts.notifications import FOLLOWERS, NewNotification

BATCH = f"{PATH}/batch"
CONTENT = {"email": {"subject": "Minutes", "text": "Attached."}}
TEXT = {"content": CONTENT, "category": "general"}
WELCOME = {"template_id": "welcome", "variables": {"name": "Ada", "link": "https://example.com"}}
both_modes = pytest.mark.parametrize("together", [False, True], ids=["apart", "all or nothing"])


@pytest.fixture(scope="module")
async def url(gateway_app):
    async with serving(gateway_app, free_port()) as url:
        yield url


@pytest.fixture(scope="module")
async def tidings(url):
    async with Tidings(url, API_KEY) as tidings:
        yield tidings


def item(**fields):
    return {"request_id": str(uuid4()), "to": fresh_address()} | fields


def with_file(size):
    return {"attachments": [{"filename": "minutes.txt", "content": b64encode(b"t" * size).decode()}]}


async def message_of(admin, notification_id):
    query = "select message::text from notifications where id = $1"
    return json.loads(await admin.fetchval(query, UUID(str(notification_id))))


@both_modes
async def test_null_removes_any_default(gateway, admin, together):
    """An item with null is the request without that field, and other items keep the default."""
    defaults = {"priority": "bulk", "metadata": {"a": "1"}, "email": with_file(9), "locale": "de"}
    nulls = dict.fromkeys([*defaults, "variables"])
    items = [item(), item(**nulls)]
    batch = {"notifications": items, "defaults": defaults | TEXT, "all_or_nothing": together}
    first, second = (await gateway.post(BATCH, json=batch)).json()["items"]
    assert (await message_of(admin, first["id"]))["email"]["attachments"]
    for alone, accepted in (
        (items[0] | defaults, first),
        (items[1], second),
        ({name: value for name, value in items[1].items() if name not in nulls}, second),
    ):
        assert (await gateway.post(PATH, json=alone | TEXT)).json()["id"] == accepted["id"]


@both_modes
async def test_email_options_are_merged_by_field(gateway, admin, together):
    """An item keeps the default email options that it does not give, and null removes one."""
    common = {"from_name": "Legal", "reply_to": "legal@example.com", "bcc": ["archive@example.com"]}
    own = [with_file(9), {"reply_to": "bo@example.com"}, {"bcc": None, "from_name": None}, {}]
    items = [item(email=one) for one in own]
    batch = {"notifications": items, "defaults": TEXT | {"email": common}, "all_or_nothing": together}
    ids = [one["id"] for one in (await gateway.post(BATCH, json=batch)).json()["items"]]
    emails = [(await message_of(admin, one))["email"] for one in ids]
    assert [one["filename"] for one in emails[0].pop("attachments")] == ["minutes.txt"]
    assert emails == [common, common | own[1], {"reply_to": common["reply_to"]}, common]
    assert [one["id"] for one in (await gateway.post(BATCH, json=batch)).json()["items"]] == ids


@both_modes
async def test_repeat_of_an_item_that_got_no_default_email(gateway, admin, together):
    """2.0 accepts an item with only its own email options. Its repeat gets the first response."""
    own = item(email=with_file(9) | {"from_name": None})
    first = (await gateway.post(PATH, json=own | TEXT)).json()["id"]
    defaults = TEXT | {"email": {"reply_to": "legal@example.com"}}
    batch = {"notifications": [own], "defaults": defaults, "all_or_nothing": together}
    [again] = (await gateway.post(BATCH, json=batch)).json()["items"]
    [dry] = (await gateway.post(f"{BATCH}/dry-run", json=batch)).json()["items"]
    assert (again["id"], again["replayed"], dry["replay_of"], dry["code"]) == (first, True, first, None)
    assert "reply_to" not in (await message_of(admin, first))["email"]


@pytest.mark.parametrize("unchanged", [0, 1])
async def test_default_file_is_stored_once(gateway, admin, unchanged):
    """With `all_or_nothing`, items with their own options share the default file. Each has its own errors."""
    replies = [fresh_address(), fresh_address()]
    items = [item(email={"reply_to": one}) for one in replies] + [item()] * unchanged
    batch = {"notifications": items, "defaults": TEXT | {"email": with_file(300_000)}, "all_or_nothing": True}
    wrong = await gateway.post(BATCH, json=batch | {"notifications": [*items, item(email={"cc": ["a@"]})]})
    assert wrong.json()["errors"][0]["field"] == f"$.notifications[{len(items)}].email.cc[0]"
    accepted = (await gateway.post(BATCH, json=batch)).json()["items"]
    emails = [(await message_of(admin, one["id"]))["email"] for one in accepted]
    assert [one["reply_to"] for one in emails[:2]] == replies
    [file_id] = {one["attachments"][0]["id"] for one in emails}
    assert await admin.fetchval("select length(content) from attachments where id = $1", file_id) == 300_000


async def test_large_defaults_are_told_about_all_or_nothing(gateway):
    """The error about a large file in the defaults names the mode that accepts it."""
    batch = {"notifications": [item()], "defaults": TEXT | {"email": with_file(100_000)}}
    assert "`all_or_nothing`" in (await gateway.post(BATCH, json=batch)).json()["errors"][0]["message"]


async def test_dry_run_of_joint_batch_has_its_limits(gateway):
    """Large defaults are allowed with `all_or_nothing`, and more than 100 notifications are not."""
    defaults = TEXT | {"email": with_file(100_000)}
    batch = {"notifications": [item()], "defaults": defaults, "all_or_nothing": True}
    assert (await gateway.post(f"{BATCH}/dry-run", json=batch)).json()["items"][0]["code"] is None
    for changed in ({"all_or_nothing": False}, {"notifications": [item()] * 101}):
        dry, real = [await gateway.post(path, json=batch | changed) for path in (f"{BATCH}/dry-run", BATCH)]
        assert (dry.status_code, dry.json()["errors"]) == (422, real.json()["errors"])


@pytest.mark.parametrize("wrong", [{"prority": "bulk"}, {"template_id": "nothing"}, {"request_id": "twice"}])
async def test_dry_run_of_joint_batch_rejects_all(gateway, wrong):
    """If the real batch would be rejected, no item would be sent. An accepted item stays accepted."""
    earlier = item()
    accepted = (await gateway.post(PATH, json=earlier | WELCOME)).json()
    items = [earlier, item(request_id="twice"), item(**wrong)]
    batch = {"notifications": items, "defaults": WELCOME, "all_or_nothing": True}
    dry = (await gateway.post(f"{BATCH}/dry-run", json=batch)).json()
    code = (await gateway.post(BATCH, json=batch)).json()["code"]
    assert (dry["not_send"], [one["code"] for one in dry["items"]]) == (3, [None, code, code])
    assert dry["items"][0]["replay_of"] == accepted["id"]
    assert "$.notifications[2]" in dry["items"][1]["detail"]


@pytest.mark.parametrize(
    "wrong",
    [{"request_id": "a\0"}, {"to": {"external_id": "a\0"}}, {"request_id": []}, {"variables": {"a": "\0"}}],
)
async def test_bad_item_is_rejected_alone(gateway, wrong):
    """Without `all_or_nothing`, the items around it are accepted."""
    items = [item(dedupe_key=str(uuid4())), item(**wrong), item()]
    response = (await gateway.post(BATCH, json={"notifications": items, "defaults": WELCOME})).json()
    assert ["id" in one for one in response["items"]] == [True, False, True]


async def test_half_an_emoji_is_replaced(gateway, tidings):
    """A cut text is accepted as the same request in a batch, alone, and from `tidings.client`."""
    cut = item(metadata={"note": "Well done \ud83d"}) | WELCOME
    response = await gateway.post(BATCH, content=json.dumps({"notifications": [cut]}))
    (first,) = response.json()["items"]
    assert (await gateway.post(PATH, content=json.dumps(cut))).json()["id"] == first["id"]
    again = await tidings.notifications.send(NewNotification(**cut))
    assert str(again.id) == first["id"]
    assert (await tidings.notifications.read(again.id)).metadata == {"note": "Well done \ufffd"}


async def test_half_an_emoji_is_replaced_in_keys(gateway):
    """Two keys that differ only in half an emoji are the same key."""
    body, key = item() | WELCOME, fresh_address()
    first, second = [
        (await gateway.post(PATH, content=json.dumps(body | {"request_id": key + half}))).json()["id"]
        for half in ("\ud83d", "\ud83e")
    ]
    assert first == second


@both_modes
async def test_client_sends_what_an_item_was_given(tidings, admin, together):
    """A value that equals the field's own default still overrides the batch's default."""
    plain = NewNotification(to=fresh_address(), **WELCOME)
    assert (plain.priority, plain.email, plain.user_id) == (Priority.NORMAL, None, None)
    items = [
        plain,
        NewNotification(to=fresh_address(), priority=Priority.NORMAL, email=None, **WELCOME),
        replace(plain, priority=Priority.NORMAL, email=None),
    ]
    defaults = BatchDefaults(priority=Priority.BULK, email=EmailOptions(reply_to="help@example.com"))
    batch = NewBatch(notifications=items, defaults=defaults, all_or_nothing=together)
    ids = [one.id for one in (await tidings.notifications.send_batch(batch)).items]
    assert [(await tidings.notifications.read(one)).priority for one in ids] == ["bulk", "normal", "normal"]
    assert [bool((await message_of(admin, one)).get("email")) for one in ids] == [True, False, False]


@pytest.mark.parametrize("name", ["to", "user_id"])
async def test_client_rejects_none_for_followers(gateway, tidings, world, name):
    """None as the recipient is rejected in every method. Only `FOLLOWERS` reaches the followers."""
    crowd = await add_crowd(world, 2)
    body, calls = crowd.event(to=None), tidings.notifications
    for lost in (NewNotification(**body, **{name: None}), replace(NewNotification(**body), **{name: None})):
        with pytest.raises(RemoteProblem, match="missing_recipient"):
            await calls.send(lost)
        assert (await calls.dry_run(lost)).code == "missing_recipient"
        for defaults in (None, BatchDefaults(to=FOLLOWERS)):
            batch = NewBatch(notifications=[lost], defaults=defaults)
            assert (await calls.send_batch(batch)).refused == (await calls.dry_run_batch(batch)).not_send == 1
    assert await sent_for(gateway, body) == []
    first = await calls.send(NewNotification(**body, to=FOLLOWERS))
    assert first.recipients == 2


@pytest.mark.parametrize("recipient", [None, TokenRecipient(external_id=None)])
async def test_client_gets_no_token_for_none(tidings, recipient):
    """None as the recipient of a token is rejected, instead of giving a token with all scopes."""
    with pytest.raises(RemoteProblem, match=r"missing_scopes|invalid_request"):
        await tidings.tokens.exchange(NewAccessToken(recipient=recipient))

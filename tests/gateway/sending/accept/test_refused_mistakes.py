"""Requests that could be sent, but with a wrong result. Every way refuses them, except as a retry."""

import pytest

from gateway.sending.accept.crowds import PATH, accepted, sent_for
from gateway.sending.schedules.conftest import wall
from support.ports import free_port
from tidings.gateway.sending.accept.fingerprints import fingerprint_of
from tidings.gateway.sending.accept.reading import read_notification
from tidings.kit.ids import new_id

BATCH = f"{PATH}/batch"
TEXT = {"template_id": None, "variables": None, "content": {"email": {"subject": "News", "text": "News"}}}


def tagged(text, **fields):
    content = {"email": {"subject": "News", "text": text}, **fields}
    return TEXT | {"category": "marketing", "content": content}


MISTAKES = {
    "raw tag": (tagged("{{ unsubscribe_url }}"), "unfilled_tag", "$.content.email.text"),
    "misspelt tag": (
        tagged("{{unsubscribe_url}}", fill_unsubscribe_url=True),
        "unfilled_tag",
        "$.content.email.text",
    ),
    "no category": (TEXT, "missing_category", "$.category"),
    "misspelt category": (TEXT | {"category": "marketting"}, "unknown_category", "$.category"),
    "category of the template": ({"template_id": "misspelt"}, "unknown_category", "$.template_id"),
    "topic alone": ({"user_id": None, "topic": "ticket:17"}, "missing_recipient", "$.to"),
    "no recipient": ({"user_id": None}, "missing_recipient", "$.to"),
    "local time": ({"send_at_local": wall(days=3)}, "missing_time_zone", "$.send_at_local"),
    "no offset": (
        {"template_id": "booking", "variables": {"at": "2031-07-01T19:00:00"}},
        "time_without_offset",
        "$.variables.at",
    ),
}
each_mistake = pytest.mark.parametrize(("changed", "code", "field"), MISTAKES.values(), ids=MISTAKES)


@pytest.fixture(scope="module", autouse=True)
async def _templates(world):
    for name, category, text in (
        ("misspelt", "marketting", "News"),
        ("booking", "transactional", '{{ at|time("HH:mm", "Europe/Berlin") }}'),
    ):
        content = {"en": {"email": {"subject": "News", "text": text}}}
        await world.templates.add("/templates", {"id": name, "category": category, "content": content})


async def send_in_every_way(gateway, body):
    """The results on the fast path, in the framework, and in both kinds of batches."""
    requests = [
        {"url": PATH, "json": body},
        {"url": PATH, "json": body, "headers": {"Idempotency-Key": body["request_id"]}},
        {"url": BATCH, "json": {"notifications": [body]}},
        {"url": BATCH, "json": {"notifications": [body], "all_or_nothing": True}},
    ]
    responses = [(await gateway.post(**one)).json() for one in requests]
    results = [one.get("items", [one])[0] for one in responses]
    return [one.get("problem", one) for one in results]


@each_mistake
async def test_mistake_is_refused(gateway, new_body, changed, code, field):
    """Single sends, batches and dry runs have the same error, and nothing is stored."""
    body = new_body(**changed)
    for problem in await send_in_every_way(gateway, body):
        (fault,) = problem["errors"]
        assert (problem["status"], problem["code"]) == (422, code)
        assert fault["field"].replace(".notifications[0]", "") == field
    dry_run = (await gateway.post(f"{PATH}/dry-run", json=body)).json()
    assert (dry_run["would"], dry_run["code"]) == ("not_send", code)
    assert await sent_for(gateway, body) == []


@pytest.mark.parametrize("changed", [one[0] for one in MISTAKES.values()], ids=MISTAKES)
async def test_retry_of_an_accepted_mistake(gateway, new_body, admin, changed):
    """If its key is stored, it gets the first response. Corrected, it is a different request."""
    corrected = new_body()
    key = corrected["request_id"]
    first = await accepted(gateway, corrected)
    body = new_body(request_id=key, **changed)
    fingerprint = fingerprint_of(read_notification(body), key)
    await admin.execute("update idempotency_keys set fingerprint = $2 where key = $1", key, fingerprint)

    assert [one.get("id") for one in await send_in_every_way(gateway, body)] == [first["id"]] * 4
    assert {one["code"] for one in await send_in_every_way(gateway, corrected)} == {"idempotency_key_reused"}
    assert len(await sent_for(gateway, body)) == 1


async def test_missing_category_lists_the_usual_ones(gateway, new_body):
    """A newcomer can choose one from the error alone."""
    detail = (await gateway.post(PATH, json=new_body(**TEXT))).json()["detail"]
    assert all(f"`{one}` (" in detail for one in ("security", "transactional", "general", "marketing"))


async def test_new_category_counts_immediately(gateway, new_body):
    """A request that was refused is accepted right after its category is created."""
    name = new_id().hex
    body = new_body(**TEXT, category=name)
    assert (await gateway.post(PATH, json=body)).json()["code"] == "unknown_category"
    (await gateway.put(f"/v1/categories/{name}", json={"name": name})).raise_for_status()
    await accepted(gateway, body)


async def test_category_is_accepted_without_the_user_service(open_gateway, new_body):
    """Sending does not depend on the check."""
    async with open_gateway(users_url=f"http://127.0.0.1:{free_port()}") as alone:
        await accepted(alone, new_body(**TEXT, category="unchecked"))

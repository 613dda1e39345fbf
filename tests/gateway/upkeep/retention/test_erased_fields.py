"""An erasure clears each field of a stored message, unless the field is listed here as kept."""

from collections.abc import Iterator
from datetime import timedelta

import msgspec
from msgspec import inspect

from gateway.upkeep.retention.stored import SECRET, Stored
from support.world import fresh_address
from tidings.contracts.messages import DeliveryMessage
from tidings.delivery.ledger.store import open_ledger
from tidings.gateway.notifications.redaction import ERASED
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

KEPT_BECAUSE = {
    "The row stays, to prove that no notification was lost": ("schema", "notification_id", "channel"),
    "The caller chose it, and the manual says to keep personal data out": ("request_id", "template_id"),
    "It describes the template, which many users get": ("template_version", "template_channels", "locale"),
    "It is a time or a duration": ("accepted_at", "due_at", "expires_at", "expires_from", "lifetime"),
    "It only says how the notification was sent": (
        "priority",
        "sandbox",
        "provider_under_test",
        "is_fallback",
        "follows_account",
        "renders_strictly",
        "is_digest",
        "owner",
        "of_events.some_have_fallbacks",
        "of_events.some_name_no_address",
    ),
}
KEPT = {path for paths in KEPT_BECAUSE.values() for path in paths}


def list_paths(described: inspect.Type, path: tuple[str, ...] = ()) -> Iterator[str]:
    """The path of each field in a type, such as `email.cc`."""
    match described:
        case inspect.StructType(fields=fields):
            for field in fields:
                yield from list_paths(field.type, (*path, field.encode_name))
        case inspect.UnionType(types=types):
            for one in types:
                if not isinstance(one, inspect.NoneType):
                    yield from list_paths(one, path)
        case inspect.CollectionType(item_type=inner) | inspect.DictType(value_type=inner):
            yield from list_paths(inner, path)
        case _:
            yield ".".join(path)


async def read_filled_fields(stored: Stored) -> dict[str, set[str]]:
    """The names of the fields that have a value in any stored message, by table."""
    filled = {}
    for table, statement in (
        ("notifications", "select message::text from notifications"),
        ("dead_letters", "select body from dead_letters"),
    ):
        messages = [msgspec.json.decode(row[0]) for row in await stored.connection.fetch(statement)]
        filled[table] = {name for one in messages for name, value in one.items() if value and value != ERASED}
    return filled


async def test_erasure_clears_each_field_that_is_not_kept(opened, stored, world, new_body):
    """Each such field has a value before the erasure and none after it, also in a dead letter."""
    paths = set(list_paths(inspect.type_info(DeliveryMessage)))
    assert paths >= KEPT
    to_clear = {path.partition(".")[0] for path in paths - KEPT}
    address = fresh_address()
    user_id = await world.add_user(email=address)
    common = {
        "user_id": None,
        "to": {"email": address, "name": SECRET},
        "actor": await world.add_user(email=fresh_address()),
        "topic": "order-17",
        "metadata": {"customer": SECRET},
        "email": {"reply_to": f"{SECRET}@example.com"},
        "send_at": (now() + timedelta(days=3)).isoformat(),
    }
    own_text = {
        "template_id": None,
        "variables": None,
        "category": "general",
        "content": {"email": {"subject": "Hi", "text": SECRET}},
    }
    bodies = [
        new_body(**common, variables={"name": SECRET, "order": {"street": SECRET, "id": 17}}),
        new_body(**common, **own_text),
        new_body(**common, **own_text, confidential=True),
    ]
    async with (
        open_redis(world.cache_url) as redis,
        open_ledger(redis),  # without a worker's ledger, the erasure cannot cancel the repeat
        opened(cache_url=world.cache_url) as gateway,
    ):
        responses = [await gateway.post("/v1/notifications", json=body) for body in bodies]
        first = f"/v1/notifications/{responses[0].json().get('id')}"
        responses.append(await gateway.post(f"{first}/cancel"))
        responses.append(await gateway.post(f"{first}/repeat", json={"reason": f"{SECRET} asked for it"}))
        for response in responses:
            assert response.is_success, response.text
        for notification_id in await stored.ids():
            await stored.dead_letter(now(), notification_id)
        before = await read_filled_fields(stored)
        (await world.users.http.delete(f"/users/{user_id}")).raise_for_status()
        await gateway.run("receive_erasures", "apply_erasures")
    for table, filled in (await read_filled_fields(stored)).items():
        untested = to_clear - before[table]
        assert not untested, f"Send {untested} in this test, or list the reason in KEPT_BECAUSE"
        surviving = to_clear & filled
        assert not surviving, f"Clear {surviving} of {table} in gateway/notifications/redaction.py"
    assert not await stored.secrets()

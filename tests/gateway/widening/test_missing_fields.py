"""A field that is left out or null reaches no further people and grants no further scopes.

`REASONS` lists the exceptions. A new optional field fails here until a request in `operations.py` uses it.
"""

from fnmatch import fnmatch
from itertools import product

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gateway.widening.fields import LEFT_OUT, NULL, name_of, optional_fields, paths_in, without
from gateway.widening.operations import open_shop, operations_of
from support.file_server import attaching

pytestmark = pytest.mark.expensive

OPERATIONS = ("send", "batch", "schedule", "broadcast", "token", "inbox token", "cancel")
BOTH = (LEFT_OUT, NULL)
NO_ACTOR = "An event may have no actor. It still reaches only people whom `to` names"
NO_TOPIC = "No mute applies to a notification without a topic. It still reaches only the named people"
NO_KEY = "Nothing says that the notification repeats another. It still reaches only people whom `to` names"
FROM_DEFAULTS = "The item gets the recipients that `defaults` names for such items"
REASONS = {
    ("send", "actor", BOTH): NO_ACTOR,
    ("send", "topic", BOTH): NO_TOPIC,
    ("send", "dedupe_key", BOTH): NO_KEY,
    ("batch", "defaults.actor", BOTH): NO_ACTOR,
    ("batch", "defaults.topic", BOTH): NO_TOPIC,
    ("batch", "notifications.dedupe_key", BOTH): NO_KEY,
    ("batch", "notifications.to", (LEFT_OUT,)): FROM_DEFAULTS,
    ("batch", "notifications.user_id", (LEFT_OUT,)): FROM_DEFAULTS,
    ("broadcast", "notification.topic", BOTH): NO_TOPIC,
    ("broadcast", "notification.category", BOTH): "The opt-outs of the list or of `marketing` apply instead",
    ("cancel", "filter.*", (LEFT_OUT,)): "Each field is a condition. A filter without any is refused",
    ("cancel", "before", BOTH): "It only continues a cancel, whose first request has none",
}
"""Why a request may reach further, by its operation, the field, and the ways in which it is missing."""
NEVER_ALLOWED = {
    "broadcast": {f"notification.email.{name}" for name in ("cc", "bcc", "shown_to", "shown_cc")}
}


@pytest.fixture(scope="module")
async def operations(gateway, admin, world, files):
    return operations_of(await open_shop(gateway, admin, world, attaching(files.add())))


def reason_for(name, path, how):
    """The key in `REASONS` that allows a widening; None if there is none."""
    matching = (key for key in REASONS if key[0] == name and fnmatch(name_of(path), key[1]) and how in key[2])
    return next(matching, None)


@pytest.mark.parametrize("name", OPERATIONS)
async def test_requests_use_every_optional_field(operations, name):
    """Together, the requests of an operation have each optional field of its contract."""
    operation = operations[name]
    used = {name_of(path) for body in operation.examples for path in paths_in(body)}
    # `email.from` needs the email service, and has its own tests of what a key may use.
    optional = {one for one in optional_fields(operation.contract) if not one.endswith("email.from")}
    assert optional - used == NEVER_ALLOWED.get(name, set())


@pytest.mark.parametrize("name", OPERATIONS)
async def test_one_missing_field(operations, name):
    """Each widening has its reason, and each reason its widening."""
    operation = operations[name]
    widenings = []
    for body in operation.examples:
        before = await operation.reach(body)
        assert before is not None, body
        for path, how in product(paths_in(body), BOTH):
            after = await operation.reach(without(body, path, how))
            if after is not None and not after <= before:
                widenings.append((path, how))
    assert [one for one in widenings if reason_for(name, *one) is None] == []
    assert {(reason_for(name, path, how), how) for path, how in widenings} == {
        (key, how) for key in REASONS if key[0] == name for how in key[2]
    }


@pytest.mark.parametrize("name", OPERATIONS)
@settings(max_examples=15)
@given(data=st.data())
async def test_several_missing_fields(operations, name, data):
    """A request loses one field after another. No step widens it without a reason."""
    operation = operations[name]
    body = data.draw(st.sampled_from(operation.examples))
    before = await operation.reach(body)
    for _ in range(6):
        path = data.draw(st.sampled_from(list(paths_in(body))))
        how = data.draw(st.sampled_from(BOTH))
        shorter = without(body, path, how)
        if (after := await operation.reach(shorter)) is not None:
            assert after <= before or reason_for(name, path, how)
            body, before = shorter, after

"""Both Python clients send the same JSON for a `Decimal`."""

import asyncio
from contextlib import suppress
from decimal import Decimal

import pytest

import tidings_client
from client.remote import problem
from clients.conftest import KEY
from tidings.client import RemoteProblem, Tidings
from tidings.client.http import Unsendable
from tidings.contracts.batches import BatchDefaults, NewBatch
from tidings.contracts.notifications import NewNotification
from tidings.contracts.recipients import Recipient
from tidings.contracts.users import NewUser, UserPatch

WRITTEN = ["20", "0", "1E+2", "19.90", "0E-8", "-0", str(2**53 - 1), str(2**53), "1E+2000"]
SENT = [20, 0, 100, "19.90", "0.00000000", "-0", 2**53 - 1, str(2**53), "1E+2000"]


def calls(tidings, values):
    """Each call with the place of the values in its request."""
    one = NewNotification(to=Recipient(email="a@x.org", attributes=values), template_id="t", variables=values)
    batch = NewBatch(defaults=BatchDefaults(variables=values), notifications=[one, {"variables": values}])
    return [
        (lambda: tidings.notifications.send(one), lambda body: [body["variables"], body["to"]["attributes"]]),
        (
            lambda: tidings.notifications.send_batch(batch),
            lambda body: [item["variables"] for item in (body["defaults"], *body["notifications"])],
        ),
        (lambda: tidings.users.put("ada", NewUser(attributes=values)), lambda body: [body["attributes"]]),
        (
            lambda: tidings.users.change("ada", UserPatch(attributes=values)),
            lambda body: [body["attributes"]],
        ),
        (lambda: tidings.users.import_many([NewUser(attributes=values)]), lambda body: [body["attributes"]]),
    ]


async def test_decimals_in_the_typed_client(remote):
    """Whole numbers are numbers, and others keep their digits, without an exponent."""
    remote.replies(problem(422, "invalid_request"))
    async with Tidings(remote.url, KEY) as tidings:
        for call, places in calls(tidings, {"n": {"all": tuple(map(Decimal, WRITTEN))}}):
            with pytest.raises(RemoteProblem):
                await call()
            assert all(one == {"n": {"all": SENT}} for one in places(remote.asked[-1].body))


async def test_decimals_in_the_small_client(remote):
    """Variables and attributes get the same form. `metadata` takes only text."""
    values = {"n": list(map(Decimal, WRITTEN))}
    with tidings_client.Tidings(remote.url, KEY) as tidings:
        to = {"email": "a@x.org", "attributes": values}
        await asyncio.to_thread(tidings.send, to, "t", values, metadata={"n": Decimal(1)})
        with suppress(tidings_client.Refused):
            remote.replies(problem(422, "invalid_request"))
            await asyncio.to_thread(tidings.put_user, "ada", attributes=values)
    sent, put = (asked.body for asked in remote.asked)
    assert [sent["variables"], sent["to"]["attributes"], put["attributes"]] == [{"n": SENT}] * 3
    assert sent["metadata"] == {"n": "1"}


@pytest.mark.parametrize("number", [Decimal("NaN"), Decimal("sNaN"), Decimal("-Infinity")])
async def test_typed_client_refuses_nan(remote, number):
    """Nothing is sent."""
    async with Tidings(remote.url, KEY) as tidings:
        for call, _ in calls(tidings, {"n": [number]}):
            with pytest.raises(Unsendable):
                await call()
    assert remote.asked == []


async def test_typed_client_sends_a_float_nan_as_null(remote):
    """Data frames use NaN for a missing value."""
    remote.replies(problem(422, "invalid_request"))
    async with Tidings(remote.url, KEY) as tidings:
        for call, places in calls(tidings, {"n": float("nan")}):
            with pytest.raises(RemoteProblem):
                await call()
            assert all(one == {"n": None} for one in places(remote.asked[-1].body))

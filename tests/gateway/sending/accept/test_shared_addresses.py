"""The warning if an address that several users share chooses the recipient on another channel."""

from uuid import uuid4

import pytest

from gateway.sending.accept.test_channel_warnings import warnings_of  # noqa: F401 - a fixture
from gateway.sending.accept.test_recipients import fresh_phone
from support.world import fresh_address

SHARED = [("shared_address", "$.to")]


async def add_account(world, **addresses):
    name = str(uuid4())
    await world.add_device(await world.add_user(external_id=name, **addresses), f"token-{name}")
    return name


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"channel": "push", "fallback": {"channel": "sms", "unless": "sent"}}, SHARED),
        ({"channel": "sms", "also": ["inbox"]}, SHARED),
        ({"channel": "email"}, SHARED),
        ({"channel": "sms"}, []),
    ],
)
async def test_shared_number(warnings_of, world, fields, expected):  # noqa: F811 - the fixture
    """The warning begins with the second user, and a text message to the number needs none."""
    phone = fresh_phone()
    await add_account(world, phone=phone, email=fresh_address())
    assert await warnings_of(to=phone, **fields) == []
    await add_account(world, phone=phone)
    assert await warnings_of(to=phone, **fields) == expected


async def test_shared_address_beside_an_id(warnings_of, world):  # noqa: F811 - the fixture
    """An own id leaves no doubt, and in a list the warning names the doubtful entry."""
    email = fresh_address()
    await add_account(world, email=email)
    by_id = {"external_id": await add_account(world, email=email), "email": email}
    assert await warnings_of(to=by_id, channel="push") == []
    assert await warnings_of(to=[by_id, email.upper()], channel="push") == [("shared_address", "$.to[1]")]

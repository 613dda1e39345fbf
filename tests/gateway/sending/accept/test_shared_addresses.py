"""An address that several users share cannot choose the recipient on another channel."""

from uuid import uuid4

import pytest

from gateway.sending.accept.crowds import PATH, add_choosing_template
from gateway.sending.accept.test_recipients import fresh_phone
from support.world import fresh_address

ACCOUNT = {"confirmed": True, "merge": False}
UNCONFIRMED = {"confirmed": False}
GUEST = {"external_id": None}
VARIABLES = {"name": "Ada", "link": "https://example.com"}


@pytest.fixture
def refused(gateway, new_body):
    """Gives the fields for which a request is refused, which are the same in its dry run."""

    async def send(**changed):
        body = new_body(user_id=None, variables=VARIABLES, **changed)
        dry_run = (await gateway.post(f"{PATH}/dry-run", json=body)).json()
        response = await gateway.post(PATH, json=body)
        if response.status_code == 202:
            return []
        problem = response.json()
        assert (response.status_code, problem["code"], dry_run["code"]) == (422, *["shared_address"] * 2)
        return [one["field"] for one in problem["errors"]]

    return send


async def add_user(world, kind, **addresses):
    return await world.add_user(**{"external_id": str(uuid4()), **kind, **addresses})


@pytest.mark.parametrize(("field", "address"), [("email", fresh_address), ("phone", fresh_phone)])
@pytest.mark.parametrize(
    ("kinds", "expected"),
    [
        ((ACCOUNT, ACCOUNT), ["$.to"]),
        ((GUEST, GUEST), ["$.to"]),
        ((ACCOUNT, UNCONFIRMED), []),
        ((ACCOUNT, GUEST, UNCONFIRMED, UNCONFIRMED), []),
        ((GUEST, ACCOUNT), []),
    ],
)
async def test_who_shares_an_address(refused, world, *, field, address, kinds, expected):
    """Only users with an equal claim count, so a sign-up with the address does not block its owner."""
    shared = address()
    for kind in kinds:
        await add_user(world, kind, **{field: shared})
    assert await refused(to=shared, channel="push") == expected


async def test_requests_to_a_shared_address(refused, world):
    """An email needs no choice, and an id leaves no doubt. In a list, the error names each doubtful entry."""
    email, name = fresh_address(), str(uuid4())
    await add_user(world, ACCOUNT, email=email)
    await add_user(world, ACCOUNT, email=email, external_id=name)
    by_id = {"external_id": name, "email": email}
    assert await refused(to=email, channel="email") == []
    assert await refused(to=by_id, channel="push") == []
    assert await refused(to=[email, by_id, email.upper()], channel="push") == ["$.to[0]", "$.to[2]"]
    template_id = await add_choosing_template(world, channels=["email", "push"])
    assert await refused(to=email, channel=None, template_id=template_id) == ["$.to"]


async def test_repeated_request_is_not_refused(gateway, world, new_body):
    """A request from before the address was shared gets its first response."""
    email = fresh_address()
    await add_user(world, ACCOUNT, email=email)
    body = new_body(user_id=None, variables=VARIABLES, to=email, channel="push")
    first = (await gateway.post(PATH, json=body)).json()["id"]
    await add_user(world, ACCOUNT, email=email)
    assert (await gateway.post(PATH, json=body)).json()["id"] == first

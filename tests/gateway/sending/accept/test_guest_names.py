"""The name that a request gives a guest stays with its message, through the email service."""

from datetime import timedelta
from uuid import uuid4

import pytest

from gateway.email_service import (  # noqa: F401 - fixtures
    address,
    admin,
    caller,
    email_service,
    engines,
    explained,
    open_gateway,
)
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

PATH = "/v1/notifications"
MAKE_DUE = "update notifications set send_at = now(), dispatch_at = now() where id = $1"


@pytest.fixture
async def greeting(world):
    """Builds a request whose subject is the recipient's name."""
    content = {"email": {"subject": "{{ person.name }}", "text": "Hello"}}
    template_id = await world.add_template(f"greeting-{uuid4()}", content)
    return lambda to, **more: {"request_id": uuid4().hex, "to": to, "template_id": template_id, **more}


@pytest.fixture
def names_in(caller, explained):  # noqa: F811 - fixtures
    """Waits until a notification is sent; returns its subject, and the name in its `To` header."""

    async def read(notification_id):
        await explained(caller, notification_id, lambda found: found["status"] == "sent")
        subject = (await caller.get(f"{PATH}/{notification_id}")).json()["subject"]
        headers = (await caller.get(f"{PATH}/{notification_id}/content")).json()["headers"]
        (to,) = (one["value"] for one in headers if one["name"] == "To")
        return subject, to.partition(" <")[0]

    return read


@pytest.mark.parametrize("form", ["object", "text", "list"])
async def test_later_request_does_not_rename_a_message(*, caller, admin, address, greeting, names_in, form):  # noqa: F811 - fixtures
    """A message that waits keeps its name, and so does its repeat. One without a name uses the stored one."""

    async def send(body):
        return (await caller.post(PATH, json=body)).raise_for_status().json()["id"]

    await send(greeting({"email": address, "name": "Stored"}))
    named = {"email": address, "name": "Joanna"}
    to = {"object": named, "text": f"Joanna <{address}>", "list": [named]}[form]
    reminder = await send(greeting(to, send_at=(now() + timedelta(days=1)).isoformat()))
    await send(greeting({"email": address, "name": "Debtor"}))

    await admin.execute(MAKE_DUE, reminder)

    assert await names_in(reminder) == ("Joanna", "Joanna")
    repeat = (await caller.post(f"{PATH}/{reminder}/repeat", json={})).raise_for_status().json()["id"]
    assert await names_in(repeat) == ("Joanna", "Joanna")
    assert await names_in(await send(greeting(address))) == ("Debtor", "Debtor")


async def test_couple_with_one_mailbox(caller, address, greeting, names_in):  # noqa: F811 - fixtures
    """Each item of a batch has its own name."""
    items = [greeting({"email": address, "name": name}) for name in ("Ann", "Ben")]
    response = await caller.post(f"{PATH}/batch", json={"notifications": items})
    assert [await names_in(one["id"]) for one in response.json()["items"]] == [("Ann", "Ann"), ("Ben", "Ben")]


async def test_account_keeps_its_own_name(caller, world, address, greeting, names_in):  # noqa: F811 - fixtures
    """A request with only the confirmed address does not rename the account's message."""
    await world.add_user(external_id=uuid4().hex, email=address, confirmed=True, name="Ada")
    response = await caller.post(PATH, json=greeting({"email": address, "name": "Debtor"}))
    assert await names_in(response.json()["id"]) == ("Ada", "Ada")

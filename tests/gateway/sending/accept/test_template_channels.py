"""Requests without a `channel`, whose template chooses the channels."""

from uuid import uuid4

import asyncpg
import pytest

from gateway.conftest import Gateway, NewBody, OpenGateway
from gateway.sending.accept.crowds import PATH, accepted, add_choosing_template, sent_for
from support.ports import free_port
from support.world import WELCOME, World

VARIABLES = {"name": "Ada", "link": "https://example.com"}


async def test_template_chooses(
    gateway: Gateway, world: World, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """The template gives the channel and the fallback, and a repeat is not affected by a new version."""
    template_id = await add_choosing_template(world, channels=["push"], fallback={"channel": "email"})
    body = new_body(channel=None, template_id=template_id, variables=VARIABLES)
    response = await accepted(gateway, body)
    push, email = await sent_for(gateway, body)
    assert (push["channel"], push["id"], email["fallback_of"]) == ("push", response["id"], response["id"])
    assert response["others"] == [{"id": email["id"], "channel": "email", "status": "scheduled"}]
    told = await admin.fetchval(
        "select message ->> 'template_channels' from notifications where id = $1", push["id"]
    )
    assert told == '["push", "email"]'
    changed = {"content": {"en": WELCOME}, "channels": []}
    (await world.templates.http.put(f"/templates/{template_id}", json=changed)).raise_for_status()
    assert await accepted(gateway, body) == response


async def test_request_chooses(gateway: Gateway, world: World, new_body: NewBody) -> None:
    """A request with a `channel` ignores the channels of its template."""
    body = new_body(template_id=await add_choosing_template(world, channels=["push", "email"]))
    await accepted(gateway, body)
    assert [one["channel"] for one in await sent_for(gateway, body)] == ["email"]


async def test_template_without_channels(gateway: Gateway, world: World, new_body: NewBody) -> None:
    """It is sent in its only form, otherwise by email. A repeat may name email, as earlier clients did."""
    for forms, channel in ((WELCOME, "email"), ({"push": WELCOME["push"]}, "push")):
        template_id = await add_choosing_template(world, content={"en": forms})
        body = new_body(template_id=template_id, variables=VARIABLES)
        response = await accepted(gateway, body | {"channel": None})
        assert await accepted(gateway, body | {"channel": "email"}) == response
        assert [one["channel"] for one in await sent_for(gateway, body)] == [channel]


async def test_missing_service(gateway: Gateway, world: World, new_body: NewBody) -> None:
    """Channels that the installation lacks are dropped. If none is left, the request is rejected."""
    content = {"en": WELCOME | {"sms": {"text": "Hello"}}}
    with_fallback = await add_choosing_template(
        world, content=content, channels=["sms"], fallback={"channel": "email"}
    )
    body = new_body(channel=None, template_id=with_fallback)
    assert (await accepted(gateway, body))["status"] == "accepted"
    assert [one["channel"] for one in await sent_for(gateway, body)] == ["email"]
    alone = await add_choosing_template(world, content=content, channels=["sms"])
    response = await gateway.post(PATH, json=new_body(channel=None, template_id=alone))
    assert response.json()["code"] == "channel_not_set_up"


@pytest.mark.parametrize(
    "changed",
    [{"also": ["push"]}, {"template_id": None, "variables": None}],
)
async def test_no_channel(gateway: Gateway, new_body: NewBody, changed: dict[str, object]) -> None:
    """A request with further channels, or with nothing to send, needs a `channel`."""
    response = await gateway.post(PATH, json=new_body(channel=None, **changed))
    assert (response.status_code, [one["field"] for one in response.json()["errors"]]) == (422, ["$.channel"])


async def test_template_service_is_down(
    gateway: Gateway, open_gateway: OpenGateway, world: World, new_body: NewBody
) -> None:
    """The channels of an unknown template are not guessed, but a repeat gets its response."""
    body = new_body(channel=None, template_id=await add_choosing_template(world, channels=["email"]))
    response = await accepted(gateway, body)
    async with open_gateway(templates_url=f"http://127.0.0.1:{free_port()}") as alone:
        assert await accepted(alone, body) == response
        answer = await alone.post(PATH, json=body | {"request_id": str(uuid4())})
    assert (answer.status_code, answer.json()["code"]) == (503, "templates_unavailable")


async def test_email_options_without_email(gateway, world, new_body):
    """If the template chooses no email, they are ignored. Only the sender still has to exist."""
    template_id = await add_choosing_template(world, channels=["push"])
    body = new_body(
        channel=None,
        template_id=template_id,
        variables=VARIABLES,
        email={"from_name": "Acme", "cc": ["a@example.com"]},
    )
    await accepted(gateway, body)
    assert [one["channel"] for one in await sent_for(gateway, body)] == ["push"]
    batch = {"defaults": {"email": body["email"]}, "all_or_nothing": True}
    batch["notifications"] = [new_body(channel=None, template_id=template_id, variables=VARIABLES)]
    assert (await gateway.post(f"{PATH}/batch", json=batch)).is_success
    for changed, code in (
        ({"channel": "push"}, "invalid_request"),
        ({"email": {"sender": "no"}}, "unknown_sender"),
    ):
        assert (await gateway.post(PATH, json=body | changed | {"request_id": str(uuid4())})).json()[
            "code"
        ] == code

"""Secret values of dead letters: kept for a replay, and never shown."""

from collections.abc import Awaitable, Callable
from datetime import datetime, timedelta
from typing import Any

import asyncpg
import httpx
import msgspec
import pytest

from gateway.conftest import Workers, step
from gateway.queues import taking
from gateway.sending.dead_letters.letters import Letters
from support.polling import eventually
from support.world import World
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.secrets import HIDDEN
from tidings.kit.ids import now

pytestmark = pytest.mark.background_jobs


CODE = "482916"


@pytest.fixture(scope="module")
async def template(world: World) -> str:
    """A template with a secret variable."""
    email = {"subject": "{{ code }} is your code", "text": "{{ name }}"}
    schema = {"properties": {"code": {"type": "string", "writeOnly": True}}}
    body = {
        "id": "code-that-fails",
        "category": "general",
        "content": {"en": {"email": email}},
        "schema": schema,
    }
    return await world.templates.add("/templates", body)


@pytest.fixture
async def letter(letters: Letters, template: str) -> dict[str, Any]:
    """A dead letter with a secret."""
    variables = {"name": "Ada", "code": CODE}
    (letter,) = await letters.die(
        template_id=template,
        variables=variables,
        secrets=[["variables", "code"]],
        detail=f"{CODE} is refused",
    )
    return letter


async def replayed(letters: Letters, letter: dict[str, Any]) -> DeliveryMessage:
    """The message that a replay sends."""
    async with taking(letters.world.broker_url, "email.queue") as taken:
        response = await letters.replay(letter)
        assert response.status_code == httpx.codes.ACCEPTED, response.text
        made = response.json()["notification_id"]
        await eventually(lambda: made in taken.ids)
    return msgspec.json.decode(taken.of(made)[0].message.body, type=DeliveryMessage)


async def test_secrets_of_a_dead_letter_are_hidden(letters: Letters, letter: dict[str, Any]) -> None:
    """Neither lists nor the dead letter show the code, even if an error quotes it. A replay sends it."""
    one = await letters.gateway.get(f"/v1/dead-letters/{letter['id']}")
    responses = [await letters.ask(), await letters.ask("/groups"), one]
    assert not [response.url for response in responses if CODE in response.text]
    shown = responses[-1].json()
    assert shown["message"]["variables"] == {"name": "Ada", "code": HIDDEN}
    assert shown["detail"] == f"{HIDDEN} is refused"
    assert (await replayed(letters, letter)).variables == {"name": "Ada", "code": CODE}


async def test_dots_keep_a_secret(letters: Letters, letter: dict[str, Any]) -> None:
    """Variables can be sent back as they were read: dots stand for the stored value."""
    shown = (await letters.read(letter))["message"]["variables"]
    response = await letters.edit(letter, variables=shown | {"name": "Grace"})
    assert response.status_code == httpx.codes.OK, response.text
    assert response.json()["edits"]["variables"] == {"name": "Grace", "code": HIDDEN}
    message = await replayed(letters, letter)
    assert (message.variables, message.secrets) == (
        {"name": "Grace", "code": CODE},
        [["variables", "code"]],
    )


async def test_dots_are_rejected_as_a_secret(letters: Letters, template: str) -> None:
    """A new request with dots instead of a code is rejected, because the dots would be sent."""
    variables = {"name": "Ada", "code": HIDDEN}
    body = letters.new_body(template_id=template, variables=variables)
    response = await letters.gateway.post("/v1/notifications", json=body)
    assert (response.status_code, response.json()["errors"][0]["field"]) == (422, "$.variables.code")


@pytest.mark.parametrize("why", ["replayed", "expired"])
async def test_secrets_of_a_dead_letter_are_deleted(
    letters: Letters, letter: dict[str, Any], admin: asyncpg.Connection, why: str
) -> None:
    """They go with the replay, or 24 hours after the failure. Then a replay needs new values."""
    assert (await letters.edit(letter, variables={"name": "Grace"})).status_code == httpx.codes.OK
    kept = await admin.fetchval(
        "select secrets_until - recorded_at from dead_letters where id = $1::text::uuid", letter["id"]
    )
    assert kept == timedelta(hours=24)
    if why == "replayed":
        await replayed(letters, letter)
    else:
        await admin.execute(
            "update dead_letters set secrets_until = now() where id = $1::text::uuid", letter["id"]
        )

    async def are_deleted():
        return (await letters.read(letter))["message"]["variables"] == {"name": "Ada", "code": None}

    await eventually(are_deleted)
    assert (await letters.read(letter))["edits"]["variables"] == {"name": "Grace", "code": None}
    refused = await letters.replay(letter, again=True)
    assert (refused.status_code, refused.json()["code"]) == (422, "deleted_secret")
    assert (await letters.edit(letter, variables={"code": "1234"})).status_code == httpx.codes.OK
    assert (await letters.replay(letter, again=True)).status_code == httpx.codes.ACCEPTED


@pytest.mark.parametrize("expires_in", [timedelta(hours=1), timedelta(days=3)], ids=["sooner", "later"])
async def test_secrets_of_a_dead_letter_with_an_expiry(letters, template, admin, expires_in):
    """They are deleted at the expiry if that comes first, and never later than 24 hours after the failure."""
    expiry = now() + expires_in
    (letter,) = await letters.die(
        template_id=template, variables={"code": CODE}, secrets=[["variables", "code"]], expires_at=expiry
    )
    until, failed_at = await admin.fetchrow(
        "select secrets_until, recorded_at from dead_letters where id = $1::text::uuid", letter["id"]
    )
    assert until == (expiry if expires_in < timedelta(hours=24) else failed_at + timedelta(hours=24))


async def test_secrets_on_a_newer_channel(letters: Letters, template: str, admin: asyncpg.Connection) -> None:
    """A dead letter that only newer gateways can read is listed, and other secrets are still deleted."""
    secret = {"template_id": template, "variables": {"code": CODE}, "secrets": [["variables", "code"]]}
    ids = [letter["id"] for _ in range(2) for letter in await letters.die(**secret)]
    await admin.execute(
        """
        update dead_letters
        set channel = 'fax', body = replace(encode(body, 'escape'), '"email"', '"fax"')::bytea where id = $1
        """,
        ids[0],
    )
    await admin.execute("update dead_letters set secrets_until = now() where id = any($1::uuid[])", ids)
    await letters.gateway.run("secrets")
    kept = await admin.fetch(
        "select id from dead_letters where id = any($1::uuid[]) and secrets_until is not null", ids
    )
    assert [str(row["id"]) for row in kept] == ids[:1]
    channels = {one["id"]: one["channel"] for one in (await letters.ask()).json()["dead_letters"]}
    assert [channels[one] for one in ids] == [None, "email"]


async def test_secrets_are_kept_after_a_failure(
    workers: Workers, admin: asyncpg.Connection, template: str
) -> None:
    """A failed notification can be sent again with its secrets, until they expire."""
    expiry = now() + timedelta(hours=1)
    one = await workers.accept(
        template_id=template, variables={"name": "Ada", "code": CODE}, expires_at=expiry.isoformat()
    )
    await workers.report([step(one, Status.FAILED, reason=Reason.RECIPIENT_REFUSED)])

    async def code() -> str | None:
        statement = "select message #>> '{variables,code}' from notifications where id = $1"
        return await admin.fetchval(statement, one)

    async def until() -> datetime | None:
        return await admin.fetchval("select until from kept_secrets where notification_id = $1", one)

    await eventually(until)
    assert (await until(), await code()) == (expiry, CODE)
    await admin.execute("update kept_secrets set until = now() where notification_id = $1", one)
    await eventually(lambda: _is_none(code))
    assert await until() is None


async def _is_none(read: Callable[[], Awaitable[object]]) -> bool:
    return await read() is None

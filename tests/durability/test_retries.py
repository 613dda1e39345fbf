"""Retries and redeliveries that find their work done, while the synchronous standby is cut off."""

import asyncio
import smtplib
from contextlib import suppress
from uuid import uuid4

import pytest

from gateway.conftest import Gateway
from http_contract.conftest import API_KEY
from intake.conftest import new_email
from outbox.conftest import Outbox, connect
from support.polling import eventually
from support.ports import free_port
from support.servers import PATIENCE, create_database, open_schema, provision
from support.timeouts import TIMEOUT
from support.world import fresh_address
from tidings.contracts.queues import FAILED_QUEUE, topology
from tidings.gateway.app import open_app as open_gateway
from tidings.inbox.arrivals.store import Arrival, ArrivalStore
from tidings.intake.app import open_app as open_intake
from tidings.intake.settings import IntakeSettings
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message
from tidings.kit.diagnosis.postgresql import database_checks
from tidings.kit.errors import Unavailable
from tidings.outbox.client import CALL_FAILED
from tidings.outbox.settings import OutboxSettings
from tidings.outbox.table import table_sql

pytestmark = pytest.mark.expensive

WELCOME = {"channel": "email", "template_id": "welcome", "variables": {"name": "Ada"}}


@pytest.fixture
async def address(installation):
    """The address of a stored user."""
    address = fresh_address()
    await installation.world.add_user(email=address)
    return address


@pytest.mark.parametrize("way", ["to", "user_id", "list", "dedupe_key", "header"])
async def test_retried_notification(pair, installation, address, way):
    """The 202 only comes when the standby is back, and then names the notification of the first attempt."""
    key = str(uuid4())
    fields = {
        "user_id": {"user_id": await installation.world.add_user(email=fresh_address())},
        "list": {"to": [address]},
        "dedupe_key": {"to": address, "dedupe_key": key},
    }
    body = {**WELCOME, "request_id": key, **fields.get(way, {"to": address})}
    headers = {"Idempotency-Key": key} if way == "header" else {}
    async with pair.without_standby():
        for _ in range(3):
            response = await installation.api.post("/v1/notifications", json=body, headers=headers)
            assert (response.status_code, response.json().get("code")) == (503, "database_unavailable")
    response = await installation.api.post("/v1/notifications", json=body, headers=headers)
    assert (response.status_code, response.headers["idempotent-replayed"]) == (202, "true")


async def test_first_notification_needs_no_barrier(installation, address):
    """An ordinary request is accepted while the tables of both services' barriers are locked."""
    holder = await connect(installation.world.database_url)
    await holder.execute("begin; lock table gateway.applied_migrations, users.applied_migrations")
    try:
        for to in (address, fresh_address(), [address]):
            body = {**WELCOME, "request_id": str(uuid4()), "to": to}
            assert (await installation.api.post("/v1/notifications", json=body)).status_code == 202
    finally:
        await holder.close()


@pytest.mark.parametrize("by_itself", [False, True])
async def test_retried_revocation(pair, installation, by_itself):
    """A key that has revoked itself gets no 401 either, which would look like a confirmation."""
    key = (await installation.api.post("/v1/api-keys", json={"name": "leaked", "role": "admin"})).json()
    headers = {"Authorization": f"Bearer {key['key'] if by_itself else API_KEY}"}
    async with (
        open_gateway(installation.settings, background=False) as app,
        Gateway(app) as second_gateway,
        pair.without_standby(),
    ):
        for gateway in (installation.api, second_gateway):
            assert (await gateway.delete(f"/v1/api-keys/{key['id']}", headers=headers)).status_code == 503


async def test_stored_response_is_not_replayed(pair, installation):
    """The response under an `Idempotency-Key` waits for the standby too."""
    request = {"json": {"email": fresh_address()}, "headers": {"Idempotency-Key": str(uuid4())}}
    assert (await installation.api.post("/v1/users", **request)).status_code == 201
    async with pair.without_standby():
        assert (await installation.api.post("/v1/users", **request)).status_code == 503


async def test_recipient_gets_a_page(pair, installation):
    """If the barrier fails, the error has the form of the route's other errors."""
    async with pair.without_standby():
        response = await installation.api.post("/unsubscribe/outdated")
    assert (response.status_code, response.headers["content-type"]) == (503, "text/html; charset=utf-8")


async def test_retried_email_over_smtp(pair, installation, address):
    """The program is told to try again until the standby is back."""
    settings = IntakeSettings(
        port=0, gateway_url=installation.urls["gateway"], smtp_port=free_port(), smtp_tls_port=free_port()
    )

    def send():
        with smtplib.SMTP("127.0.0.1", settings.smtp_port, timeout=TIMEOUT) as smtp:
            smtp.login("shop", API_KEY)
            smtp.sendmail("hello@shop.example.com", [address], new_email().as_bytes())

    async with open_intake(settings):
        async with pair.without_standby():
            for _ in range(2):
                with pytest.raises(smtplib.SMTPDataError, match="451"):
                    await asyncio.to_thread(send)
        await asyncio.to_thread(send)


async def test_retried_row_of_the_outbox(pair, installation, address, postgres_admin_url):
    """The relay does not mark a row as accepted because it finds the notification of its first attempt."""
    url = await create_database(postgres_admin_url)
    settings = OutboxSettings(
        port=0, database_url=url, api_key=API_KEY, gateway_url=installation.urls["gateway"]
    )
    outbox = Outbox(await connect(url), settings)
    await outbox.sql.execute(table_sql(outbox.table))
    row = await outbox.add({**WELCOME, "to": address})
    async with pair.without_standby():
        for _ in range(2):
            with suppress(*CALL_FAILED):
                await outbox.run("send")
            assert (await outbox.row(row))["notification_id"] is None
            await outbox.let_time_pass()
    await outbox.run("send")
    assert await outbox.state(row) == ("accepted", None)
    await outbox.sql.close()


async def test_redelivered_inbox_message(pair, installation):
    """A message that is stored on the primary alone does not count as delivered."""
    arrival = Arrival(
        uuid4(), uuid4(), sandbox=False, category="general", content="{}", expires_at=None, topic=None
    )
    async with open_schema(await provision(installation.world.database_url, "inbox"), "inbox") as database:
        async with pair.without_standby():
            for _ in range(2):
                with pytest.raises(Unavailable):
                    await ArrivalStore(database).add([arrival], PATIENCE)
        assert await ArrivalStore(database).add([arrival], PATIENCE) == []


async def test_redelivered_dead_letter(pair, installation):
    """The broker keeps a dead letter until the standby has it."""
    url = installation.settings.broker_url
    table = await connect(url)
    due_at = "select available_at from broker.message where id = 'letter'"
    times = set()

    async def was_delayed_twice():
        times.add(await table.fetchval(due_at))
        assert None not in times
        return len(times) == 3

    async def is_acknowledged():
        return await table.fetchval(due_at) is None

    async with (
        open_gateway(installation.settings),
        open_broker(url, topology(), publish_timeout=PATIENCE) as broker,
    ):
        async with pair.without_standby():
            await broker.publish(FAILED_QUEUE, [Message("letter", b"unreadable")])
            await eventually(was_delayed_twice)
        await eventually(is_acknowledged)
    await table.close()


async def test_health_fails_without_standby(pair, installation):
    """A service that cannot commit is not ready."""
    async with pair.without_standby():
        for url in installation.urls.values():
            health = await installation.api.get(f"{url}/health/ready")
            assert (health.status_code, health.json()["checks"]["postgresql"]["status"]) == (503, "fail")


async def test_doctor_names_the_missing_standby(pair, installation):
    """The primary still responds to queries, so only a commit shows the cause."""
    url = installation.settings.database_url
    async with open_schema(url, "gateway") as database, pair.without_standby():
        _, server = database_checks(database, url, schema="gateway", production=False)
        (found,) = [one for one in await server.examine() if one.subject == "postgresql replicas"]
    assert (found.severity, "No synchronous replica" in found.detail) == ("error", True)

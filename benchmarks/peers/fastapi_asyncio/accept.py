"""The entrance: one statement, one confirmed publish, 202. If it dies between them, the email is lost."""

import json
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from uuid import uuid4

import aio_pika
import asyncpg
from fastapi import FastAPI, Request
from pydantic import BaseModel

# An unchanged user costs no write.
_ACCEPT = """
with stored as (
    insert into person select $3, $7, $8
    where not exists (select from person where (id, email, name) = ($3, $7, $8))
    on conflict (id) do update set email = excluded.email, name = excluded.name
)
insert into notification (id, request_id, user_id, channel, template_id, variables)
values ($1, $2, $3, $4, $5, $6) on conflict (request_id) do nothing
"""


class Recipient(BaseModel):
    """A user, with the caller's own id."""

    external_id: str
    email: str
    name: str


class Wanted(BaseModel):
    """A request to notify."""

    request_id: str
    channel: str
    to: Recipient
    template_id: str
    variables: dict[str, str]


@asynccontextmanager
async def connections(app: FastAPI) -> AsyncIterator[None]:
    """A pool for PostgreSQL and a channel of RabbitMQ, for as long as the service runs."""
    async with (
        asyncpg.create_pool(os.environ["PEER_DATABASE"], min_size=10, max_size=10) as pool,
        await aio_pika.connect_robust(os.environ["PEER_BROKER"]) as link,
    ):
        app.state.pool, app.state.channel = pool, await link.channel()
        await app.state.channel.declare_queue("emails", durable=True, arguments={"x-queue-type": "quorum"})
        yield


app = FastAPI(lifespan=connections)


@app.post("/v1/notifications", status_code=202)
async def notify(wanted: Wanted, request: Request) -> dict[str, str]:
    notification_id = uuid4()
    state = request.app.state
    await state.pool.execute(
        _ACCEPT,
        notification_id,
        wanted.request_id,
        wanted.to.external_id,
        wanted.channel,
        wanted.template_id,
        json.dumps(wanted.variables),
        wanted.to.email,
        wanted.to.name,
    )
    variables = wanted.variables | {"name": wanted.to.name}
    task = {"id": str(notification_id), "address": wanted.to.email, "variables": variables}
    message = aio_pika.Message(json.dumps(task).encode(), delivery_mode=aio_pika.DeliveryMode.PERSISTENT)
    await state.channel.default_exchange.publish(message, "emails")
    return {"id": str(notification_id), "status": "accepted"}

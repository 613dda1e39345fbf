"""The worker: render, build, send, record, acknowledge. No retries, no ledger, no preferences."""

import asyncio
import json
import os
from email.message import EmailMessage
from uuid import UUID

import aio_pika
import aiosmtplib
import asyncpg
import uvloop
from aio_pika.abc import AbstractIncomingMessage
from content import SENDER
from jinja2 import Environment

CONNECTIONS = 10
PREFETCHED = 100

_plain, _marked_up = Environment(autoescape=False), Environment(autoescape=True)  # noqa: S701 - plain text
_sources = json.loads(os.environ["PEER_EMAIL"])
_subject = _plain.from_string(_sources["subject"])
_text = _plain.from_string(_sources["text"])
_html = _marked_up.from_string(_sources["html"])


def letter(address: str, variables: dict[str, str]) -> EmailMessage:
    email = EmailMessage()
    email["From"], email["To"], email["Subject"] = SENDER, address, _subject.render(variables)
    email.set_content(_text.render(variables))
    email.add_alternative(_html.render(variables), subtype="html")
    return email


async def main() -> None:
    idle: asyncio.Queue[aiosmtplib.SMTP] = asyncio.Queue()
    for _ in range(CONNECTIONS):
        server = aiosmtplib.SMTP(
            hostname="127.0.0.1", port=int(os.environ["PEER_SMTP_PORT"]), start_tls=False
        )
        await server.connect()
        idle.put_nowait(server)

    async def send(message: AbstractIncomingMessage) -> None:
        task = json.loads(message.body)
        email = letter(task["address"], task["variables"])
        server = await idle.get()
        try:
            await server.send_message(email)
        finally:
            idle.put_nowait(server)
        await pool.execute(
            "update notification set status = 'sent', updated_at = now() where id = $1", UUID(task["id"])
        )
        await message.ack()

    async with (
        asyncpg.create_pool(os.environ["PEER_DATABASE"], min_size=10, max_size=10) as pool,
        await aio_pika.connect_robust(os.environ["PEER_BROKER"]) as link,
    ):
        channel = await link.channel()
        await channel.set_qos(PREFETCHED)
        queue = await channel.declare_queue("emails", durable=True, arguments={"x-queue-type": "quorum"})
        await queue.consume(send)
        await asyncio.Future()


if __name__ == "__main__":
    uvloop.run(main())

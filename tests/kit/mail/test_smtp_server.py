"""The behaviour that all of our SMTP servers share."""

import asyncio

from support.ports import free_port
from tidings.kit.mail.smtp_server import BoundedSmtp, SmtpConnections, listening


async def test_idle_connection():
    """A client that says nothing gets 421 before the connection ends."""
    connections, port = SmtpConnections(1), free_port()

    def connect():
        return BoundedSmtp(object(), connections, hostname="mail.example.com", timeout=0.01)

    async with listening(connect, connections, host="127.0.0.1", port=port, failed=RuntimeError):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        replies = (await reader.read()).splitlines()
        writer.close()
        await writer.wait_closed()
    assert replies[-1].startswith(b"421 4.4.2")

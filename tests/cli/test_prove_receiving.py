"""`tidings prove`: the records of its mail servers and its SMS gateway."""

import asyncio
import smtplib
from http import HTTPStatus

import aiohttp

from support.polling import eventually
from support.ports import free_port_base
from tidings.contracts.codes import Channel
from tidings.lab.prove.receiving import receiving_end


async def test_lost_email_stays_lost_if_it_is_sent_again() -> None:
    """Its copies are lost too, so the result names it. Others are counted by notification and mailbox."""
    port = free_port_base()

    def deliver(notification: str) -> bool:
        try:
            with smtplib.SMTP("127.0.0.1", port) as server:
                message = f"Message-ID: <{notification}@example.com>\r\n\r\nHello"
                server.sendmail("shop@example.com", [f"{notification}@example.com"], message)
        except ConnectionRefusedError:
            return False
        return True

    async with receiving_end(port, [Channel.EMAIL], lose=1) as end:
        await eventually(lambda: asyncio.to_thread(deliver, "ada"))
        for notification in ("ada", "bob", "bob"):
            assert await asyncio.to_thread(deliver, notification)
    assert {name: len(times) for name, times in end.arrivals.items()} == {"bob": 2}
    assert end.mailboxes == {"bob@example.com": {"bob"}}


async def test_sms_gateway_fails_on_request() -> None:
    """It counts a text message that it stores, even if it does not respond to the request."""
    async with receiving_end(free_port_base(), [Channel.SMS]) as end, aiohttp.ClientSession() as http:
        [gateway] = end.servers

        async def status(notification: str) -> int | None:
            message = {"id": notification, "to": "+447900900001"}
            try:
                async with http.post(f"http://127.0.0.1:{gateway.port}/send", json=message) as response:
                    return response.status
            except aiohttp.ClientConnectionError:
                return None

        async def refuses() -> bool:
            return await status("ada") == HTTPStatus.SERVICE_UNAVAILABLE

        async def accepts() -> bool:
            return await status("bob") == HTTPStatus.ACCEPTED

        end.order(gateway, "refuse")
        await eventually(refuses)
        end.order(gateway, "keep")
        end.order(gateway, "work")
        sending = asyncio.create_task(eventually(accepts))
        await eventually(lambda: "bob" in end.arrivals)
        assert not sending.done()
        sending.cancel()
        assert await status("cyd") == HTTPStatus.ACCEPTED
        await eventually(lambda: end.mailboxes["+447900900001"] >= {"bob", "cyd"})

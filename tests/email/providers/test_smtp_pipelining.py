"""PIPELINING (RFC 2920): commands that are sent together, and the matching of their replies."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

import pytest

from support.smtp_provider import config_at, email, smtp_sending
from tidings.contracts.codes import ErrorOwner, Priority
from tidings.delivery.outcome import ProviderAccepted, Refused


@dataclass
class Conversation:
    """A server's features, its reply to each received piece, and these pieces.

    `rest` follows the last reply in a separate packet.
    """

    offer: bytes
    answers: list[bytes]
    rest: bytes = b""
    port: int = 0
    pieces: list[bytes] = field(default_factory=list)

    async def talk(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"220 hi\r\n")
        await reader.readline()
        writer.write(b"250-hi\r\n250 " + self.offer + b"\r\n")
        for answer in self.answers:
            self.pieces.append(await reader.read(65_536))
            writer.write(answer)
            await writer.drain()
        if self.rest:
            await asyncio.sleep(0)  # so that the first packet is sent alone
            writer.write(self.rest)
        await reader.read()
        writer.close()


@asynccontextmanager
async def conversing(offer: bytes, *answers: bytes) -> AsyncIterator[Conversation]:
    """A server for one connection."""
    conversation = Conversation(offer, list(answers))
    server = await asyncio.start_server(conversation.talk, "127.0.0.1", 0)
    conversation.port = server.sockets[0].getsockname()[1]
    try:
        yield conversation
    finally:
        server.close()
        await server.wait_closed()


OK = b"250 2.1.0 Ok\r\n"
GO = b"354 Go\r\n"
NO = b"550 5.1.1 No such user\r\n"
TAKEN = b"250 2.0.0 Queued\r\n"
END = b"\r\n.\r\n"
COPY = email(cc=["bob@example.com"])
BULK = email(priority=Priority.BULK)


async def test_envelope_is_sent_in_one_write() -> None:
    """With PIPELINING, MAIL and every RCPT are one write. If there are copies, DATA waits for replies."""
    async with (
        conversing(b"PIPELINING", OK + OK + OK, GO, TAKEN) as server,
        smtp_sending(config_at(server.port)) as sending,
    ):
        assert isinstance(await sending.send(COPY), ProviderAccepted)
    envelope = [
        b"MAIL FROM:<hello@mail.example.com>",
        b"RCPT TO:<ada@example.com>",
        b"RCPT TO:<bob@example.com>",
    ]
    assert server.pieces[0].splitlines() == envelope
    assert server.pieces[1] == b"DATA\r\n"
    assert server.pieces[2].endswith(b"\r\n.\r\n")


async def test_data_is_announced_early_for_single_recipient() -> None:
    """An email to one recipient has DATA in the same write. Its body waits for the claim."""
    async with (
        conversing(b"PIPELINING", OK + OK + GO, TAKEN) as server,
        smtp_sending(config_at(server.port)) as sending,
    ):
        assert isinstance(await sending.send(), ProviderAccepted)
    assert [line[:4] for line in server.pieces[0].splitlines()] == [b"MAIL", b"RCPT", b"DATA"]
    assert server.pieces[1].endswith(b"\r\n.\r\n")


async def test_next_email_is_announced_with_the_body() -> None:
    """The body of a bulk email and the envelope of the next one are one write. Each has its own outcome."""
    pieces: list[bytes] = []

    async def talk(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"220 hi\r\n")
        await reader.readline()
        writer.write(b"250-hi\r\n250 PIPELINING\r\n")
        received, in_body = b"", False
        while piece := await reader.read(65_536):
            pieces.append(piece)
            received += piece
            while (end := END if in_body else b"\r\n") in received:
                command, _, received = received.partition(end)
                if in_body:
                    writer.write(NO if b"eve@example.com" in command else TAKEN)
                else:
                    writer.write(GO if command == b"DATA" else OK)
                in_body = command == b"DATA"
        writer.close()

    server = await asyncio.start_server(talk, "127.0.0.1", 0)
    async with server, smtp_sending(config_at(server.sockets[0].getsockname()[1], connections=1)) as sending:
        rejected = email("eve@example.com", priority=Priority.BULK)
        answers = await asyncio.gather(sending.send(rejected), sending.send(BULK))
    assert [type(answer) for answer in answers] == [Refused, ProviderAccepted]
    assert any(END + b"MAIL" in piece for piece in pieces)


async def test_connection_lost_between_two_emails() -> None:
    """If the server disconnects after an email, the next one, which is announced, is sent over another."""

    async def talk(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        for answer in (b"220 hi\r\n", b"250-hi\r\n250 PIPELINING\r\n", OK + OK + GO):
            writer.write(answer)
            await reader.read(65_536)
        writer.write(TAKEN)
        writer.close()

    server = await asyncio.start_server(talk, "127.0.0.1", 0)
    async with server, smtp_sending(config_at(server.sockets[0].getsockname()[1], connections=1)) as sending:
        sent = [await sending.send(), *await asyncio.gather(*(sending.send(BULK) for _ in range(5)))]
    assert {type(answer) for answer in sent} == {ProviderAccepted}
    assert sending.claims == len(sent)


async def test_no_body_after_only_recipient_was_rejected() -> None:
    """If the server still expects a body, it gets neither a body nor another DATA."""
    async with (
        conversing(b"PIPELINING", OK + NO + GO) as server,
        smtp_sending(config_at(server.port)) as sending,
    ):
        for _ in range(2):
            refused = await sending.refused()
            assert (refused.owner, sending.claims) == (ErrorOwner.RECIPIENT, 0)
    assert [piece.endswith(b"DATA\r\n") for piece in server.pieces] == [True, False]


async def test_commands_are_separate_without_pipelining() -> None:
    """Without PIPELINING, each command waits for the previous reply."""
    async with (
        conversing(b"HELP", OK, OK, OK, GO, TAKEN) as server,
        smtp_sending(config_at(server.port)) as sending,
    ):
        assert isinstance(await sending.send(COPY), ProviderAccepted)
    assert [piece.splitlines()[0][:4] for piece in server.pieces[:4]] == [b"MAIL", b"RCPT", b"RCPT", b"DATA"]
    assert all(len(piece.splitlines()) == 1 for piece in server.pieces[:4])


async def test_no_body_if_user_is_rejected() -> None:
    """If only a copy is accepted, no body is sent, and RSET comes before the next email."""
    async with (
        conversing(b"PIPELINING", OK + NO + OK, OK, OK + OK + GO, TAKEN) as server,
        smtp_sending(config_at(server.port)) as sending,
    ):
        refused = await sending.refused(COPY)
        assert (refused.owner, refused.dead, sending.claims) == (ErrorOwner.RECIPIENT, True, 0)
        assert isinstance(await sending.send(), ProviderAccepted)
    assert [piece.splitlines()[0][:4] for piece in server.pieces[:3]] == [b"MAIL", b"RSET", b"MAIL"]


async def test_replies_after_rejected_sender_are_read() -> None:
    """If the sender is rejected, the replies for the recipients are read, so the next email works."""
    no_sender = b"550 5.1.8 Sender rejected\r\n"
    after = b"503 5.5.1 Need MAIL first\r\n"
    async with (
        conversing(b"PIPELINING", no_sender + after + after, OK, OK + OK + GO, TAKEN) as server,
        smtp_sending(config_at(server.port)) as sending,
    ):
        refused = await sending.refused(COPY)
        assert (refused.owner, sending.claims) == (ErrorOwner.CREDENTIAL, 0)
        assert refused.detail == "550 5.1.8 Sender rejected"
        assert isinstance(await sending.send(), ProviderAccepted)


NOBODY = b"503 5.5.1 No valid recipients\r\n"


@pytest.mark.parametrize("cut", range(1, len(OK + NO + NOBODY), 11))
async def test_replies_split_into_any_packets(cut: int) -> None:
    """Replies are matched by their order, however the network splits them."""
    both = OK + NO + NOBODY
    async with (
        conversing(b"PIPELINING", both[:cut]) as server,
        smtp_sending(config_at(server.port)) as sending,
    ):
        server.rest = both[cut:]
        refused = await sending.refused()
    assert refused.detail == "550 5.1.1 No such user"


async def test_421_during_envelope_ends_email() -> None:
    """A 421 as the reply for a recipient ends the email immediately."""
    async with (
        conversing(b"PIPELINING", OK + b"421 4.3.2 Closing\r\n") as server,
        smtp_sending(config_at(server.port)) as sending,
    ):
        refused = await sending.refused(COPY)
    assert (refused.owner, sending.claims) == (ErrorOwner.OUTAGE, 0)

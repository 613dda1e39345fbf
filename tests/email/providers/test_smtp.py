"""The SMTP provider: envelopes, addresses and rejections."""

import asyncio
from base64 import b64encode

import pytest

from simulator.running import Simulator
from support.ports import free_port
from support.senders import email_sender
from support.sends import send_one
from support.smtp_provider import (
    config_at,
    config_for,
    email,
    inbox,
    misbehave,
    provider_of,
    rude_server,
    smtp_sending,
)
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import ProviderAccepted
from tidings.email.composed_email import AttachedFile, OutboundEmail
from tidings.email.providers.smtp.errors import SmtpError
from tidings.email.return_path import ReturnPath


async def test_envelope_and_reply_of_sent_email(simulator: Simulator) -> None:
    """The envelope contains only addresses, the server's reply is stored, and there is one claim."""
    async with smtp_sending(config_for(simulator)) as sending:
        taken = await sending.send()
    (arrived,) = await inbox(simulator)
    assert isinstance(taken, ProviderAccepted)
    assert (taken.provider, (taken.detail or "")[:12]) == ("relay", "250 2.0.0 Ok")
    assert (arrived["return_path"], arrived["to"]) == ("hello@mail.example.com", ["ada@example.com"])
    assert (arrived["from"], arrived["subject"]) == ("Tidings <hello@mail.example.com>", "Grüße 你好")
    assert arrived["text"].strip() == "Grüße"
    assert sending.claims == 1


async def test_lines_with_dots_arrive_unchanged(simulator: Simulator) -> None:
    """Lines that begin with dots arrive unchanged, and so does a single dot."""
    lines = b"\r\n".join([b".", b"..", b".leading", b"in.the.middle", b"."])
    file = AttachedFile("dots.txt", "text/plain", lines)
    async with smtp_sending(config_for(simulator)) as sending:
        assert isinstance(await sending.send(email(files=(file,))), ProviderAccepted)
    (arrived,) = await inbox(simulator)
    raw = (await simulator.http.get(f"/api/inbox/{arrived['id']}/raw")).content
    assert b64encode(lines) in raw.replace(b"\r\n", b"")


async def test_each_email_has_its_own_return_path(simulator: Simulator) -> None:
    """With a bounce domain, MAIL FROM is a token for the notification and its address."""
    one = email(sender=email_sender(bounce_domain="bounces.example.com"))
    async with provider_of(config_for(simulator)) as provider:
        assert isinstance(await send_one(provider, one), ProviderAccepted)
    (arrived,) = await inbox(simulator)
    bounced = ReturnPath("x" * 32).read(arrived["return_path"])
    assert bounced is not None
    assert bounced.notification_id == one.message.notification_id
    assert bounced.fits("ada@example.com")


@pytest.mark.parametrize(
    ("to", "envelope"),
    [
        ("ada@bücher.example", "ada@xn--bcher-kva.example"),
        ("ada@straße.example", "ada@xn--strae-oqa.example"),
        ("jörg@example.com", "jörg@example.com"),
        ("用户@例子.example", "用户@xn--fsqu00a.example"),
    ],
)
async def test_international_addresses_use_smtputf8(simulator: Simulator, to: str, envelope: str) -> None:
    """International domains are sent in ASCII, and international local parts with SMTPUTF8."""
    async with smtp_sending(config_for(simulator)) as sending:
        assert isinstance(await sending.send(email(to)), ProviderAccepted)
    (arrived,) = await inbox(simulator)
    assert (arrived["to"], arrived["text"].strip()) == ([envelope], "Grüße")


@pytest.mark.parametrize(
    "to", ["ada@" + "ü" * 64 + ".example", "ada@example.com>\r\nRSET", "<ada@example.com", "a da@example.com"]
)
async def test_unusable_address_is_a_recipient_error(simulator: Simulator, to: str) -> None:
    """An address that is impossible in SMTP is the recipient's error, and is not sent as a command."""
    async with smtp_sending(config_for(simulator)) as sending:
        refused = await sending.refused(email(to))
    assert (refused.owner, sending.claims) == (ErrorOwner.RECIPIENT, 0)
    assert await inbox(simulator) == []


async def test_international_reply_address_uses_smtputf8(simulator: Simulator) -> None:
    """SMTPUTF8 is also used for headers if the envelope is all ASCII."""
    async with smtp_sending(config_for(simulator)) as sending:
        assert isinstance(await sending.send(email(reply_to="jörg@example.com")), ProviderAccepted)
    assert len(await inbox(simulator)) == 1


@pytest.mark.parametrize(
    ("given", "greeting"), [("app1.example.com", b"EHLO app1.example.com"), (None, b"EHLO [127.0.0.1]")]
)
async def test_name_in_greeting(given: str | None, greeting: bytes) -> None:
    """The greeting contains the configured name, which many relays require, or our IP address."""
    heard: list[bytes] = []

    async def listen(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"220 hi\r\n")
        heard.append((await reader.readline()).strip())
        writer.close()

    async with await asyncio.start_server(listen, "127.0.0.1", 0) as server:
        config = config_at(server.sockets[0].getsockname()[1])
        async with provider_of(config, ehlo_name=given) as provider:
            with pytest.raises(SmtpError):
                await provider.ping()
    assert heard == [greeting]


@pytest.mark.parametrize("one", [email("jörg@example.com"), email(reply_to="jörg@example.com")])
async def test_server_without_smtputf8(one: OutboundEmail) -> None:
    """If a server does not support an international local part, another provider sends the email."""
    async with rude_server(b"220 hi", b"250 hi") as port, smtp_sending(config_at(port)) as sending:
        refused = await sending.refused(one)
    assert (refused.owner, refused.elsewhere, sending.claims) == (ErrorOwner.CONTENT, True, 0)
    assert "SMTPUTF8" in refused.detail


async def test_email_above_announced_size_is_not_sent() -> None:
    """If the server names a limit, a larger email is rejected before it is sent, with both sizes."""
    async with (
        rude_server(b"220 hi", b"250-hi\r\n250 SIZE 300") as port,
        smtp_sending(config_at(port)) as sending,
    ):
        refused = await sending.refused()
    assert (refused.owner, refused.elsewhere, sending.claims) == (ErrorOwner.CONTENT, True, 0)
    assert "at most 300" in refused.detail


async def test_rejected_size_is_a_content_error() -> None:
    """If the server rejects the size at MAIL, the error is about the content, not our account."""
    async with (
        rude_server(b"220 hi", b"250-hi\r\n250 SIZE 0", b"552 5.3.4 Too big for this user") as port,
        smtp_sending(config_at(port)) as sending,
    ):
        assert (await sending.refused()).owner is ErrorOwner.CONTENT


async def test_copies_are_sent_to_all_recipients(simulator: Simulator) -> None:
    """One email goes to the user, to cc and to bcc. No header contains bcc."""
    async with smtp_sending(config_for(simulator)) as sending:
        taken = await sending.send(email(cc=["bob@example.com"], bcc=["eve@example.com"]))
    (arrived,) = await inbox(simulator)
    raw = (await simulator.http.get(f"/api/inbox/{arrived['id']}/raw")).text
    assert isinstance(taken, ProviderAccepted)
    assert arrived["to"] == ["ada@example.com", "bob@example.com", "eve@example.com"]
    assert "bob@example.com" in raw
    assert "eve@example.com" not in raw


@pytest.mark.parametrize("pipelining", [True, False], ids=["pipelined", "one by one"])
async def test_rejected_copy_is_left_out(simulator: Simulator, *, pipelining: bool) -> None:
    """If one of two recipients is rejected, the other gets the email, and the detail names the first."""
    if not pipelining:
        await misbehave(
            simulator,
            {"stage": "ehlo", "smtp_code": 502, "times": 1},
            {"smtp_code": 550, "match": "bob@"},
        )
    else:
        await misbehave(simulator, {"smtp_code": 550, "match": "bob@"})
    async with smtp_sending(config_for(simulator)) as sending:
        taken = await sending.send(email(cc=["bob@example.com"], bcc=["eve@example.com"]))
    (arrived,) = await inbox(simulator)
    assert arrived["to"] == ["ada@example.com", "eve@example.com"]
    assert isinstance(taken, ProviderAccepted)
    assert "1 of 3 recipients left out: b…@example.com (550 5.1.1 No such user" in (taken.detail or "")
    assert "bob@" not in (taken.detail or "")


@pytest.mark.parametrize(("copies", "dead"), [([], True), (["bob@example.com"], False)])
async def test_unknown_user_after_the_body(simulator: Simulator, copies: list[str], dead: bool) -> None:
    """If the email has copies, the reply may be about one of them, so the user's address stays."""
    await misbehave(simulator, {"stage": "data", "smtp_code": 550, "text": "5.1.1 No such user"})
    async with smtp_sending(config_for(simulator)) as sending:
        assert (await sending.refused(email(cc=copies))).dead is dead


@pytest.mark.parametrize("times", [1, 2])
async def test_rejected_user_ends_email(simulator: Simulator, times: int) -> None:
    """If the user's own address is rejected, nothing is sent, and the next email works."""
    await misbehave(simulator, {"smtp_code": 550, "match": "ada@", "times": times})
    async with smtp_sending(config_for(simulator)) as sending:
        for _ in range(times):
            refused = await sending.refused(email(cc=["bob@example.com"]))
            assert (refused.owner, refused.dead) == (ErrorOwner.RECIPIENT, True)
        assert sending.claims == 0
        assert await inbox(simulator) == []
        assert isinstance(await sending.send(), ProviderAccepted)
    assert [one["to"] for one in await inbox(simulator)] == [["ada@example.com"]]


@pytest.mark.parametrize(
    ("fault", "owner", "dead", "provider_wide", "retry_after"),
    [
        ({"smtp_code": 550}, ErrorOwner.RECIPIENT, True, False, None),
        ({"smtp_code": 550, "text": "Unrouteable address"}, ErrorOwner.RECIPIENT, True, False, None),
        ({"smtp_code": 550, "text": "5.1.1 Over quota"}, ErrorOwner.RECIPIENT, False, False, None),
        ({"smtp_code": 550, "text": "5.1.1 Looks like spam"}, ErrorOwner.RECIPIENT, False, False, None),
        (  # the server does not know our own address
            {"smtp_code": 550, "stage": "mail", "text": "5.1.1 User unknown"},
            ErrorOwner.CREDENTIAL,
            False,
            False,
            None,
        ),
        ({"smtp_code": 452}, ErrorOwner.THROTTLE, False, False, 3600),
        ({"smtp_code": 450}, ErrorOwner.THROTTLE, False, False, None),
        ({"smtp_code": 552, "stage": "data"}, ErrorOwner.CONTENT, False, False, None),
        ({"smtp_code": 552, "text": "5.2.2 Over quota"}, ErrorOwner.THROTTLE, False, False, 3600),
        ({"smtp_code": 554, "stage": "data"}, ErrorOwner.CONTENT, False, False, None),
        ({"smtp_code": 554, "stage": "data_start"}, ErrorOwner.CONTENT, False, False, None),
        ({"smtp_code": 451, "stage": "data"}, ErrorOwner.OUTAGE, False, False, None),
        (
            {"smtp_code": 421, "text": "4.7.28 Unusual rate, try again in 5 minutes"},
            ErrorOwner.THROTTLE,
            False,
            True,
            300,
        ),
    ],
    ids=str,
)
async def test_rejection_affects_mailbox_or_provider(
    simulator: Simulator,
    fault: dict[str, object],
    owner: ErrorOwner,
    *,
    dead: bool,
    provider_wide: bool,
    retry_after: float | None,
) -> None:
    """A rejection is about the mailbox or the whole provider, and is permanent or temporary."""
    await misbehave(simulator, fault)
    async with smtp_sending(config_for(simulator)) as sending:
        refused = await sending.refused()
    assert (refused.owner, refused.dead, refused.provider_wide) == (owner, dead, provider_wide)
    assert refused.retry_after == retry_after
    assert refused.detail.startswith(str(fault["smtp_code"]))
    assert await inbox(simulator) == []


@pytest.mark.parametrize("words", [b"5.1.1 F\xfcr \xff niemand", b"5.1.1 nul\0", b"5.1.1 " + b"x" * 4000])
async def test_reply_with_any_bytes_can_be_reported(words: bytes) -> None:
    """Whatever bytes a reply contains, it can be stored and reported."""
    async with (
        rude_server(b"220 hi", b"250 hi", b"250 ok", b"550 " + words) as port,
        smtp_sending(config_at(port)) as sending,
    ):
        refused = await sending.refused()
    assert refused.owner is ErrorOwner.RECIPIENT
    assert refused.detail.startswith("550 5.1.1")


async def test_smtp_ping(simulator: Simulator) -> None:
    """A ping succeeds if the server accepts our login, and fails if there is no server."""
    async with provider_of(config_for(simulator)) as provider:
        await provider.ping()
    async with provider_of(config_at(free_port())) as provider:
        with pytest.raises(SmtpError):
            await provider.ping()


async def test_smtp_accepts_every_address(simulator: Simulator) -> None:
    """A mail server can send to every address, and does not ignore repeated emails."""
    async with provider_of(config_for(simulator)) as provider:
        assert provider.can_reach("ada@example.com")
        assert not provider.idempotent

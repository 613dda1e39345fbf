"""The SMTP connection pool, observed between provider and server."""

import asyncio
import weakref
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import closing, suppress
from dataclasses import dataclass, field

import pytest

from simulator.running import Simulator
from support.metrics import sample
from support.polling import eventually
from support.ports import free_port
from support.sends import WatchedSend, forbid, send_list, send_one
from support.smtp_provider import (
    PASSWORD,
    USERNAME,
    config_at,
    config_for,
    email,
    inbox,
    misbehave,
    provider_of,
)
from support.wire import Wire, wire_to
from tidings.contracts.codes import ErrorOwner, Priority
from tidings.delivery.channel import ProbeResult
from tidings.delivery.outcome import ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.routing.pings import CachedPing
from tidings.email.providers.smtp import wire as smtp_wire
from tidings.email.providers.smtp.errors import SmtpError
from tidings.email.providers.smtp.provider import SmtpProvider


@pytest.fixture
async def wired(simulator: Simulator) -> AsyncIterator[tuple[SmtpProvider, Wire]]:
    """A provider with at most 3 connections, and the proxy through which they go."""
    async with (
        wire_to(simulator.smtp_port) as (wire, port),
        provider_of(config_for(simulator, port=port), name="wired") as provider,
    ):
        yield provider, wire


async def send(provider: SmtpProvider, to: str = "ada@example.com") -> ProviderResponse:
    return await send_one(provider, email(to))


async def fired(simulator: Simulator) -> int:
    count: int = (await simulator.http.get("/api/faults")).json()["faults"][0]["fired"]
    return count


async def total(simulator: Simulator) -> int:
    found: int = (await simulator.http.get("/api/inbox?bodies=false")).json()["total"]
    return found


async def test_connection_is_reused(wired: tuple[SmtpProvider, Wire], simulator: Simulator) -> None:
    """Emails that follow each other use one connection."""
    provider, wire = wired
    for _ in range(20):
        assert isinstance(await send(provider), ProviderAccepted)
    assert (wire.opened, await total(simulator)) == (1, 20)


async def test_pool_never_exceeds_its_limit(wired: tuple[SmtpProvider, Wire], simulator: Simulator) -> None:
    """Simultaneous emails share the permitted connections, and all are sent."""
    provider, wire = wired
    answers = await asyncio.gather(*(send(provider) for _ in range(60)))
    assert all(isinstance(answer, ProviderAccepted) for answer in answers)
    assert (wire.opened, wire.most_open, await total(simulator)) == (3, 3, 60)


async def test_health_checks_send_no_commands(wired: tuple[SmtpProvider, Wire], simulator: Simulator) -> None:
    """Servers count commands without an email as errors. A check only connects if no connection is open."""
    provider, wire = wired
    await misbehave(simulator, {"smtp_code": 554, "stage": "rset"})
    for _ in range(100):
        await provider.ping()
    assert (wire.opened, await fired(simulator)) == (1, 0)


async def test_health_check_does_not_cut_off_a_slow_login() -> None:
    """If a check gives up before the greeting, the next one uses the same connection."""
    server, greets = LimitedServer(most=1), asyncio.Event()
    connections = []

    async def greet_late(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connections.append(writer)
        await greets.wait()
        await server.talk(reader, writer)

    async with (
        await asyncio.start_server(greet_late, "127.0.0.1", 0) as listening,
        provider_of(config_at(listening.sockets[0].getsockname()[1])) as provider,
    ):
        ping = CachedPing(provider.ping)
        first = asyncio.create_task(ping.check())
        await eventually(lambda: bool(connections))
        first.cancel()
        greets.set()
        await ping.check()
    await eventually(lambda: server.open == 0)
    assert len(connections) == 1


async def test_health_check_notices_a_closed_connection(
    wired: tuple[SmtpProvider, Wire], simulator: Simulator
) -> None:
    """If the server has closed the idle connection and accepts no other, the check fails."""
    provider, wire = wired
    await provider.ping()
    await misbehave(simulator, {"smtp_code": 421, "stage": "connect"})
    wire.cut()
    await eventually(lambda: wire.open == 0)
    with pytest.raises(SmtpError, match="421"):
        await provider.ping()


async def test_checks_of_the_login_do_not_exceed_the_limit(wired: tuple[SmtpProvider, Wire]) -> None:
    """Each check of the login opens a connection, and an idle one is closed for it."""
    provider, wire = wired
    for _ in range(5):
        assert isinstance(await provider.probe(), ProbeResult)
    assert wire.opened == 5
    await eventually(lambda: wire.open == 3)


@pytest.mark.expensive
@pytest.mark.parametrize("stage", ["connect", "auth", "mail", "rcpt", "data_start", "data"])
async def test_pool_shrinks_after_rejected_connections(simulator: Simulator, stage: str) -> None:
    """If the server rejects some emails because of too many connections, they wait, and later ones work."""
    limit = {"smtp_code": 432, "stage": stage, "connections": 3}
    config = config_for(simulator, connections=20, username=USERNAME, password=PASSWORD)
    rejections, sent = [], 0
    async with provider_of(config) as provider:
        while 0 not in rejections:  # it may take more than one round until the pool is small enough
            await misbehave(simulator, limit)
            answers = await asyncio.gather(*(send(provider) for _ in range(60)))
            # The server may still count closed connections, even if only one is left. Then the email waits in
            # the queue.
            refused = [answer for answer in answers if isinstance(answer, Refused)]
            assert {answer.owner for answer in refused} <= {ErrorOwner.THROTTLE}, refused
            sent += len(answers) - len(refused)
            rejections.append(await fired(simulator))
    assert rejections[0] > 0
    assert await total(simulator) == sent >= 60


async def test_simulator_counts_only_open_connections(simulator: Simulator) -> None:
    """Closed connections do not count against the limit, even if they used STARTTLS."""
    for _ in range(3):
        async with provider_of(config_for(simulator, tls="starttls", ca_file=simulator.ca_file)) as closed:
            assert isinstance(await send(closed), ProviderAccepted)
    await misbehave(simulator, {"smtp_code": 432, "stage": "mail", "connections": 3})
    async with provider_of(config_for(simulator, connections=1)) as provider:
        assert isinstance(await send(provider), ProviderAccepted)


async def test_rejected_last_connection_is_a_throttle(simulator: Simulator) -> None:
    """If others use all connections of the account, the email waits or another provider sends it."""
    await misbehave(simulator, {"smtp_code": 432, "stage": "data"})
    async with provider_of(config_for(simulator)) as provider:
        refused = await send(provider)
    assert isinstance(refused, Refused)
    assert (refused.owner, refused.provider_wide) == (ErrorOwner.THROTTLE, True)


@dataclass
class LimitedServer:
    """After `most` emails on a connection, it replies to each `command` with the `refusal`, or hangs up."""

    most: int
    command: bytes = b"MAIL"
    refusal: bytes | None = b"421 Enough"
    greeting: bytes = b"220 hi"
    open: int = 0
    counts: list[int] = field(default_factory=list)
    """The accepted emails of each connection."""

    async def talk(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        own, replies = len(self.counts), {b"EHLO": b"250-hi\r\n250 PIPELINING", b"DATA": b"354 Go"}
        self.counts.append(0)
        self.open += 1

        def reply_to(command: bytes) -> bytes:
            is_refused = command == self.command and self.counts[own] == self.most
            reply = self.refusal if is_refused else replies.get(command, b"250 Ok")
            if reply is None:
                raise ConnectionAbortedError
            writer.write(reply + b"\r\n")
            return reply

        with closing(writer), suppress(ConnectionError, asyncio.IncompleteReadError):
            writer.write(self.greeting + b"\r\n")
            while line := await reader.readline():
                if reply_to(line[:4]) == b"354 Go":
                    await reader.readuntil(b"\r\n.\r\n")
                    self.counts[own] += reply_to(b".") == b"250 Ok"
        self.open -= 1

    async def get(self, count: int, priority: Priority) -> list[ErrorOwner]:
        """Send a list over one connection at a time. Returns the owners of the errors."""
        async with (
            await asyncio.start_server(self.talk, "127.0.0.1", 0) as server,
            provider_of(config_at(server.sockets[0].getsockname()[1], connections=1)) as provider,
        ):
            answers = await send_list(provider, [WatchedSend(email(priority=priority)) for _ in range(count)])
            await eventually(lambda: self.open <= 1)
        return [answer.owner for answer in answers if not isinstance(answer, ProviderAccepted)]


WITH_AND_WITHOUT_ANNOUNCING = pytest.mark.parametrize("priority", [Priority.BULK, Priority.NORMAL])


@pytest.mark.expensive
@WITH_AND_WITHOUT_ANNOUNCING
async def test_connection_is_replaced_after_1000_emails(priority: Priority) -> None:
    """After a thousand emails, the next one gets a new connection."""
    server = LimitedServer(most=2000)
    assert await server.get(1001, priority) == []
    assert server.counts == [1000, 1]


@WITH_AND_WITHOUT_ANNOUNCING
@pytest.mark.parametrize(
    ("greeting", "counts"),
    [
        (b"220 mail.example.com ESMTP Exim 4.96", [10, 10, 3]),
        (b"220-mail.example.com ESMTP Exim 4.98 #2\r\n220 No spam, please", [10, 10, 3]),
        (b"220 exim.example.com ESMTP Postfix", [23]),
    ],
)
async def test_exim_gets_ten_emails_on_a_connection(
    greeting: bytes, counts: list[int], priority: Priority
) -> None:
    """Exim would keep the eleventh email until its next queue run."""
    server = LimitedServer(most=2000, greeting=greeting)
    assert await server.get(23, priority) == []
    assert server.counts == counts


@WITH_AND_WITHOUT_ANNOUNCING
@pytest.mark.parametrize("command", [b"MAIL", b"RCPT", b"DATA", b"."])
async def test_limit_of_emails_for_a_connection_fails_no_email(command: bytes, priority: Priority) -> None:
    """If a server accepts only a hundred emails on a connection, the others are sent once on a new one."""
    server = LimitedServer(100, command, b"451 No more" if command == b"." else b"550 No more")
    assert await server.get(103, priority) == []
    assert server.counts == [100, 3]


@pytest.mark.parametrize(
    ("refusal", "owner"), [(None, ErrorOwner.AMBIGUOUS), (b"554 No", ErrorOwner.CONTENT)]
)
async def test_body_is_not_repeated_on_a_new_connection(refusal: bytes | None, owner: ErrorOwner) -> None:
    """Even after a hundred emails, a body without a reply or with a permanent rejection is sent only once."""
    server = LimitedServer(100, b".", refusal)
    assert await server.get(101, Priority.BULK) == [owner]
    assert server.counts == [100]


async def test_closed_connection_frees_its_buffers() -> None:
    """The transport of a closed connection does not wait for a garbage collection."""

    class Transport(asyncio.Transport):
        """Unlike its base, it allows weak references."""

    connection, transport = smtp_wire.Wire(), Transport()
    connection.connection_made(transport)
    kept = weakref.ref(transport)
    del transport
    connection.connection_lost(None)
    assert kept() is None


async def test_idle_connection_closed_by_server_is_replaced(wired: tuple[SmtpProvider, Wire]) -> None:
    """If the server has closed an idle connection, it is replaced before an email can fail."""
    provider, wire = wired
    assert isinstance(await send(provider), ProviderAccepted)
    wire.cut()
    await eventually(lambda: wire.open == 0)
    assert isinstance(await send(provider), ProviderAccepted)
    assert wire.opened == 2


async def test_connection_survives_rejected_email(
    wired: tuple[SmtpProvider, Wire], simulator: Simulator
) -> None:
    """After a 550, the same connection is reset and sends the next email."""
    provider, wire = wired
    await misbehave(simulator, {"smtp_code": 550, "times": 1})
    assert isinstance(await send(provider), Refused)
    assert isinstance(await send(provider), ProviderAccepted)
    assert (wire.opened, await total(simulator)) == (1, 1)


@pytest.mark.parametrize("stage", ["mail", "rcpt", "data"])
async def test_connection_ends_after_421(
    wired: tuple[SmtpProvider, Wire], simulator: Simulator, stage: str
) -> None:
    """After a 421, which announces that the server is closing, the next email gets a new connection."""
    provider, wire = wired
    await misbehave(simulator, {"smtp_code": 421, "stage": stage, "times": 1})
    refused = await send(provider)
    assert isinstance(refused, Refused)
    assert refused.owner is ErrorOwner.OUTAGE
    assert isinstance(await send(provider), ProviderAccepted)
    assert (wire.opened, await total(simulator)) == (2, 1)


async def test_email_stopped_before_body_is_reset(
    wired: tuple[SmtpProvider, Wire], simulator: Simulator
) -> None:
    """If an email is stopped before its body, the same connection sends the next one."""
    provider, wire = wired

    async def fail() -> bool:
        raise LookupError("a bug")

    with pytest.raises(LookupError):
        await send_one(provider, email("eve@example.com"), fail)
    for _ in range(2):
        assert await send_one(provider, email("eve@example.com"), forbid) is None
    assert isinstance(await send(provider), ProviderAccepted)
    assert [arrived["to"] for arrived in await inbox(simulator)] == [["ada@example.com"]]
    assert wire.opened == 2


async def test_cancelled_send_frees_its_connection(
    wired: tuple[SmtpProvider, Wire], simulator: Simulator
) -> None:
    """Sends that are cancelled make room for the next ones."""
    provider, _ = wired
    await misbehave(simulator, {"latency_s": 30, "times": 3})
    sending = [asyncio.create_task(send(provider)) for _ in range(3)]

    async def all_wait() -> bool:
        return bool((await simulator.http.get("/api/faults")).json()["faults"][0]["fired"] == 3)

    await eventually(all_wait)
    for task in sending:
        task.cancel()
    await asyncio.gather(*sending, return_exceptions=True)
    assert all(
        isinstance(one, ProviderAccepted) for one in await asyncio.gather(*(send(provider) for _ in range(3)))
    )


async def test_slow_email_does_not_delay_the_next_ones(
    wired: tuple[SmtpProvider, Wire], simulator: Simulator
) -> None:
    """While the server does not reply to one email, all others are sent over the other connections."""
    provider, _ = wired
    assert isinstance(await send(provider), ProviderAccepted)
    await misbehave(simulator, {"latency_s": 300, "match": "slow@example.com"})
    slow = asyncio.create_task(send(provider, "slow@example.com"))
    answers = await asyncio.gather(*(send(provider) for _ in range(30)))
    assert {type(answer) for answer in answers} == {ProviderAccepted}
    assert not slow.done()
    slow.cancel()
    await asyncio.gather(slow, return_exceptions=True)


async def test_refusals_stay_with_their_emails(
    wired: tuple[SmtpProvider, Wire], simulator: Simulator
) -> None:
    """If the server refuses every tenth recipient or body, all others are sent, each of them once."""
    provider, _ = wired
    assert isinstance(await send(provider), ProviderAccepted)
    await misbehave(
        simulator,
        {"smtp_code": 550, "stage": "rcpt", "match": "person7@example.com"},
        {"smtp_code": 554, "stage": "data", "match": "person8@example.com"},
    )
    people = [f"person{number % 10}@example.com" for number in range(60)]
    answers = await asyncio.gather(*(send(provider, person) for person in people))
    refused = {person for person, answer in zip(people, answers, strict=True) if isinstance(answer, Refused)}
    assert refused == {"person7@example.com", "person8@example.com"}
    arrived = Counter(email["to"][0] for email in await inbox(simulator))
    assert {arrived[person] for person in people if person not in refused} == {6}


async def test_closed_provider_has_no_connections(wired: tuple[SmtpProvider, Wire]) -> None:
    """Closing a provider closes all its connections."""
    provider, wire = wired
    await asyncio.gather(*(send(provider) for _ in range(3)))
    await provider.close()
    await eventually(lambda: wire.open == 0)


async def test_closing_waits_for_current_email(
    wired: tuple[SmtpProvider, Wire], simulator: Simulator
) -> None:
    """If a provider is closed during an email, the email is finished before the connection closes."""
    provider, wire = wired
    await misbehave(simulator, {"latency_s": 0.5})
    sending = asyncio.create_task(send(provider))
    await eventually(lambda: wire.open == 1)
    await provider.close()
    assert isinstance(await sending, ProviderAccepted)
    await eventually(lambda: wire.open == 0)


async def test_pool_metrics(wired: tuple[SmtpProvider, Wire]) -> None:
    """The metrics count open, used and requested connections, and attempts to connect."""
    provider, wire = wired

    def shows(state: str, number: int) -> bool:
        return sample("tidings_smtp_connections", provider="wired", state=state) == number

    claims = asyncio.Event()

    before = sample("tidings_smtp_connects_total", provider="wired", outcome="ok")
    sending = [asyncio.create_task(send_one(provider, email(), claims.wait)) for _ in range(5)]
    await eventually(lambda: shows("open", 3) and shows("in_use", 3) and shows("waiting", 2))
    claims.set()
    await asyncio.gather(*sending)
    assert sample("tidings_smtp_connects_total", provider="wired", outcome="ok") == before + 3
    assert (wire.opened, shows("open", 3), shows("in_use", 0), shows("waiting", 0)) == (3, True, True, True)
    await provider.close()
    assert shows("open", 0)


async def test_failed_connections_are_counted() -> None:
    """The metrics count failed connections, and none is left open."""
    async with provider_of(config_at(free_port()), name="absent") as provider:
        for _ in range(2):
            assert isinstance(await send(provider), Refused)
    assert sample("tidings_smtp_connects_total", provider="absent", outcome="failed") == 2
    assert sample("tidings_smtp_connections", provider="absent", state="open") == 0

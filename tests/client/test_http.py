"""Calls between services: retries, failures and error messages."""

import asyncio
import socket
import time
from functools import partial
from time import monotonic

import aiohttp
import pytest

from client.remote import Remote, Reply, problem
from support.polling import eventually
from support.ports import free_port
from support.servers import PATIENCE
from support.timeouts import TIMEOUT
from support.traffic_classes import in_traffic_class
from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.batches import NewBatch
from tidings.contracts.codes import Channel
from tidings.contracts.notifications import NewNotification
from tidings.contracts.users import UserPatch
from tidings.gateway.access.outages import requiring_service
from tidings.kit.concurrency.fair_queuing import TrafficClass
from tidings.kit.errors import Unavailable
from tidings.kit.telemetry.logs import set_log_ids

TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736"
DOWN = problem(503, "database_unavailable")


async def test_headers_of_a_call(http: ServiceHttp, remote: Remote) -> None:
    """The bearer token, the correlation id and the trace are passed on; the span id is new."""
    traceparent = f"00-{TRACE_ID}-00f067aa0ba902b7-01"
    set_log_ids({"correlation_id": "order-17", "traceparent": traceparent})
    await http.call("POST", "/things", body={"name": "a"}, params={"q": "a&b"}, headers={"X-More": "1"})
    set_log_ids({})
    (asked,) = remote.asked
    assert (asked.method, asked.path, asked.query, asked.body) == (
        "POST",
        "/things",
        {"q": "a&b"},
        {"name": "a"},
    )
    assert asked.headers["authorization"] == "Bearer a-token"
    assert asked.headers["x-correlation-id"] == "order-17"
    assert asked.headers["x-more"] == "1"
    assert asked.headers["traceparent"].startswith(f"00-{TRACE_ID}-")
    assert asked.headers["traceparent"] != traceparent


async def test_large_body_is_sent(http: ServiceHttp, remote: Remote) -> None:
    """A body of several mebibytes is sent unchanged."""
    await http.call("POST", "/things", body={"name": "a" * 2 * 1024 * 1024})
    (asked,) = remote.asked
    assert len(asked.body["name"]) == 2 * 1024 * 1024


async def test_null_fields_are_left_out(http: ServiceHttp, remote: Remote) -> None:
    """Null fields are left out, as a server of 1.4 rejects unknown ones. Null stays if it has a meaning."""
    notification = NewNotification(channel=Channel.EMAIL, user_id="u", variables={"note": None})
    await http.call("POST", "/things", body=NewBatch(notifications=[notification]))
    await http.call("PATCH", "/things", body=UserPatch(name=None))
    batch, patch = (asked.body for asked in remote.asked)
    assert batch == {"notifications": [{"channel": "email", "user_id": "u", "variables": {"note": None}}]}
    assert patch == {"name": None}


async def test_read_is_retried(http: ServiceHttp, remote: Remote) -> None:
    """A read is tried three times."""
    remote.replies(DOWN, DOWN, Reply({"a": 1}))
    assert await http.read(dict[str, int], "/things") == {"a": 1}
    assert len(remote.asked) == 3


async def test_read_fails_after_three_attempts(http: ServiceHttp, remote: Remote) -> None:
    """The caller gets the service's last response."""
    remote.replies(DOWN)
    with pytest.raises(RemoteUnavailable, match="answered 503: It is database_unavailable"):
        await http.read(dict[str, int], "/things")
    assert len(remote.asked) == 3


async def test_writes_are_not_retried(http: ServiceHttp, remote: Remote) -> None:
    """A call that may have taken effect is made only once."""
    remote.replies(DOWN, Reply())
    with pytest.raises(RemoteUnavailable):
        await http.call("POST", "/things")
    assert len(remote.asked) == 1


async def test_write_with_an_idempotency_key_is_retried(http: ServiceHttp, remote: Remote) -> None:
    """A write with an idempotency key is tried three times, even if the previous attempt is still running."""
    remote.replies(DOWN, problem(409, "idempotency_in_progress"), Reply({"a": 1}))
    assert (await http.once("POST", "/things")).read(dict[str, int]) == {"a": 1}
    keys = [asked.headers["idempotency-key"] for asked in remote.asked]
    assert len(keys) == 3
    assert len(set(keys)) == 1
    remote.replies(Reply())
    await http.once("POST", "/things")
    assert remote.asked[-1].headers["idempotency-key"] not in keys


@pytest.mark.parametrize("status", [429, 500, 502, 503, 504])
async def test_server_errors_can_be_retried(http: ServiceHttp, remote: Remote, status: int) -> None:
    """Overload and server errors are retried, because they may be temporary."""
    remote.replies(Reply(b"<html>Bad gateway</html>", status))
    with pytest.raises(RemoteUnavailable, match=f"answered {status}: <html>Bad gateway"):
        await http.call("GET", "/things")


async def test_rejected_call_raises_the_problem(http: ServiceHttp, remote: Remote) -> None:
    """A rejected request is not retried. Its code, message and errors reach the caller."""
    remote.replies(problem(422, "invalid_request"))
    with pytest.raises(RemoteProblem, match=r"It is invalid_request \(invalid_request, HTTP 422\)") as caught:
        await http.call("POST", "/things", attempts=3)
    assert caught.value.problem.code == "invalid_request"
    assert caught.value.problem.errors[0].field == "$.name"
    assert len(remote.asked) == 1


async def test_error_page_of_a_proxy(http: ServiceHttp, remote: Remote) -> None:
    """An error page of a proxy is reported with its status and its first words."""
    remote.replies(Reply(b"Forbidden by policy \xff", 403))
    with pytest.raises(RemoteProblem) as caught:
        await http.call("GET", "/things")
    assert (caught.value.problem.status, caught.value.problem.code) == (403, "unknown")
    assert caught.value.problem.detail.startswith("Forbidden by policy")


@pytest.mark.parametrize(
    "reply",
    [
        Reply(b"<html>Please log in</html>"),
        Reply(["no", "object"]),
        Reply({"a": "no number"}),
        Reply(b'{"\xff": 1}'),
        Reply(b"", 302, headers={"Location": "/elsewhere"}),
    ],
)
async def test_response_of_another_program(http: ServiceHttp, remote: Remote, reply: Reply) -> None:
    """A response from another program on this port is rejected, and its redirects are not followed."""
    remote.replies(reply)
    with pytest.raises(RemoteUnavailable):
        await http.read(dict[str, int], "/things")
    assert {asked.path for asked in remote.asked} == {"/things"}


async def test_timeout(session: aiohttp.ClientSession, remote: Remote) -> None:
    """The timeout applies to the whole call."""
    remote.replies(Reply(seconds=60))
    http = ServiceHttp(session, remote.url, lambda: "", seconds=0.3)
    async with asyncio.timeout(TIMEOUT):
        with pytest.raises(RemoteUnavailable, match=r"is not responding: .*[Tt]ime"):
            await http.call("GET", "/things")


async def test_interrupted_response(session: aiohttp.ClientSession) -> None:
    """A connection that ends during a response counts as no response."""

    async def hang_up(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{")
        await writer.drain()
        writer.close()

    async with await asyncio.start_server(hang_up, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        with pytest.raises(RemoteUnavailable):
            await ServiceHttp(session, f"http://127.0.0.1:{port}", lambda: "").call("GET", "/")


async def test_address_without_a_listener(session: aiohttp.ClientSession) -> None:
    """The error names the address if no service listens there."""
    url = f"http://127.0.0.1:{free_port()}"
    with pytest.raises(RemoteUnavailable, match=url):
        await ServiceHttp(session, url, lambda: "").call("GET", "/")


async def fail(http: ServiceHttp, times: int) -> None:
    for _ in range(times):
        with pytest.raises(RemoteUnavailable):
            await http.call("GET", "/things")


def asked_times(remote: Remote, times: int) -> bool:
    return len(remote.asked) == times


async def test_breaker_opens_after_five_failures(http: ServiceHttp, remote: Remote) -> None:
    """After five failures in a row, calls fail immediately with their cause, without a request or retries."""
    remote.replies(DOWN)
    await fail(http, 5)
    with pytest.raises(RemoteUnavailable, match="are paused") as paused:
        await http.call("GET", "/things", attempts=5)
    assert paused.value.cause is not None
    assert paused.value.cause.code == "database_unavailable"
    assert len(remote.asked) == 5


async def test_breaker_closes_after_a_successful_probe(restless_http: ServiceHttp, remote: Remote) -> None:
    """After the pause, one call is made while others still fail. If it succeeds, all calls are made again."""
    remote.replies(DOWN)
    await fail(restless_http, 5)
    remote.replies(Reply(seconds=0.1), Reply())

    async def probed() -> bool:
        calls = [restless_http.call("GET", "/things") for _ in range(10)]
        results = await asyncio.gather(*calls, return_exceptions=True)
        return not all(isinstance(result, RemoteUnavailable) for result in results)

    await eventually(probed)
    assert len(remote.asked) == 6
    await asyncio.gather(*(restless_http.call("GET", "/things") for _ in range(10)))


async def test_breaker_stays_open_after_a_failed_probe(restless_http: ServiceHttp, remote: Remote) -> None:
    """A service that stays down gets one request per pause."""
    remote.replies(DOWN)
    started = monotonic()
    await fail(restless_http, 5)

    async def probed_twice() -> bool:
        await fail(restless_http, 1)
        return len(remote.asked) == 7

    await eventually(probed_twice)
    assert monotonic() - started >= 2 * 0.3


async def test_breaker_only_counts_failures_in_a_row(http: ServiceHttp, remote: Remote) -> None:
    """A rejection shows that the service works. Only failures in a row count."""
    remote.replies(DOWN, DOWN, DOWN, DOWN, problem(404, "unknown_user"), DOWN, DOWN, DOWN, DOWN, Reply())
    await fail(http, 4)
    with pytest.raises(RemoteProblem):
        await http.call("GET", "/things")
    await fail(http, 4)
    assert (await http.call("GET", "/things")).status == 200


async def test_breaker_ignores_cancelled_calls(http: ServiceHttp, remote: Remote) -> None:
    """Cancelled calls never open the breaker."""
    remote.replies(Reply(seconds=60))
    for number in range(1, 7):
        call = asyncio.create_task(http.call("GET", "/things"))
        await eventually(partial(asked_times, remote, number))
        call.cancel()
        await asyncio.wait([call])
    remote.replies(Reply())
    assert (await http.call("GET", "/things")).status == 200


async def test_breaker_only_stops_the_sources_that_failed(http: ServiceHttp, remote: Remote) -> None:
    """In an outage, each further source makes one call. If that succeeds, the breaker closes for all."""
    remote.replies(DOWN)
    await in_traffic_class(TrafficClass(0, "shop"), fail(http, 7))
    await in_traffic_class(TrafficClass(0, "blog"), fail(http, 3))
    assert len(remote.asked) == 6
    remote.replies(Reply())
    for source in ("bank", "shop"):
        assert (await in_traffic_class(TrafficClass(0, source), http.call("GET", "/things"))).status == 200


@pytest.mark.parametrize(("status", "code"), [(500, "internal_error"), (503, "busy")])
async def test_some_errors_open_no_breaker(http: ServiceHttp, remote: Remote, status: int, code: str) -> None:
    """A service that cannot handle one input, or has no room for a large one, still takes a login code."""
    remote.replies(problem(status, code))
    await fail(http, 7)
    assert len(remote.asked) == 7


async def test_waiting_calls_leave_by_urgency(session: aiohttp.ClientSession, remote: Remote) -> None:
    """With `at_once`, an urgent call passes a backlog, and so does a call of another source."""
    http = ServiceHttp(session, remote.url, lambda: "", seconds=30, at_once=1)
    classes = [TrafficClass(0, "shop")] * 4 + [TrafficClass(0, "blog"), TrafficClass(-1, "login")]
    await asyncio.gather(*(in_traffic_class(one, http.call("GET", f"/{one.source}")) for one in classes))
    assert [one.path for one in remote.asked] == ["/shop", "/login", "/shop", "/blog", "/shop", "/shop"]


async def test_time_starts_when_a_call_leaves(session: aiohttp.ClientSession, remote: Remote) -> None:
    """A call that has waited for longer than its time limit is still made."""
    http = ServiceHttp(session, remote.url, lambda: "", seconds=1, at_once=1)
    remote.replies(Reply(seconds=2))
    await asyncio.gather(*(fail(http, 1) for _ in range(3)))
    await eventually(partial(asked_times, remote, 3))


async def test_short_call_waits_for_no_long_one(session: aiohttp.ClientSession) -> None:
    """Calls that may take longer, such as look-ups of followers, have their own slots."""
    has_begun, may_end = asyncio.Event(), asyncio.Event()

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if b"/long" in await reader.readuntil(b"\r\n\r\n"):
            has_begun.set()
            await may_end.wait()
        writer.write(b"HTTP/1.1 204 No Content\r\n\r\n")
        writer.close()

    async with await asyncio.start_server(respond, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        http = ServiceHttp(session, url, lambda: "", seconds=30, at_once=1)
        long = asyncio.create_task(http.call("GET", "/long", longer=2))
        await has_begun.wait()
        await http.call("GET", "/short")
        may_end.set()
        assert (await long).status == 204


async def test_own_delay_is_no_time_out(session: aiohttp.ClientSession) -> None:
    """If our process stands still for longer than the time limit, the response is still read."""

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        time.sleep(1.1)  # noqa: ASYNC251 - blocks the caller's loop too
        writer.write(b"HTTP/1.1 204 No Content\r\n\r\n")
        writer.close()

    async with await asyncio.start_server(respond, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        assert (await ServiceHttp(session, url, lambda: "", seconds=1).call("GET", "/")).status == 204


@pytest.mark.parametrize("seconds", [0, None])
async def test_calls_without_a_time_limit(session: aiohttp.ClientSession, remote: Remote, seconds) -> None:
    """These values of `seconds` mean what they mean in aiohttp."""
    assert (
        await ServiceHttp(session, remote.url, lambda: "", seconds=seconds).call("GET", "/")
    ).status == 200


async def test_only_own_backlog_gets_429(session: aiohttp.ClientSession, remote: Remote) -> None:
    """The wait for a slot has a limit. Only a call behind its own traffic class is blamed on its caller."""
    http = ServiceHttp(session, remote.url, lambda: "", seconds=0.01, rest_seconds=0, at_once=1)
    remote.replies(Reply(seconds=1))

    async def look_up():
        with pytest.raises(Unavailable) as refused, requiring_service("users", to="find a user"):
            await http.call("GET", "/")
        return refused.value.status, refused.value.code, refused.value.headers["Retry-After"]

    sources = [*["news"] * 100, *map(str, range(100))]
    errors = await asyncio.gather(*(in_traffic_class(TrafficClass(0, one), look_up()) for one in sources))
    assert errors[99] == (429, "busy", "2")
    assert set(errors[100:]) == {(503, "users_unavailable", "2")}


async def test_wait_for_a_turn_is_not_repeated(session: aiohttp.ClientSession) -> None:
    """A call that has waited in vain behind another traffic class fails, although it has attempts left."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        http = ServiceHttp(session, url, lambda: "", seconds=0.001, at_once=1)
        first = in_traffic_class(TrafficClass(0, "news"), http.call("POST", "/", longer=10**6))
        silent.settimeout(0)
        connection, _ = await asyncio.get_running_loop().sock_accept(silent)
        with connection, pytest.raises(RemoteUnavailable, match="Too many calls"):
            await asyncio.wait_for(http.call("GET", "/", attempts=10**6, longer=2), PATIENCE)
    await asyncio.gather(first, return_exceptions=True)

"""Chooses one of the hosts in a PostgreSQL URL."""

import asyncio
import random
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final, NamedTuple
from urllib.parse import SplitResult, urlencode, urlunsplit

import asyncpg

from tidings.kit.postgres.connection import Connection

MAX_HEAD_START: Final = 2.0


class DatabaseHost(NamedTuple):
    """A host's name for messages, and the URL with only this host."""

    name: str
    url: str


def split_hosts(
    address: SplitResult, parameters: Mapping[str, str], *, first: str | None
) -> list[DatabaseHost]:
    """The hosts of a URL in the order in which to try them. `first` is the name of the one to begin with."""
    query = dict(parameters)
    is_balanced = query.pop("load_balance_hosts", None) == "random"
    login, at, in_address = address.netloc.rpartition("@")
    names = (in_address or query.get("host", "")).split(",")
    ports = query.get("port", "").split(",")
    if len(ports) == 1:
        ports *= len(names)
    # asyncpg has to compare the hosts for `prefer-standby`, and explains a wrong number of ports.
    if len(names) == 1 or len(ports) != len(names) or query.get("target_session_attrs") == "prefer-standby":
        return [DatabaseHost(",".join(names), _join_url(address, query))]
    hosts = []
    for name, port in zip(names, ports, strict=True):
        own = query | {"port": port} if port else query
        if in_address:
            url = _join_url(address._replace(netloc=f"{login}{at}{name}"), own)
        else:
            url = _join_url(address, own | {"host": name})
        hosts.append(DatabaseHost(f"{name}:{port}" if port else name, url))
    if is_balanced:
        return random.sample(hosts, len(hosts))
    return sorted(hosts, key=lambda host: host.name != first)


def _join_url(address: SplitResult, query: Mapping[str, str]) -> str:
    return urlunsplit(address._replace(query=urlencode(query)))


async def connect_to_any(
    hosts: Sequence[DatabaseHost], connect: Callable[[str], Awaitable[Connection]], seconds: float
) -> tuple[DatabaseHost, Connection]:
    """Connect to the first database host that responds within `seconds`, or raise the errors of all hosts.

    A machine that is switched off never responds, and a busy one needs all the time. So after a head start,
    the next host is tried while the earlier attempts continue.
    """
    deadline = asyncio.get_running_loop().time() + seconds

    async def try_host(host: DatabaseHost) -> Connection:
        try:
            async with asyncio.timeout_at(deadline):
                return await connect(host.url)
        except TimeoutError as error:
            raise TimeoutError(f"no response within {seconds:g} s") from error

    if len(hosts) == 1:
        return hosts[0], await try_host(hosts[0])
    head_start = min(seconds / 2 / len(hosts), MAX_HEAD_START)
    untried = list(hosts)
    attempts: dict[asyncio.Task[Connection], DatabaseHost] = {}
    errors: dict[str, BaseException] = {}
    try:
        while untried or attempts:
            if untried:
                host = untried.pop(0)
                attempts[asyncio.create_task(try_host(host))] = host
            ended, _ = await asyncio.wait(attempts, timeout=head_start, return_when=asyncio.FIRST_COMPLETED)
            for attempt in ended:
                host = attempts.pop(attempt)
                if (error := attempt.exception()) is None:
                    return host, attempt.result()
                errors[host.name] = error
    finally:
        for attempt in attempts:
            attempt.cancel()
            attempt.add_done_callback(_discard_attempt)
    raise _combine_errors({host.name: errors[host.name] for host in hosts})


def _discard_attempt(attempt: asyncio.Task[Connection]) -> None:
    if not attempt.cancelled() and attempt.exception() is None:
        attempt.result().terminate()


def _combine_errors(errors: Mapping[str, BaseException]) -> Exception:
    """Combine the connection errors of all database hosts into one exception.

    A rejection, such as a wrong password, keeps its exception type, so that callers can tell it from an
    outage that is worth waiting for.
    """
    message = "; ".join(f"{name}: {str(error) or type(error).__name__}" for name, error in errors.items())
    for error in errors.values():
        if isinstance(error, asyncpg.PostgresError) and not isinstance(error, asyncpg.CannotConnectNowError):
            return type(error)(message)
        if isinstance(error, ValueError) and not isinstance(error, OSError):
            return ValueError(message)
    if all(isinstance(error, asyncpg.TargetServerAttributeNotMatched) for error in errors.values()):
        return asyncpg.TargetServerAttributeNotMatched(message)
    return ConnectionError(message)

"""Connects to PostgreSQL with URLs for libpq, the format of most tools and providers.

https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-PARAMKEYWORDS lists the parameters. asyncpg
knows some of them. It treats all others as settings of the server, which then rejects the connection.
"""

import asyncio
import os
import re
import ssl
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from functools import cache, partial
from typing import Any, Final
from urllib.parse import parse_qsl, urlsplit
from weakref import WeakSet

import asyncpg

from tidings.kit.concurrency.sharing import shared
from tidings.kit.formats.logins import find_login_fault
from tidings.kit.postgres.connection import Connection
from tidings.kit.postgres.connection_limit import LIMITS, ShrinkingPool
from tidings.kit.postgres.hosts import connect_to_any, split_hosts

CONNECT_SECONDS: Final = 30.0
CONNECT_ERRORS: Final = (
    OSError,
    ValueError,
    asyncpg.PostgresError,
    asyncpg.InterfaceError,
    asyncpg.TargetServerAttributeNotMatched,
)
"""The errors of `connect` for a wrong URL, or a server that cannot be used."""
FAILOVER_CHECK_SECONDS: Final = 15.0
_SYSTEM: Final = "system"
_FILES: Final = frozenset({"sslrootcert", "sslcert", "sslkey", "sslcrl"})
_WITHOUT_EFFECT: Final = frozenset(
    {
        "client_encoding",  # always UTF-8
        "connect_timeout",  # services have limits of their own
        "fallback_application_name",
        "gssdelegation",
        "gssencmode",
        "keepalives",
        "keepalives_count",
        "keepalives_idle",
        "keepalives_interval",
        "max_protocol_version",
        "sslcompression",
        "sslsni",
        "tcp_user_timeout",
    }
)
_UNSUPPORTED: Final = frozenset(
    {
        "hostaddr",
        "min_protocol_version",
        "oauth_client_id",
        "oauth_client_secret",
        "oauth_issuer",
        "oauth_scope",
        "replication",
        "require_auth",
        "requirepeer",
        "requiressl",
        "scram_client_key",
        "scram_server_key",
        "servicefile",
        "sslcertmode",
        "sslcrldir",
        "sslkeylogfile",
    }
)
_FULL_POOLER: Final = re.compile("max[ _]?client", re.IGNORECASE)
"""Supabase's pooler and PgBouncer say this if they have no connection left. Their codes are general ones."""
_REJECTED: Final = (
    asyncpg.UndefinedObjectError,  # unknown setting
    asyncpg.InvalidParameterValueError,
    asyncpg.CantChangeRuntimeParamError,
)


@dataclass
class _Primary:
    """The last known primary host of a database URL, and the open connections to it."""

    host: str | None = None
    connections: WeakSet[Connection] = field(default_factory=WeakSet)

    def register_connection(self, host: str, connection: Connection) -> None:
        """Record a new connection to the primary at `host`, and close all connections to a former primary.

        After a failover, queries on those old connections might never get a response.
        """
        self.host = host
        for other in list(self.connections):
            if other.primary_id != connection.primary_id:
                other.disconnect()
        self.connections.add(connection)


_PRIMARIES: Final[defaultdict[str, _Primary]] = defaultdict(_Primary)
"""By URL. If one pool, listener or consumer finds a new primary, the others of the process follow."""


async def connect(
    url: str,
    *,
    timeout: float = CONNECT_SECONDS,
    writable: bool = True,
    pool: ShrinkingPool | None = None,
    is_listener: bool = False,
    **options: Any,  # noqa: ANN401 - the same
) -> Connection:
    """Connect to a PostgreSQL host of `url` that accepts writes, beginning with the last one that did.

    With `writable=False`, a read-only host will do too. If the URL or the environment sets libpq's
    `target_session_attrs`, that decides instead of `writable`. `pool` is the pool that the connection is for.
    If the server refuses a listener, health reports that, because work waits for it. `options` go to
    `asyncpg.connect`.

    Raises:
        ValueError: the login breaks the URL, a parameter is not supported, or PostgreSQL rejects it.
    """
    if fault := find_login_fault(url):
        raise ValueError(fault)
    options.setdefault("connection_class", Connection)
    address = urlsplit(url)
    parameters = _filter_url_parameters(dict(parse_qsl(address.query, strict_parsing=bool(address.query))))
    writable &= "target_session_attrs" not in parameters and "PGTARGETSESSIONATTRS" not in os.environ
    if tls := _system_tls_context(parameters):
        options["ssl"] = tls
    primary = _PRIMARIES[url]
    hosts = split_hosts(address, parameters, first=primary.host)
    connect_to_host = partial(_connect_to_host, writable=writable, timeout=timeout, **options)
    try:
        host, connection = await connect_to_any(hosts, connect_to_host, timeout)
    except asyncpg.TooManyConnectionsError as error:
        LIMITS[url].note_refusal(str(error), pool)
        if is_listener:
            LIMITS[url].note_failed_work()
        raise
    if connection.primary_id:
        primary.register_connection(host.name, connection)
    return connection


async def _connect_to_host(url: str, *, writable: bool, **options: Any) -> Connection:  # noqa: ANN401 - as asyncpg has it
    try:
        connection: Connection = await asyncpg.connect(url, **options)
    except _REJECTED as error:
        raise ValueError(f"PostgreSQL rejects a parameter of the URL: {error}") from error
    except (asyncpg.InternalServerError, asyncpg.ProtocolViolationError) as error:
        if _FULL_POOLER.search(str(error)):
            raise asyncpg.TooManyConnectionsError(str(error)) from error
        if isinstance(error, asyncpg.InternalServerError):  # hosted proxies give all their errors this code
            raise ConnectionError(str(error)) from error
        raise
    with ExitStack() as on_error:
        on_error.callback(connection.terminate)
        connection.enable_keepalives()
        if writable:
            await _require_writes(connection)
        await connection.identify_server()
        on_error.pop_all()
    return connection


async def _require_writes(connection: Connection) -> None:
    """Raise if the connected PostgreSQL server is read-only, which is tested with a query.

    The option `target_session_attrs=read-write` is not enough: a connection pooler keeps reporting the state
    of the first server that it connected to, even after a failover.
    """
    query = "begin; select where current_setting('transaction_read_only')::boolean"
    if await connection.execute(query) == "SELECT 1":
        # The transaction stays open, so that a pooler discards its session.
        raise asyncpg.TargetServerAttributeNotMatched("The server is a standby, or read-only")
    await connection.execute("commit")


@asynccontextmanager
async def connected(
    url: str,
    *,
    check_seconds: float = FAILOVER_CHECK_SECONDS,
    **options: Any,  # noqa: ANN401 - those of `connect`
) -> AsyncIterator[asyncpg.Connection]:
    """Open a PostgreSQL connection for a block of work without a time limit, such as a migration.

    It checks for a new primary every `check_seconds`. After a failover the connection is closed, so that the
    work fails instead of hanging.
    """

    async def poll_for_new_primary() -> None:
        while True:
            await asyncio.sleep(check_seconds)
            with suppress(Exception):  # the work may still succeed, and reports its own errors
                await (await connect(url)).close()

    connection = await connect(url, **options)
    polling = asyncio.create_task(poll_for_new_primary())
    try:
        yield connection
    finally:
        polling.cancel()
        await connection.close()


@asynccontextmanager
async def connected_in_turn(url: str, **options: Any) -> AsyncIterator[asyncpg.Connection]:  # noqa: ANN401 - those of `connect`
    """Open a connection for a short check, which a standby can answer too.

    The services of a process take turns, because a diagnosis starts all their checks together.
    """
    async with (
        shared((connected_in_turn, url), lambda: nullcontext(asyncio.Lock())) as turn,
        turn,
        connected(url, writable=False, **options) as connection,
    ):
        yield connection


def is_verified(connection: asyncpg.Connection) -> bool:
    """Whether the connection uses TLS, with a certificate that was verified for the host's name."""
    context = connection._transport.get_extra_info("sslcontext")  # type: ignore[attr-defined] # noqa: SLF001 - asyncpg does not tell
    return context is not None and bool(context.check_hostname)


def _filter_url_parameters(parameters: dict[str, str]) -> dict[str, str]:
    """The parameters without those that have no effect here.

    Raises:
        ValueError: names the parameters that would have an effect, and those with a missing file.
    """
    refused = _UNSUPPORTED & parameters.keys()
    if parameters.get("gssencmode") == "require":
        refused |= {"gssencmode"}
    if refused:
        raise ValueError(f"Tidings does not support {', '.join(sorted(refused))} in the URL. Remove it")
    for name in _FILES & parameters.keys():
        if parameters[name] != _SYSTEM and not os.access(parameters[name], os.R_OK):
            raise ValueError(f"{name} in the URL is not a file that can be read: {parameters[name]}")
    return {name: value for name, value in parameters.items() if name not in _WITHOUT_EFFECT}


def _system_tls_context(parameters: dict[str, str]) -> ssl.SSLContext | None:
    """Build a TLS context that trusts the system's CAs, if the database URL's `parameters` need one.

    They do with `sslrootcert=system`, or if they ask for verification and there is no CA file.

    This also replaces `channel_binding=require`, which asyncpg does not support, with `sslmode=verify-full`
    in `parameters`. Both protect against a man in the middle.
    """
    if parameters.pop("channel_binding", None) == "require":
        parameters["sslmode"] = "verify-full"
    authority = parameters.get("sslrootcert") or os.environ.get("PGSSLROOTCERT")
    mode = parameters.get("sslmode") or os.environ.get("PGSSLMODE")
    verified = mode in {"verify-ca", "verify-full"}
    if authority != _SYSTEM and (authority or not verified or os.access(default_ca_path(), os.R_OK)):
        return None
    if lacking := {"sslcrl", "ssl_min_protocol_version", "ssl_max_protocol_version"} & parameters.keys():
        raise ValueError(f"Name an sslrootcert in the URL as well: {', '.join(sorted(lacking))} needs it")
    certificate = parameters.get("sslcert") or os.environ.get("PGSSLCERT")
    context = _load_system_authorities(ssl.get_default_verify_paths(), certificate)
    if certificate:  # read each time, because it may have been renewed
        key = parameters.get("sslkey") or os.environ.get("PGSSLKEY")
        context.load_cert_chain(certificate, key, parameters.get("sslpassword", ""))
    return context


@cache
def _load_system_authorities(_paths: ssl.DefaultVerifyPaths, _certificate: str | None) -> ssl.SSLContext:
    """One TLS context for each client certificate. Loading the authorities blocks for up to 30 ms."""
    context = ssl.create_default_context()
    context.set_alpn_protocols(["postgresql"])
    return context


def default_ca_path() -> str:
    """The default path of an authority in libpq and asyncpg. Without a home folder, no such file exists."""
    return os.path.expanduser("~/.postgresql/root.crt")  # noqa: PTH111 - that of `Path` raises there

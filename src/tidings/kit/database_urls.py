"""Connects to PostgreSQL with URLs for libpq, the format of most tools and providers.

https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-PARAMKEYWORDS lists the parameters. asyncpg
knows some of them. It treats all others as settings of the server, which then rejects the connection.
"""

import asyncio
import os
import random
import ssl
from collections.abc import AsyncIterator, Iterable
from contextlib import ExitStack, asynccontextmanager
from typing import Any, ClassVar, Final, cast
from urllib.parse import parse_qsl, urlencode, urlsplit, urlunsplit

import asyncpg

from tidings.kit.session_limits import CANCEL_SECONDS
from tidings.kit.session_plans import SessionPlans

CONNECT_SECONDS: Final = 60.0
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
IDLE_SECONDS: Final = 15.0
"""A pool closes a connection that was not used for this long."""
_REJECTED: Final = (
    asyncpg.UndefinedObjectError,  # unknown setting
    asyncpg.InvalidParameterValueError,
    asyncpg.CantChangeRuntimeParamError,
)
_NEXT_HOST: Final = (OSError, asyncpg.CannotConnectNowError, asyncpg.TargetServerAttributeNotMatched)
_BUILT_IN_TYPES: Final = range(10_000)
"""Every PostgreSQL server uses the same numbers for these types."""


class Connection(asyncpg.Connection):
    """A connection that can be abandoned, and looks up built-in types once per process.

    asyncpg looks up types such as `uuid[]` again on each connection, which takes the server 10 to 20 ms each.
    """

    __slots__ = ("plans",)
    _known_types: ClassVar[dict[frozenset[int], Any]] = {}

    def __init__(self, *arguments: Any, **named: Any) -> None:  # noqa: ANN401 - as asyncpg has it
        super().__init__(*arguments, **named)
        self.plans = SessionPlans()

    async def abandon(self) -> None:
        """Cancel the statement in the server, and close the connection, even if the server hangs.

        No response is read: PostgreSQL confirms a commit if its wait for a synchronous replica is cancelled.
        With `close`, a statement that loses its connection meanwhile would also seem to have succeeded.
        """
        try:
            if not self.is_closed():
                self._transport.pause_reading()  # type: ignore[attr-defined] # its stubs lack it
                sent = asyncio.get_running_loop().create_future()
                self._cancel_current_command(sent)  # type: ignore[attr-defined] # the same
                await asyncio.wait([sent], timeout=CANCEL_SECONDS)
        finally:
            self.terminate()

    async def _introspect_types(self, typeoids: Iterable[int], timeout: float | None) -> Any:  # noqa: ANN401, ASYNC109 - as asyncpg has it
        numbers = frozenset(typeoids)
        if (found := self._known_types.get(numbers)) is None:
            found = await super()._introspect_types(numbers, timeout)  # type: ignore[misc] # its stubs lack it
            if all(number in _BUILT_IN_TYPES for number in numbers):
                self._known_types[numbers] = found
        return found


def create_pool(url: str, **options: Any) -> "asyncpg.Pool[Any]":  # noqa: ANN401 - as asyncpg has it
    """A pool whose connections are opened by `connect`. `options` are those of `asyncpg.create_pool`."""
    defaults: dict[str, Any] = {
        "connection_class": Connection,
        "max_inactive_connection_lifetime": IDLE_SECONDS,
        "reset": _leave_as_it_is,
    }
    return asyncpg.create_pool(url, connect=cast("Any", connect), **(defaults | options))


async def _leave_as_it_is(_connection: asyncpg.Connection) -> None:
    """Skip the reset between two uses: it costs a round trip, and behind a pooler it reaches another session.

    So all settings and locks of a statement must end with its transaction, except those of `SessionPlans`.
    Open transactions are rolled back.
    """


async def close_pool(pool: "asyncpg.Pool[Any]", seconds: float = 5.0) -> None:
    """Close a pool, even if its server hangs or its connections stay in use."""
    try:
        async with asyncio.timeout(seconds):
            await pool.close()
    except (OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError):
        pool.terminate()


async def connect(
    url: str,
    *,
    timeout: float = CONNECT_SECONDS,  # noqa: ASYNC109 - as asyncpg has it
    writable: bool = False,
    **options: Any,  # noqa: ANN401 - the same
) -> asyncpg.Connection:
    """Connect to the first host of `url` that responds and matches `target_session_attrs`.

    Each host gets a part of `timeout`, because a machine that is switched off never responds. With
    `writable`, the default is a host that accepts writes. `options` are those of `asyncpg.connect`.

    Raises:
        ValueError: a parameter of the URL is not supported, or PostgreSQL rejects it.
    """
    options.setdefault("connection_class", Connection)
    address = urlsplit(url)
    parameters = _supported(dict(parse_qsl(address.query, strict_parsing=bool(address.query))))
    writable &= "target_session_attrs" not in parameters and "PGTARGETSESSIONATTRS" not in os.environ
    hosts = _hosts(address.netloc, parameters)
    if tls := _tls_of_system(parameters):
        options["ssl"] = tls
    for left in reversed(range(len(hosts))):
        way = urlunsplit(address._replace(netloc=hosts[-left - 1], query=urlencode(parameters)))
        try:
            connection = await asyncpg.connect(way, timeout=timeout / len(hosts), **options)
            return await _if_writable(connection, timeout / len(hosts)) if writable else connection
        except _NEXT_HOST:
            if not left:
                raise
        except _REJECTED as error:
            raise ValueError(f"PostgreSQL rejects a parameter of the URL: {error}") from error
    raise AssertionError


async def _if_writable(connection: asyncpg.Connection, seconds: float) -> asyncpg.Connection:
    """Ask the server. `read-write` would trust a pooler, which describes the first server that it has met."""
    with ExitStack() as on_error:
        on_error.callback(connection.terminate)  # within a transaction, so that a pooler discards its session
        question = "begin; select where current_setting('transaction_read_only')::boolean"
        if await connection.execute(question, timeout=seconds) == "SELECT 1":
            raise asyncpg.TargetServerAttributeNotMatched("The server is a standby, or read-only")
        await connection.execute("commit", timeout=seconds)
        on_error.pop_all()
    return connection


@asynccontextmanager
async def connected(url: str, **options: Any) -> AsyncIterator[asyncpg.Connection]:  # noqa: ANN401 - those of `connect`
    connection = await connect(url, **options)
    try:
        yield connection
    finally:
        await connection.close()


def is_verified(connection: asyncpg.Connection) -> bool:
    """Whether the connection uses TLS, with a certificate that was verified for the host's name."""
    context = connection._transport.get_extra_info("sslcontext")  # type: ignore[attr-defined] # noqa: SLF001 - asyncpg does not tell
    return context is not None and bool(context.check_hostname)


def _supported(parameters: dict[str, str]) -> dict[str, str]:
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


def _hosts(netloc: str, parameters: dict[str, str]) -> list[str]:
    """The login with each host, to be tried in order. If asyncpg has to compare hosts, they stay together."""
    login, at, names = netloc.rpartition("@")
    hosts = names.split(",")
    if parameters.pop("load_balance_hosts", None) == "random":
        random.shuffle(hosts)
    if "port" in parameters or parameters.get("target_session_attrs") == "prefer-standby":
        return [netloc]
    return [f"{login}{at}{host}" for host in hosts]


def _tls_of_system(parameters: dict[str, str]) -> ssl.SSLContext | None:
    """TLS with the system's authorities, if a certificate is to be verified and the URL names no authority.

    asyncpg does not support channel binding, which detects a server in between. So does verifying the
    certificate.
    """
    if parameters.pop("channel_binding", None) == "require":
        parameters["sslmode"] = "verify-full"
    authority = parameters.get("sslrootcert") or os.environ.get("PGSSLROOTCERT")
    mode = parameters.get("sslmode") or os.environ.get("PGSSLMODE")
    verified = mode in {"verify-ca", "verify-full"}
    if authority != _SYSTEM and (authority or not verified or os.access(_own_authority(), os.R_OK)):
        return None
    if lacking := {"sslcrl", "ssl_min_protocol_version", "ssl_max_protocol_version"} & parameters.keys():
        raise ValueError(f"Name an sslrootcert in the URL as well: {', '.join(sorted(lacking))} needs it")
    context = ssl.create_default_context()
    context.set_alpn_protocols(["postgresql"])
    if certificate := parameters.get("sslcert") or os.environ.get("PGSSLCERT"):
        key = parameters.get("sslkey") or os.environ.get("PGSSLKEY")
        context.load_cert_chain(certificate, key, parameters.get("sslpassword", ""))
    return context


def _own_authority() -> str:
    """The default path of an authority in libpq and asyncpg. Without a home folder, no such file exists."""
    return os.path.expanduser("~/.postgresql/root.crt")  # noqa: PTH111 - that of `Path` raises there

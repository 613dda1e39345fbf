"""The event loop of every service: uvloop, in which a name lookup that hangs only delays its own host.

uvloop runs two lookups at a time, and a time limit does not end them. Here, each name has its own thread.
The system still does the lookup, so `/etc/hosts` and search domains work as in any other program.
"""

import asyncio
import socket
import sys
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Future
from ssl import SSLError
from threading import Thread
from typing import Any

import uvloop

_DnsQuery = tuple[str, int | str | None, frozenset[tuple[str, int]]]
_Addresses = list[tuple[Any, ...]]


def run_in_loop(main: Coroutine[Any, Any, None]) -> None:
    """Run a coroutine in a new event loop."""
    # While a thread computes, the loop waits this long after each system call. The default is 5 ms.
    sys.setswitchinterval(0.0005)
    uvloop.run(main, loop_factory=_ThreadedDnsLoop)


class _ThreadedDnsLoop(uvloop.Loop):
    def __init__(self) -> None:
        super().__init__()
        self._lookups: dict[_DnsQuery, Future[_Addresses]] = {}

    async def getaddrinfo(self, host: str, port: int | str | None, **hints: int) -> _Addresses:  # type: ignore[override] # hints by name
        """Resolve a host in a thread. Equal queries share it, so a host that hangs needs only one."""
        query = host, port, frozenset(hints.items())
        if (lookup := self._lookups.get(query)) is None:
            lookup = Future()
            self._lookups[query] = lookup
            lookup.set_running_or_notify_cancel()  # one caller's time limit must not cancel it for the others
            try:
                Thread(target=self._resolve_host, args=[query], daemon=True).start()  # it delays no shutdown
            except RuntimeError as error:  # the system allows no more threads
                self._lookups.pop(query).set_exception(socket.gaierror(socket.EAI_AGAIN, str(error)))
        return await asyncio.wrap_future(lookup)

    async def create_connection[P: asyncio.BaseProtocol](  # type: ignore[override] # one signature for all overloads
        self,
        protocol_factory: Callable[[], P],
        host: str | None = None,
        port: int | None = None,
        **options: Any,  # noqa: ANN401 - uvloop checks them
    ) -> tuple[asyncio.Transport, P]:
        """Open a connection: resolve the host with this loop's `getaddrinfo`, and try each address in turn.

        The override is needed because uvloop's own method would bypass `getaddrinfo`.
        """
        connect: Callable[..., Awaitable[tuple[Any, P]]] = super().create_connection
        if not host or ":" in host or host.replace(".", "").isdigit():  # there is no name to look up
            return await connect(protocol_factory, host, port, **options)
        if options.get("ssl") and options.get("server_hostname") is None:
            options["server_hostname"] = host
        found = await self.getaddrinfo(host, port, family=options.get("family", 0), type=socket.SOCK_STREAM)
        *others, last = (address[:2] for *_, address in found)
        for address in others:
            try:
                return await connect(protocol_factory, *address, **options)
            except SSLError:
                raise  # the error of the next address would hide an invalid certificate
            except OSError:
                continue
        return await connect(protocol_factory, *last, **options)

    def _resolve_host(self, query: _DnsQuery) -> None:
        host, port, hints = query
        try:
            found = socket.getaddrinfo(host, port, **dict(hints))
        except Exception as error:  # noqa: BLE001 - it is raised for each caller
            self._lookups.pop(query).set_exception(error)
        else:
            self._lookups.pop(query).set_result(found)

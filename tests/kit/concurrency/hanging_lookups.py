"""A process that calls a working host while the lookups of others hang. It needs `lookups.c`."""

import asyncio
import socket
import threading

import pytest

from support.answering import answering, http
from tidings.kit.concurrency.event_loop import run_in_loop
from tidings.kit.security.outbound import ForbiddenAddress, open_outbound

HOSTS = 40
"""More than the threads of uvloop, and of asyncio."""


async def main() -> None:
    async with answering(http(200, "ok")) as server:
        port = int(server.url.rpartition(":")[2])
        async with open_outbound(allow=frozenset({f"works.test:{port}"}), connections=500) as outbound:

            async def get(host: str) -> bytes:
                return (
                    await outbound.request("GET", f"http://{host}:{port}/", limit_bytes=9, seconds=600)
                ).body

            names = [f"hangs{number}.test" for number in range(HOSTS)] * 3
            hanging = [asyncio.create_task(get(name)) for name in names]
            hanging += [asyncio.create_task(asyncio.open_connection(name, port)) for name in names]
            await asyncio.sleep(0)

            assert await get("works.test") == b"ok"
            _, writer = await asyncio.open_connection("works.test", port)  # as for SMTP, APNs and databases
            writer.close()
            async with open_outbound() as guarded:
                with pytest.raises(ForbiddenAddress):
                    await guarded.request("GET", f"http://works.test:{port}/", limit_bytes=9, seconds=600)
            with pytest.raises(socket.gaierror):
                await asyncio.open_connection("unknown.test", port)

            assert not any(task.done() for task in hanging)
            assert HOSTS < threading.active_count() < len(names)  # one for each name and kind of caller
            for task in hanging:
                task.cancel()
            await asyncio.wait(hanging)


if __name__ == "__main__":
    run_in_loop(main())

"""One client for a whole program: threads, event loops and forked processes."""

import asyncio
import sys
from concurrent.futures import ThreadPoolExecutor

from client.remote import Remote
from clients.conftest import KEY
from tidings_client import AsyncTidings, Tidings

CALLS = 100

SENDING = """
from tidings_client import tidings

tidings.send("ada@example.com", "welcome")
"""
FORKING = """
import os, sys
from tidings_client import tidings

tidings.send("before@example.com", "welcome")
children = []
while len(children) < 3 and (child := os.fork()):
    children.append(child)
who = "parent" if len(children) == 3 else f"child {len(children)}"
for number in range(20):
    tidings.send(f"{who}-{number}@example.com", "welcome")
if who == "parent":
    sys.exit(any(os.waitpid(pid, 0)[1] for pid in children))
os._exit(0)
"""


async def test_threads(remote: Remote) -> None:
    """Many threads share a client, and each call is one request."""
    with Tidings(remote.url, KEY) as tidings, ThreadPoolExecutor(20) as threads:
        loop = asyncio.get_running_loop()
        await asyncio.gather(
            *(
                loop.run_in_executor(threads, tidings.send, f"{n}@example.com", "welcome")
                for n in range(CALLS)
            )
        )
    assert {asked.body["to"] for asked in remote.asked} == {f"{n}@example.com" for n in range(CALLS)}
    assert len(remote.asked) == CALLS


async def test_event_loops(remote: Remote) -> None:
    """Event loops in several threads, in turn and at the same time, share a client."""
    tidings = AsyncTidings(remote.url, KEY)

    async def send(loop: int) -> None:
        async with tidings:
            await asyncio.gather(*(tidings.send(f"{loop}-{n}@example.com", "welcome") for n in range(5)))

    def run(loop: int) -> None:
        asyncio.run(send(loop))

    await asyncio.gather(*(asyncio.to_thread(run, loop) for loop in range(10)))
    assert len({asked.body["to"] for asked in remote.asked}) == len(remote.asked) == 50


async def test_unclosed_client_causes_no_warning(remote: Remote) -> None:
    """A client that is not closed causes no warning about its connections."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-X", "dev", "-c", SENDING),
        env={"TIDINGS_URL": remote.url, "TIDINGS_API_KEY": KEY},
        stderr=asyncio.subprocess.PIPE,
    )
    _, errors = await process.communicate()
    assert (process.returncode, errors.decode()) == (0, "")


async def test_forked_processes(remote: Remote) -> None:
    """A client that was used before a fork works in both processes, as under gunicorn and Celery."""
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-c", FORKING, env={"TIDINGS_URL": remote.url, "TIDINGS_API_KEY": KEY}
    )
    assert await process.wait() == 0
    asked = [asked.body["to"].partition("-")[0] for asked in remote.asked]
    assert sorted(asked.count(who) for who in set(asked)) == [1, 20, 20, 20, 20]

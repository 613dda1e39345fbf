"""All processes get SIGTERM together, while a slow mail server has emails and more wait for a connection."""

import asyncio

import pytest

from delivery.outside import misbehave, subjects_at
from deploy.emailing import prepared, send, until_sent
from simulator.running import running, settings_in
from support.commands import folder_for_homes
from support.polling import eventually

pytestmark = pytest.mark.long

ADDRESS = "ada@example.com"
EMAILS = 45
"""More than the connections to a mail server, and fewer than a worker handles at the same time."""
SEPARATE = ("users", "templates", "gateway", "email")


@pytest.mark.parametrize(
    ("processes", "gone", "rabbitmq"),
    [
        (("all",), None, False),
        (("all",), "postgres", False),
        (SEPARATE, "postgres", False),
        (SEPARATE, "valkey", False),
        pytest.param(SEPARATE, "rabbit", True, marks=pytest.mark.rabbitmq),
        pytest.param(SEPARATE, "valkey", True, marks=pytest.mark.rabbitmq),
    ],
)
async def test_clean_stop_sends_nothing_twice(*, processes, gone, rabbitmq):
    """Each email arrives once, if either Redis or the broker outlasts the workers."""
    with folder_for_homes() as folder:
        async with (
            running(settings_in(folder)) as simulator,
            prepared(folder / "only", simulator, rabbitmq=rabbitmq) as installation,
        ):
            for name in processes:
                await installation.spawn(name, TIDINGS_SHUTDOWN_SECONDS="20")
            await installation.until_ready(*SEPARATE)
            await misbehave(simulator, {"latency_s": 13, "stage": "data"})
            ids = [await send(installation, ADDRESS) for _ in range(EMAILS)]
            await eventually(lambda: has_bodies(simulator))

            stops = asyncio.gather(*map(installation.stop, processes))
            server = gone and getattr(installation, f"_{gone}")
            if server:
                await asyncio.to_thread(server.stop)
            assert set(await stops) == {0}

            await misbehave(simulator)
            if server:
                await asyncio.to_thread(server.start)
            await installation.start(*processes)
            await until_sent(installation, *ids)
            assert await subjects_at(simulator, ADDRESS) == (EMAILS, EMAILS)
            for one in ids:
                assert "sent again" not in (await installation.http.get(f"/v1/notifications/{one}")).text


async def has_bodies(simulator):
    return any(fault["fired"] for fault in (await simulator.http.get("/api/faults")).json()["faults"])

"""Schedules, and functions that let time pass for them."""

from collections.abc import AsyncIterator, Awaitable, Callable
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import count
from typing import Any

import asyncpg
import httpx
import pytest

from gateway.conftest import Gateway

NewSchedule = Callable[..., dict[str, Any]]
Add = Callable[..., Awaitable[dict[str, Any]]]
Overdue = Callable[..., Awaitable[None]]
Read = Callable[[str], Awaitable[dict[str, Any]]]

EVERY_MINUTE = f"FREQ=HOURLY;BYMINUTE={','.join(map(str, range(60)))}"


@pytest.fixture(scope="module", autouse=True)
async def nothing_goes_on(
    gateway: httpx.AsyncClient,  # noqa: ARG001 - it makes the tables
    admin: asyncpg.Connection,
) -> AsyncIterator[None]:
    """End the schedules of these tests, so that they do not disturb later ones."""
    yield
    await admin.execute("delete from schedules")


@pytest.fixture(scope="session")
def new_schedule(user_id: str) -> NewSchedule:
    """Creates the body of a schedule with a new name that began a day ago. None removes a field."""
    numbers = count()

    def make(*, notification: dict[str, Any] | None = None, **changed: object) -> dict[str, Any]:
        sent = {
            "channel": "email",
            "user_id": user_id,
            "template_id": "welcome",
            "variables": {"name": "Ada"},
        }
        body = {
            "name": f"Schedule {next(numbers)}",
            "time_zone": "UTC",
            "rrule": "FREQ=HOURLY",
            "start_at_local": wall(days=-1),
            "notification": sent | (notification or {}),
            **changed,
        }
        return {name: value for name, value in body.items() if value is not None}

    return make


@pytest.fixture(scope="module")
def add(gateway: httpx.AsyncClient, new_schedule: NewSchedule) -> Add:
    """Adds a schedule and returns it."""

    async def add_it(**changed: object) -> dict[str, Any]:
        response = await gateway.post("/v1/schedules", json=new_schedule(**changed))
        assert response.status_code == 201, response.text
        added: dict[str, Any] = response.json()
        return added

    return add_it


@pytest.fixture(scope="module")
def overdue(admin: asyncpg.Connection, gateway: Gateway) -> Overdue:
    """Makes a schedule overdue, as if no gateway had run for that long, and lets the gateway process it."""

    async def catch_up(schedule_id: str, **ago: float) -> None:
        await turn_back(admin, schedule_id, **ago)
        await gateway.run("schedules")

    return catch_up


@pytest.fixture(scope="module")
def read(gateway: httpx.AsyncClient) -> Read:
    """Reads a schedule."""
    return partial(read_schedule, gateway)


async def turn_back(admin: asyncpg.Connection, schedule_id: str, **ago: float) -> None:
    """Make a schedule due, as if no gateway had run for that long."""
    await admin.execute(
        """
        update schedules
        set next_local = next_local - $2::interval, next_at = next_at - $2::interval, due_at = now()
        where id = $1
        """,
        schedule_id,
        timedelta(**ago),
    )


async def read_schedule(gateway: httpx.AsyncClient, schedule_id: str) -> dict[str, Any]:
    """A schedule, as its owner sees it."""
    found: dict[str, Any] = (await gateway.get(f"/v1/schedules/{schedule_id}")).json()
    return found


async def has(read: Read, schedule_id: str, **expected: object) -> bool:
    """Whether a schedule has these values."""
    found = await read(schedule_id)
    return all(found[name] == value for name, value in expected.items())


async def made_by(gateway: httpx.AsyncClient, schedule_id: str) -> list[dict[str, Any]]:
    """The notifications of a schedule, newest first."""
    page = await gateway.get("/v1/notifications", params={"schedule_id": schedule_id})
    found: list[dict[str, Any]] = page.json()["notifications"]
    return found


def wall(**ahead: float) -> str:
    """The local time in UTC, that far ahead."""
    moment = datetime.now(UTC).replace(tzinfo=None, microsecond=0) + timedelta(**ahead)
    return moment.isoformat()

"""Notifications whose reports arrive before the gateway has marked them as queued."""

from datetime import timedelta
from typing import Any
from uuid import UUID

import asyncpg
import httpx
import pytest

from gateway.conftest import Workers, step
from support.polling import eventually
from tidings.contracts.codes import Status
from tidings.kit.ids import now

pytestmark = pytest.mark.background_jobs


async def test_late_mark_changes_nothing(
    gateway: httpx.AsyncClient, workers: Workers, admin: asyncpg.Connection
) -> None:
    """If a finished notification is marked as queued late, nothing else changes."""
    one = await workers.accept(
        send_at=(now() + timedelta(hours=1)).isoformat()
    )  # so that it is not marked yet
    await workers.report([step(one, Status.SENT)])
    settled: dict[str, Any] = {}

    async def is_settled() -> bool:
        settled.update(await read(gateway, one))
        return bool(settled["settled"])

    await eventually(is_settled)
    await admin.execute("update notifications set dispatch_at = now() where id = $1", one)
    await eventually(lambda: is_marked(admin, one))
    assert await read(gateway, one) == settled


async def read(gateway: httpx.AsyncClient, notification_id: UUID) -> dict[str, Any]:
    return dict((await gateway.get(f"/v1/notifications/{notification_id}")).json())


async def is_marked(admin: asyncpg.Connection, notification_id: UUID) -> bool:
    query = "select dispatch_at is null from notifications where id = $1"
    return bool(await admin.fetchval(query, notification_id))

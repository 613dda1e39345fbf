"""Retention of the gateway's audit log, which has its own setting."""

from typing import Any

import httpx

from gateway.conftest import OpenGateway
from support.audit import add_old_entries
from support.polling import eventually


async def test_old_audit_entries_are_deleted(opened: OpenGateway, database_url: str) -> None:
    """Entries older than `audit_retention_days` are deleted, whatever `retention_days` is. This is logged."""
    await add_old_entries(database_url, "gateway", days=40, count=3)
    await add_old_entries(database_url, "gateway", days=20, count=2)
    async with opened(background=True, audit_retention_days=30, retention_days=0) as gateway:

        async def is_logged() -> bool:
            return bool(await _entries(gateway, action="audit_entries.dropped"))

        await eventually(is_logged)
        [entry] = await _entries(gateway, action="audit_entries.dropped")
        assert (entry["actor"], entry["detail"]["entries"]) == ("tidings", 3)
        assert len(await _entries(gateway, actor="old")) == 2


async def test_audit_log_is_kept_by_default(opened: OpenGateway, database_url: str) -> None:
    """Without the setting, entries stay, even if old notifications are deleted."""
    await add_old_entries(database_url, "gateway", days=10_000)
    async with opened(retention_days=1) as gateway:
        await gateway.run("retention", "audit_retention")
        assert len(await _entries(gateway, actor="old")) == 1


async def _entries(gateway: httpx.AsyncClient, **params: str) -> list[dict[str, Any]]:
    answer = await gateway.get("/v1/audit-log", params=params)
    assert answer.status_code == 200, answer.text
    return list(answer.json()["entries"])

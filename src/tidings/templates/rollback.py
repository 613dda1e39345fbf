"""Counts the templates that the previous release cannot handle."""

from tidings.kit.postgres.urls import connected

_EXPIRING = """
select count(*) from templates join versions on template_id = id and version = newest
where archived_at is null and expires_after is not null
"""


async def find_obstacles(url: str) -> list[str]:
    """List what a rollback changes. Each line names one kind of data, its count and what to do."""
    async with connected(url, writable=False, server_settings={"search_path": "templates"}) as connection:
        count = await connection.fetchval(_EXPIRING)
    advice = "Their notifications do not expire, and new versions lose the field. Send `expires_at` instead"
    return [f"templates with `expires_after`: {count:,}. {advice}."] if count else []

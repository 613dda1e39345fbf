"""Decides whether notifications are published in bundles."""

from tidings.kit.database import Database


async def are_bundled(chosen: bool | None, database: Database) -> bool:  # noqa: FBT001 - the setting itself
    """The setting, or by default whether no earlier release, which cannot read bundles, used the database."""
    if chosen is not None:
        return chosen
    return bool(await database.fetchval("select by_default from bundling"))

"""Removes the external ids of erased users from the filters of audiences."""

from uuid import UUID, uuid4

from tidings.kit.postgres.database import Connection

_EXTERNAL_ID = "select external_id from users where id = $1"
_FILTERS_WITH_ID = """
    select id, filter from audiences where strpos(filter::text, to_json($1::text)::text) > 0
    order by id for update
"""
_CHANGE_FILTER = "update audiences set filter = $2 where id = $1"


async def remove_from_filters(connection: Connection, user_id: UUID) -> None:
    """Replace the user's external id in the filters of audiences with an unused one, so they stay valid."""
    external_id = await connection.fetchval(_EXTERNAL_ID, user_id)
    if external_id is None:
        return
    unused = f"erased-{uuid4().hex}"
    for row in await connection.fetch(_FILTERS_WITH_ID, external_id):
        await connection.execute(
            _CHANGE_FILTER, row["id"], _replace_external_id(row["filter"], external_id, unused)
        )


def _replace_external_id(part: object, old: str, new: str, *, is_value: bool = False) -> object:
    match part:
        case dict():
            compares = part.get("field") == "external_id"
            return {
                name: _replace_external_id(one, old, new, is_value=compares and name != "field")
                for name, one in part.items()
            }
        case list():
            return [_replace_external_id(one, old, new, is_value=is_value) for one in part]
    return new if is_value and part == old else part

"""Parts of SQL statements that lead from the id of a merged user to the remaining user, and back."""

from typing import Final

MERGED_IDS: Final = "array(select merged.id from users merged where merged.merged_into = users.id order by 1)"
"""The ids of all users who were merged into the user in a row of `users`."""

NAMED_ROW: Final = (
    "select coalesce((select id from users where id = $2), (select id from users where external_id = $1))"
)
"""The id of the row with the id `$2` or the external id `$1`. Unlike other look-ups, it follows no merge."""


def remaining_id(user_id: str) -> str:
    """The id that an id leads to: its own unless the user was merged, and null if it is unknown."""
    return f"(select coalesce(origin.merged_into, origin.id) from users origin where origin.id = {user_id})"  # noqa: S608 - callers pass constants


def remaining_ids(user_ids: str) -> str:
    """The same for an array of ids."""
    return f"array(select coalesce(merged_into, id) from users where id = any({user_ids}::uuid[]))"  # noqa: S608 - the same

"""Notices lines that opt out a subscriber, as an export from before the subscription does."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from uuid import UUID

from tidings.contracts.channels import CHANNELS
from tidings.contracts.decoding import convert
from tidings.contracts.users import ImportFault, Preferences
from tidings.contracts.users.imports import Adjustment
from tidings.kit.postgres.database import Connection
from tidings.users.imports.batches import note
from tidings.users.imports.reading.rows import Row
from tidings.users.opt_outs.lookup import OPT_OUTS_OF_USER, with_opt_outs
from tidings.users.opt_outs.rules import Choice

_SUBSCRIBERS = f"""
    select id, preferences, {OPT_OUTS_OF_USER} as refused,
        array(select id from categories where not required order by id) as optional
    from users
    where id = any($1) and erased_at is null
        and jsonb_path_exists(preferences, '$.categories.*.* ? (@ == true)')
"""  # noqa: S608 - a constant of ours
_ENDS = (
    "This line opts out a user who has subscribed to {}. If the file is older than the subscription, leave "
    "the line out. If you have imported it already, subscribe the user again"
)


async def warn_of_ended_subscriptions(
    connection: Connection, rows: Sequence[Row], ids: Mapping[int, UUID], keys: Sequence[bytes]
) -> list[ImportFault]:
    """The warnings for these rows. `ids` has the user of each line, and `keys` are those of `OptOuts`."""
    refusing = [row for row in rows if row.consent.refused and row.line in ids]
    if not refusing:
        return []
    found = await connection.fetch(_SUBSCRIBERS, [ids[row.line] for row in refusing], keys)
    subscribers = {one["id"]: one for one in found}
    notes = []
    for row in refusing:
        if user := subscribers.get(ids[row.line]):
            held = with_opt_outs(convert(user["preferences"], Preferences), user["refused"], ())
            if ended := sorted(set(_name_ended(held, row.consent.refused, user["optional"]))):
                message = _ENDS.format(" and ".join(ended))
                notes.append(note(Adjustment.ENDED_SUBSCRIPTIONS, row.line, message, _path_of(row)))
    return notes


def _name_ended(held: Preferences, refused: Collection[Choice], optional: Collection[str]) -> Iterator[str]:
    """The categories that are turned on, and that the opt-outs stop. Their defaults do not count."""
    for choice in refused:
        for category in optional:
            is_on = getattr(held.categories.get(category), choice.channel, None)
            if is_on and getattr(held, choice.channel) and choice.category in {None, category}:
                yield f"{category} by {CHANNELS[choice.channel].notification}"


def _path_of(row: Row) -> str:
    """The field that names the user."""
    kinds = row.person.addresses if row.person and row.person.external_id is None else ()
    return next((f"$.{kind.name}" for kind in kinds), "$.external_id")

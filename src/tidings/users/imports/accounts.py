"""Warns about lines without an external id that miss or change a user who has one."""

from collections.abc import Mapping, Sequence
from uuid import UUID

from tidings.contracts.users import ImportFault, NewUser
from tidings.contracts.users.imports import Adjustment
from tidings.kit.database import Connection
from tidings.kit.session_plans import BY_KEY
from tidings.users.imports.batches import note
from tidings.users.imports.formats import Row

# `offset` keeps the other condition out of the look-up, so that only the index of former addresses fits.
_FORMER_OWNERS = """
    select given.line, array_agg(distinct external_id) as names
    from unnest($1::int[], $2::text[], $3::text[]) as given (line, email, phone), lateral (
        select * from users where former_addresses && array[lower(given.email), given.phone] offset 0
    ) as users
    where external_id is not null and (lower(users.email) = lower(given.email)) is not true
        and (given.email is not null or users.phone is distinct from given.phone)
    group by given.line order by given.line
"""
_REPLACED = """
    select given.line, external_id, array_remove(array[
        case when users.name <> merged_name(given.name, given.attributes, users.name, users.attributes)
            then 'name' end,
        case when users.locale <> given.locale then 'locale' end,
        case when users.time_zone <> given.time_zone then 'time zone' end
    ], null) as details
    from unnest($1::int[], $2::uuid[], $3::text[], $4::text[], $5::text[], $6::jsonb[])
        as given (line, id, name, locale, time_zone, attributes) join users using (id)
    where external_id is not null order by given.line
"""


async def missed_opt_outs(connection: Connection, rows: Sequence[Row]) -> list[ImportFault]:
    """Warnings for opt-outs at a former address. They do not follow the user: addresses change hands."""
    given = [
        (row.line, row.person.email, row.person.phone)
        for row in rows
        if row.person and row.person.external_id is None and row.consent.refused
    ]
    if not given:
        return []
    await connection.execute("set local enable_bitmapscan = on")  # the only way to read a GIN index
    found = await connection.fetch(_FORMER_OWNERS, *zip(*given, strict=True))
    await connection.execute(BY_KEY)
    message = (
        "This opt-out does not reach the user {}, who had this address earlier. If it is the same person, "
        "import the opt-out with that external_id and without the address"
    )
    named = ((row["line"], " or ".join(map(repr, row["names"][:3]))) for row in found)
    return [
        note(Adjustment.MISSED_OPT_OUTS, line, message.format(who), "$.external_id") for line, who in named
    ]


async def replaced_details(
    connection: Connection, people: Mapping[int, NewUser], ids: Mapping[int, UUID]
) -> list[ImportFault]:
    """Warnings for replaced names, locales and time zones. `people` and their stored `ids` are by line."""
    given = [
        (line, ids[line], one.name, one.locale, one.time_zone, one.attributes)
        for line, one in people.items()
        if line in ids and one.external_id is None and (one.name or one.locale or one.time_zone)
    ]
    found = await connection.fetch(_REPLACED, *zip(*given, strict=True)) if given else []
    message = "This line replaces the {} of the user {!r}. To keep stored details, ignore their columns"
    return [
        note(
            Adjustment.CHANGED_DETAILS, line, message.format(" and the ".join(details), name), "$.external_id"
        )
        for line, name, details in found
        if details
    ]

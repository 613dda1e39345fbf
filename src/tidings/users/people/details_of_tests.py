"""Removes the details that test sends have stored, before a live key first uses a user.

Staging often names an id before production does. A live message must not reach the tester's phone.
"""

from collections.abc import Collection, Sequence
from uuid import UUID

from tidings.contracts.users import NewUser
from tidings.kit.postgres.database import Connection
from tidings.users.origins import Origin
from tidings.users.people.identities import LOCK, lock_names
from tidings.users.people.store import Forget

# A guest only counts if the request names one of its addresses. It would otherwise be left without any.
# Each `offset 0` makes PostgreSQL read users by their key, whatever its statistics say.
_FIND = f"""
select found.id
from unnest($1::uuid[], $2::text[], $3::text[], $4::text[]) as given (id, external_id, email, phone),
lateral (
    (select id, origin, external_id is not null as counts from users where id = given.id offset 0)
    union all (select id, origin, true from users where external_id = given.external_id offset 0)
    union all (select id, origin, external_id is null from users
        where lower(email) = given.email and erased_at is null offset 0)
    union all (select id, origin, external_id is null from users
        where phone = given.phone and erased_at is null offset 0)
) as found
where found.counts and found.origin = '{Origin.TEST_SEND}'
"""  # noqa: S608 - a constant of ours
_CLEAR = f"""
update users set name = null, locale = null, time_zone = null, attributes = '{{}}', updated_at = now(),
    email = case when external_id is null and lower(email) = any($2::text[]) then email end,
    phone = case when external_id is null and phone = any($3::text[]) then phone end,
    origin = case when external_id is null then origin else '{Origin.SEND}' end
where id = any($1::uuid[])
"""  # noqa: S608 - the same
# Triggers have noted the clearing as a change, which would outrank a live request that has waited.
_REMOVE_TRACES = """
with devices as (delete from push_tokens where user_id = any($1::uuid[])),
    rooms as (delete from destinations where user_id = any($1)),
    addresses as (delete from left_addresses where user_id = any($1))
update users set former_addresses = null,
    set_at = (select jsonb_object_agg(key, 'epoch'::timestamptz) from jsonb_object_keys(set_at) as key)
where id = any($1)
"""


async def clear_test_details(
    connection: Connection, people: Sequence[NewUser], user_ids: Collection[UUID], forget: Forget
) -> None:
    """Empty the users among `people` and `user_ids` whom only test sends have named.

    Guests keep the addresses in `people`. Preferences and opt-outs stay. Lock the addresses before any user.
    """
    names = [one.external_id for one in people if one.external_id is not None]
    emails = [one.email.lower() for one in people if one.email]
    phones = [one.phone for one in people if one.phone]
    if found := await connection.fetch(_FIND, list(user_ids), names, emails, phones):
        await lock_names(connection, [*emails, *phones])
        locked = await connection.fetch(LOCK, [row["id"] for row in found])
        ids = [row["id"] for row in locked if row["origin"] == Origin.TEST_SEND]
        await connection.execute(_CLEAR, ids, emails, phones)
        await connection.execute(_REMOVE_TRACES, ids)
        await forget(connection, ids)

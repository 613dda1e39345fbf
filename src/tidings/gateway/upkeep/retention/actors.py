"""SQL that removes an erased user as the actor of other people's notifications."""

from collections.abc import Sequence
from uuid import UUID

from tidings.gateway.notifications.states import SETTLED, UNTOUCHED
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.kit.postgres.database import Connection


async def caused_by(connection: Connection, user_id: UUID, *, limit: int) -> list[UUID]:
    """Find up to `limit` notifications that an erased user caused, plus the digests that include them.

    The caller removes the user's id from them. Notifications that a worker may be processing are left for
    later, because the worker's copy could bring the id back in a dead letter.
    """
    rows = await connection.fetch(_CAUSED, str(user_id), SETTLED, limit)
    return await _with_digests(connection, [row["id"] for row in rows]) if rows else []


async def forget_actor(connection: Connection, user_id: UUID, ids: Sequence[UUID]) -> None:
    """Remove an erased user's id from the notifications that they caused, for example with a comment.

    The id is also removed from their dead letters and callbacks. Stored subject lines are deleted, because
    they often contain the user's name. The caller must have locked the notifications `ids`.
    """
    if not ids:
        return
    span = span_of(await _with_digests(connection, ids))  # a digest may have closed before the lock
    field = f'"actor_id": ?"{user_id}"'
    await connection.execute(_NOTIFICATIONS, field, *span, str(user_id))
    await connection.execute(_SUBJECTS, *span)
    await connection.execute(_LETTERS, field, span.ids)
    await connection.execute(_CALLBACKS, field, span.ids)


async def _with_digests(connection: Connection, ids: Sequence[UUID]) -> list[UUID]:
    """The ids of notifications, together with those of their digests and the digests' replays."""
    return list({*ids, *(row["id"] for row in await connection.fetch(_DIGESTS, *span_of(ids)))})


_CAUSED = f"""
select id from notifications n
where actor_id = $1 and (status = any($2::text[]) or {UNTOUCHED})
    and coalesce((select status = any($2::text[]) from notifications where id = n.digest_id), true)
limit $3
"""  # noqa: S608 - a constant of ours
# With the notifications that send them again, and those that they have sent again: events move to a replay.
_DIGESTS = """
with recursive digests (id) as (
    select digest_id from notifications
    where id = any($1::uuid[]) and id between $2 and $3 and digest_id is not null
    union
    select unnest(
        array(select id from notifications where replay_of = digests.id)
        || array(select replay_of from notifications where id = digests.id and replay_of is not null)
    ) from digests
)
select id from digests
"""
_WITHOUT = """regexp_replace({}, $1, '"actor_id":null', 'g')"""
_BODY = f"""decode({_WITHOUT.format("encode(body, 'escape')")}, 'escape')"""
_NOTIFICATIONS = f"""
update notifications set message = {_WITHOUT.format("message::text")}::jsonb, actor_id = nullif(actor_id, $5)
where id = any($2::uuid[]) and id between $3 and $4
"""  # noqa: S608 - constants of ours
# A subject is the only rendered text that the gateway keeps, and it often has the actor's name.
_SUBJECTS = """
update events
set trace = (
    select jsonb_agg(case when d ->> 0 = 'subject' then d - 2 else d end) from jsonb_array_elements(trace) d
)
where notification_id = any($1::uuid[]) and notification_id between $2 and $3 and trace @> '[["subject"]]'
"""
_LETTERS = f"""
update dead_letters set body = {_BODY}, edits = {_WITHOUT.format("edits::text")}::jsonb
where notification_id = any($2::uuid[])
"""  # noqa: S608 - the same
_CALLBACKS = f"""
update callback_deliveries set body = {_BODY}
where id = any(array(
    select id from callback_deliveries where notification_id = any($2::uuid[]) order by id for update
))
"""  # noqa: S608 - the same

"""SQL that copies what protects recipients from the old database into a restored one.

It only adds protection, so it can be repeated, also after the services have started. Each function returns
how many rows it has changed.
"""

from collections.abc import Sequence

from tidings.kit.audit.store import ACTOR
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.reader import DatabaseReader, UnreadableDatabase


async def read_installation_mark(reader: DatabaseReader) -> set[str]:
    """A value that only the databases of one installation share, because it is random and never changes."""
    rows = await reader.fetch("select encode(sha256(salt), 'hex') from users.address_salt")
    return {mark for (mark,) in rows}


async def copy_opt_outs(old: DatabaseReader, database: Database) -> int:
    """Copy opt-outs. Users who were merged after the backup get those of their remaining users."""
    count = await old.copy("table users.opt_outs", database, _ADD_OPT_OUTS)
    if await old.has_table("users.merges"):  # Release 1.0 has neither merges nor narrowed opt-outs.
        await old.copy("select * from users.opt_outs where narrowed_from is not null", database, _NARROW)
        count += await old.copy(_OPT_OUTS_OF_MERGED, database, _ADD_OPT_OUTS)
    return count


async def copy_mutes(old: DatabaseReader, database: Database) -> int:
    """Copy muted topics. If a newer user's mail program asked for one, the address is opted out instead."""
    count = await old.copy("table users.mutes", database, _ADD_MUTES)
    return count + await old.copy("table users.mutes", database, _KEEP_UNSUBSCRIPTIONS)


async def copy_suppressed_emails(old: DatabaseReader, database: Database) -> int:
    """Copy suppressed email addresses and devices. Of two entries for the same reason, the stricter stays."""
    try:
        count = await _copy_emails(old, database, _IS_REPORTED)
    except UnreadableDatabase:  # without the audit log, a complaint that has no cause stops every email
        count = await _copy_emails(old, database, _HAS_CAUSE)
    statement = _suppress_sql("suppressions", "token_sha256, reason")
    return count + await old.copy("select * from users.suppressions where email is null", database, statement)


async def copy_suppressed_phones(old: DatabaseReader, database: Database) -> int:
    """Copy suppressed phone numbers."""
    statement = _suppress_sql("suppressed_phones", "phone, reason")
    return await old.copy("table users.suppressed_phones", database, statement)


async def copy_suppressed_destinations(old: DatabaseReader, database: Database) -> int:
    """Copy suppressed chat destinations."""
    statement = _suppress_sql("suppressed_destinations", "key, reason")
    return await old.copy("table users.suppressed_destinations", database, statement)


async def remove_destinations(old: DatabaseReader, database: Database) -> int:
    """Remove the chat destinations that were removed after the backup."""
    query = "select id, reason from users.removed_destinations where reason is distinct from 'merged'"
    return await old.copy(query, database, _REMOVE_DESTINATIONS)


async def remove_devices(old: DatabaseReader, database: Database) -> int:
    """Remove the devices that were removed after the backup, for example when their users signed out."""
    return await old.copy(
        "select id, reason, removed_at from users.removed_push_tokens", database, _REMOVE_DEVICES
    )


async def request_erasures(old: DatabaseReader, database: Database) -> int:
    """Store later erasures as waiting ones. They block sends immediately, and the service completes them."""
    count = await old.copy(_ERASED, database, _REQUEST_ERASURES)
    if await old.has_table("users.pending_erasures"):  # Release 1.0 has neither of these tables.
        count += await old.copy("table users.pending_erasures", database, _REQUEST_ERASURES)
        await old.copy("table users.erased_addresses", database, _ADD_ERASED_ADDRESSES)
    return count


async def _copy_emails(old: DatabaseReader, database: Database, is_reported: str) -> int:
    """Copy the entries of email addresses. The query `is_reported` says which complaints were reported."""
    emails = _EMAILS.format(is_reported=is_reported)
    count = await old.copy(f"{emails} where allows is null", database, _ADD_EMAILS)
    return count + await old.copy(f"{emails} where allows is not null", database, _ADD_EMAILS_WITH_CAUSES)


def _rows_of(table: str) -> str:
    return f"jsonb_populate_recordset(null::{table}, $1)"


def _suppress_sql(table: str, key: str, columns: Sequence[str] = ("source", "created_at")) -> str:
    """SQL that adds suppressions. A stricter one passes on its expiry and these `columns`."""

    def strictness(row: str) -> str:
        terms = [f"coalesce({row}.expires_at, 'infinity')"]
        if table == "suppressions":
            terms += [f"{row}.allows is distinct from 'required'", f"{row}.allows is null"]
        return f"({', '.join(terms)})"

    return f"""
    insert into {table} as kept select * from {_rows_of(table)}
    on conflict ({key}) do update
    set expires_at = excluded.expires_at, {", ".join(f"{name} = excluded.{name}" for name in columns)}
    where {strictness("excluded")} > {strictness("kept")}
    """


# Assigning `source` fires the trigger that clears an entry's cause, so that it stops every email.
_ADD_EMAILS = _suppress_sql("suppressions", "lower(email), reason")
_ADD_EMAILS_WITH_CAUSES = _suppress_sql("suppressions", "lower(email), reason", ("allows", "category"))
# The old database may lack the migration `reported_complaints`, which explains these conditions, and in
# release 1.0 the columns of a cause. Without the conditions, its complaints would replace the migrated ones.
_EMAILS = """
select * from (
    select id, email, reason, source, created_at, expires_at, cause.category, cause.tried_by,
        case when not is_reported then cause.next_try_at end as next_try_at,
        case when is_reported then 'required' else cause.allows end as allows
    from users.suppressions as entry,
        jsonb_to_record(to_jsonb(entry))
            as cause (allows text, category text, tried_by uuid, next_try_at timestamptz),
        lateral ({is_reported}) as origin
    where email is not null
) as entries
"""
_HAS_CAUSE = """
select reason = 'complaint' and (cause.allows is not null or cause.category is not null) as is_reported
"""
_IS_REPORTED = """
select reason = 'complaint' and (cause.allows is not null or cause.category is not null or (
    (count(*) > 0 or source like '% (notification %)')
    and count(*) filter (where actor <> 'email') = 0
    and not exists (
        select from users.audit_log as imported
        where imported.action = 'suppressions.imported' and (
            imported.xmin = entry.xmin
            or imported.at between created_at and created_at + interval '10 seconds'
            and count(*) filter (where added.action = 'suppression.added') = 0
        )
    )
)) as is_reported
from users.audit_log as added
where subject = entry.id::text and action in ('suppression.added', 'suppression.extended')
"""
# The subject of a user's own opt-out is the id. Those of erased and merged users must not come back.
_ADD_OPT_OUTS = f"""
insert into opt_outs select * from {_rows_of("opt_outs")} as copied
where not exists (
    select from opt_outs
    where (subject, channel, category) = (copied.subject, copied.channel, copied.category)
) and not exists (
    select from users
    where id = case when length(subject) = 16 then encode(subject, 'hex')::uuid end and erased_at is not null
)
on conflict do nothing
"""
_NARROW = f"""
update opt_outs set narrowed_from = least(opt_outs.narrowed_from, copied.narrowed_from)
from {_rows_of("opt_outs")} as copied
where (opt_outs.subject, opt_outs.channel, opt_outs.category)
    = (copied.subject, copied.channel, copied.category)
"""
_OPT_OUTS_OF_MERGED = """
select uuid_send(id) as subject, channel, category, said_at, said_by, narrowed_from
from users.users join users.opt_outs on subject = uuid_send(merged_into)
"""
_IS_PRESENT = "exists (select from users where id = copied.user_id and erased_at is null)"
_ADD_MUTES = f"""
insert into mutes select * from {_rows_of("mutes")} as copied where {_IS_PRESENT} on conflict do nothing
"""
# A mute needs its user, so this does the same as an erasure.
_KEEP_UNSUBSCRIPTIONS = f"""
insert into opt_outs (subject, channel, category)
select distinct unsubscribed_address, channel, category from {_rows_of("mutes")} as copied
where unsubscribed_address is not null and not exists (select from users where id = copied.user_id)
on conflict do nothing
"""
_REMOVE_DESTINATIONS = f"""
with gone as (
    delete from destinations using {_rows_of("removed_destinations")} as copied
    where destinations.id = copied.id returning destinations.*, copied.reason
)
insert into removed_destinations (id, user_id, provider, name, shown, reason)
select id, user_id, provider, name, shown, reason from gone on conflict do nothing
"""
_REMOVE_DEVICES = f"""
with gone as (
    delete from push_tokens using {_rows_of("removed_push_tokens")} as copied
    where push_tokens.id = copied.id and push_tokens.registered_at <= copied.removed_at
    returning push_tokens.*, copied.reason
)
insert into removed_push_tokens (id, user_id, provider, token, platform, reason, created_at, registered_at)
select id, user_id, provider, token, platform, reason, created_at, registered_at from gone
on conflict do nothing
"""
_ERASED = f"""
select distinct user_id, '{{}}'::uuid[] as notification_ids, erased_at as erase_by, '{ACTOR}' as actor
from users.erasures
"""
# An erasure that was waiting in the backup, and has been completed since, no longer lets anything through.
_REQUEST_ERASURES = f"""
insert into pending_erasures as kept (erasure_id, user_id, notification_ids, erase_by, actor)
select gen_random_uuid(), user_id, notification_ids, erase_by, actor
from {_rows_of("pending_erasures")} as copied where {_IS_PRESENT}
on conflict (user_id) do update set notification_ids = excluded.notification_ids, erase_by = excluded.erase_by
where excluded.notification_ids = '{{}}' and kept.notification_ids <> '{{}}'
"""
_ADD_ERASED_ADDRESSES = f"""
insert into erased_addresses select * from {_rows_of("erased_addresses")} on conflict do nothing
"""

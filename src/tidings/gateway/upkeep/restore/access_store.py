"""SQL that copies changes of API keys, sessions and callback endpoints from the old database.

It keeps what was changed after the restore, so it can be repeated. Each function returns how many rows it
has changed.
"""

from tidings.kit.postgres.database import Database
from tidings.kit.postgres.reader import DatabaseReader


async def read_key_ids(reader: DatabaseReader) -> set[str]:
    """The ids of all API keys. Keys are never deleted, so the databases of one installation share some."""
    return {key_id for (key_id,) in await reader.fetch("select id::text from gateway.api_keys")}


async def revoke_keys(old: DatabaseReader, database: Database) -> int:
    """Revoke the keys that were revoked after the backup."""
    return await old.copy("select * from gateway.api_keys where revoked_at is not null", database, _REVOKE)


async def add_keys(old: DatabaseReader, database: Database) -> int:
    """Add the keys that were created after the backup. They may have replaced the only key of an admin."""
    return await old.copy("table gateway.api_keys", database, _ADD)


async def rotate_keys(old: DatabaseReader, database: Database) -> int:
    """Give rotated keys their new secrets. Earlier secrets end when they did in the old database."""
    await old.copy("table gateway.replaced_secrets", database, _END_SECRETS)
    return await old.copy("table gateway.api_keys", database, _ROTATE)


async def change_keys(old: DatabaseReader, database: Database) -> int:
    """Copy the names, permissions and expiries that were changed after the backup."""
    return await old.copy(_CHANGED, database, _CHANGE)


async def end_sessions(old: DatabaseReader, database: Database) -> int:
    """End the sessions of the console that were ended after the backup."""
    query = "select subject as id from gateway.audit_log where action = 'session.ended'"
    return await old.copy(query, database, _END_SESSIONS)


async def disable_endpoints(old: DatabaseReader, database: Database) -> int:
    """Disable the callback endpoints that were disabled or deleted after the backup."""
    return await old.copy(_UNWANTED_ENDPOINTS, database, _DISABLE)


_COPIED = "jsonb_populate_recordset(null::api_keys, $1) as copied"
_REVOKE = f"""
update api_keys set revoked_at = copied.revoked_at from {_COPIED}
where api_keys.id = copied.id and api_keys.revoked_at is null
"""
_ADD = f"insert into api_keys select * from {_COPIED} on conflict do nothing"
_END_SECRETS = """
insert into replaced_secrets as kept
select * from jsonb_populate_recordset(null::replaced_secrets, $1) where key_id in (select id from api_keys)
on conflict (digest) do update set valid_until = least(kept.valid_until, excluded.valid_until)
"""
# A secret that a key got after the restore is not among the replaced ones, so it stays.
_ROTATE = f"""
update api_keys set digest = copied.digest, prefix = copied.prefix from {_COPIED}
where api_keys.id = copied.id and api_keys.digest in (select digest from replaced_secrets)
    and copied.digest not in (select digest from replaced_secrets)
"""
_CHANGED = """
select id, name, scopes, role, senders, expires_at, changed_at from gateway.api_keys join (
    select subject, max(at) as changed_at from gateway.audit_log where action = 'api_key.changed' group by 1
) as changes on subject = id::text
"""
_CHANGE = """
update api_keys k
set (name, scopes, role, senders, expires_at) = (c.name, c.scopes, c.role, c.senders, c.expires_at)
from jsonb_to_recordset($1) as c (
    id uuid, name text, scopes text[], role text, senders text[], expires_at timestamptz,
    changed_at timestamptz
)
where k.id = c.id
    and (k.name, k.scopes, k.role, k.senders, k.expires_at)
        is distinct from (c.name, c.scopes, c.role, c.senders, c.expires_at)
    and not exists (
        select from audit_log where action = 'api_key.changed' and subject = k.id::text and at >= c.changed_at
    )
"""
_END_SESSIONS = "delete from sessions where id in (select id from jsonb_to_recordset($1) as ended (id uuid))"
_UNWANTED_ENDPOINTS = """
select id, status_because as because, updated_at as at from gateway.callback_endpoints
where status = 'disabled'
union all
select subject::uuid, 'It was deleted after the backup', at from gateway.audit_log
where action = 'callback_endpoint.deleted'
"""
_DISABLE = """
update callback_endpoints e set status = 'disabled', status_because = because, updated_at = now()
from jsonb_to_recordset($1) as unwanted (id uuid, because text, at timestamptz)
where e.id = unwanted.id and status <> 'disabled' and updated_at <= unwanted.at
"""

"""SQL for callback endpoints that their owners manage."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from uuid import UUID

import asyncpg
import msgspec
from msgspec.structs import asdict

from tidings.contracts.callbacks import (
    CallbackEndpoint,
    CallbackEndpointPatch,
    EndpointStatus,
    EventType,
    NamedCallbackEndpoint,
    NewCallbackEndpoint,
    PutCallbackEndpoint,
)
from tidings.contracts.decoding import convert
from tidings.kit.audit.store import record as record_audit
from tidings.kit.http.resources import Resource
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.standard_webhooks import new_secret

ENDPOINT = Resource("callback endpoint", code="unknown_callback_endpoint")
MAX_ENDPOINTS = 50
BY_ITS_OWNER = "It was disabled by its owner"


@dataclass(frozen=True, slots=True)
class Subscription:
    """The events that an endpoint subscribes to. No channels means all channels."""

    endpoint_id: UUID
    owner: str
    events: frozenset[str]
    channels: frozenset[str]

    def wants(self, event: EventType, channel: str) -> bool:
        """Whether the endpoint subscribes to an event of a notification on this channel."""
        chosen = EventType.EVERY in self.events or event in self.events
        return chosen and (not self.channels or channel in self.channels)


class EndpointStore(SqlStore):
    """SQL for callback endpoints. If `owner` is None, methods include the endpoints of all owners."""

    async def add(
        self,
        owner: str,
        new: NewCallbackEndpoint | NamedCallbackEndpoint,
        secret: str,
        *,
        actor: str,
        name: str | None = None,
    ) -> CallbackEndpoint | None:
        """Store a new endpoint; None if the owner has reached the limit, or has one with this `name`."""
        status = EndpointStatus.DISABLED if new.enabled is False else EndpointStatus.ACTIVE
        because = BY_ITS_OWNER if new.enabled is False else None
        fields = (owner, new.url, new.events, new.channels, new.description, status, because, secret)
        async with self._database.transaction() as connection:
            # If several requests add the same name, the first one does, and the others wait here for it.
            row = await connection.fetchrow(_INSERT, new_id(), *fields, now(), MAX_ENDPOINTS, name)
            if row is None:
                return None
            detail = {"url": new.url} if name is None else {"name": name, "url": new.url}
            await record_audit(connection, actor, "callback_endpoint.created", str(row["id"]), detail)
        return _endpoint_from_row(row)

    async def put(
        self, owner: str, name: str, wanted: NamedCallbackEndpoint, *, old_until: datetime
    ) -> tuple[PutCallbackEndpoint, bool] | None:
        """Create or update an endpoint; returns whether it is new. None if the owner has reached the limit.

        If nothing differs, nothing is written. A replaced secret continues to sign until `old_until`.
        """
        secret = wanted.secret or new_secret()
        if added := await self.add(owner, wanted, secret, actor=owner, name=name):
            return await self._read_put_response(owner, added.id, None if wanted.secret else secret), True
        known = await self._database.fetchval(_FIND_BY_NAME, owner, name)
        if known is None:
            return None
        present = await self._read_put_response(owner, known)
        if patch := _build_patch(present, wanted):
            await self.change(known, owner, patch, actor=owner)
        if wanted.secret:
            await self.rotate(known, owner, wanted.secret, old_until=old_until, actor=owner)
        return await self._read_put_response(owner, known), False

    async def _read_put_response(
        self, owner: str, endpoint_id: UUID, secret: str | None = None
    ) -> PutCallbackEndpoint:
        """Read an endpoint as the response to a PUT, with the `secret` if one was generated."""
        found = ENDPOINT.found(await self.find(endpoint_id, owner), endpoint_id)
        return PutCallbackEndpoint(**msgspec.structs.asdict(found), secret=secret)

    async def api_key_exists(self, owner: str) -> bool:
        """Whether an API key has this id."""
        return bool(await self._database.fetchval(_API_KEY_EXISTS, UUID(owner)))

    async def page(self, owner: str | None, *, before: UUID | None, limit: int) -> list[CallbackEndpoint]:
        """Endpoints, newest first, from the one that follows `before`."""
        rows = await self._database.fetch(_PAGE, owner, before, limit)
        return [_endpoint_from_row(row) for row in rows]

    async def with_problems(self) -> list[CallbackEndpoint]:
        """The endpoints of all owners that are failing, or that Tidings has stopped."""
        endpoints = map(_endpoint_from_row, await self._database.fetch(_SUSPECTS))
        return [one for one in endpoints if one.health.since]

    async def find(self, endpoint_id: UUID, owner: str | None) -> CallbackEndpoint | None:
        """Read a callback endpoint by its id."""
        row = await self._database.fetchrow(_READ, endpoint_id, owner)
        return None if row is None else _endpoint_from_row(row)

    async def read_url_and_secrets(self, endpoint_id: UUID) -> tuple[str, tuple[str, ...]] | None:
        """The endpoint's URL, and the secrets to sign with, newest first."""
        row = await self._database.fetchrow(_KEYS, endpoint_id)
        return None if row is None else (row["url"], secrets_of(row))

    async def change(
        self,
        endpoint_id: UUID,
        owner: str | None,
        patch: CallbackEndpointPatch,
        *,
        actor: str,
        action: str = "callback_endpoint.changed",
    ) -> CallbackEndpoint | None:
        """Change the fields of an endpoint that the patch contains. None if there is no such endpoint."""
        given = {name: value for name, value in asdict(patch).items() if value is not msgspec.UNSET}
        async with self._database.transaction() as connection:
            row = await connection.fetchrow(_READ + " for update", endpoint_id, owner)
            if row is None:
                return None
            (changed,) = await connection.fetch(_UPDATE, endpoint_id, *_patched_columns(row, given), now())
            await record_audit(connection, actor, action, str(endpoint_id), given)
        return _endpoint_from_row(changed)

    async def rotate(
        self, endpoint_id: UUID, owner: str | None, secret: str, *, old_until: datetime, actor: str
    ) -> CallbackEndpoint | None:
        """Replace an endpoint's signing secret. The previous secret also signs until `old_until`.

        Returns None if there is no such endpoint, or if it already has this secret.
        """
        async with self._database.transaction() as connection:
            row = await connection.fetchrow(_ROTATE, endpoint_id, owner, secret, old_until, now())
            if row is None:
                return None
            await record_audit(connection, actor, "callback_endpoint.secret_rotated", str(endpoint_id))
        return _endpoint_from_row(row)

    async def remove(self, endpoint_id: UUID, owner: str | None, *, actor: str) -> bool:
        """Delete an endpoint and drop its pending events. Returns False if there was no such endpoint."""
        async with self._database.transaction() as connection:
            row = await connection.fetchrow(_DELETE, endpoint_id, owner)
            if row is not None:
                await record_audit(
                    connection, actor, "callback_endpoint.deleted", str(endpoint_id), {"url": row["url"]}
                )
        return row is not None

    async def subscriptions(self) -> list[Subscription]:
        """The subscriptions of all endpoints."""
        rows = await self._database.fetch(_SUBSCRIPTIONS)
        return [
            Subscription(row["id"], row["owner"], frozenset(row["events"]), frozenset(row["channels"]))
            for row in rows
        ]


def secrets_of(row: asyncpg.Record) -> tuple[str, ...]:
    """Read the signing secrets from a callback endpoint's row: the current one, then unexpired old ones."""
    until = row["old_secret_until"]
    holds = until is not None and until > now()
    return (row["secret"], row["old_secret"], *row["older_secrets"]) if holds else (row["secret"],)


def _build_patch(present: PutCallbackEndpoint, wanted: NamedCallbackEndpoint) -> CallbackEndpointPatch | None:
    """Build the patch that turns the `present` callback endpoint into the `wanted` one; None if they agree.

    `enabled` is only compared if the request sets it.
    """
    given: dict[str, object] = {
        name: getattr(wanted, name)
        for name in ("url", "events", "channels", "description")
        if getattr(wanted, name) != getattr(present, name)
    }
    if isinstance(wanted.enabled, bool) and wanted.enabled != (present.status is EndpointStatus.ACTIVE):
        given["enabled"] = wanted.enabled
    return msgspec.structs.replace(CallbackEndpointPatch(), **given) if given else None


def _patched_columns(row: asyncpg.Record, given: Mapping[str, object]) -> list[object]:
    """The columns that a patch may change, in the order of `_UPDATE`."""
    fields = [given.get(name, row[name]) for name in ("url", "events", "channels", "description")]
    status = row["status"]
    because = row["status_because"]
    if given.get("enabled") is False:
        status = EndpointStatus.DISABLED
        because = BY_ITS_OWNER
    elif given.get("enabled"):
        status = EndpointStatus.ACTIVE
        because = None
    # After a new URL, or when its owner enables it, an endpoint is not paused for its earlier failures.
    fresh = given.get("enabled") is True or given.get("url", row["url"]) != row["url"]
    return [*fields, status, because, fresh]


def _endpoint_from_row(row: asyncpg.Record) -> CallbackEndpoint:
    return convert(dict(row), CallbackEndpoint)


NEWEST = 20
"""Number of events in which to look for the last response, besides the last failure and the last success."""
# With `between`, only the index on states has the order, so a long run of failed events is not read.
_SHOWN = f"""
id, owner, name, url, events, channels, description, status, status_because, failures, failing_since,
case when old_secret_until > now() then old_secret_until end as old_secret_until, created_at, updated_at,
(select attempt from (
    select log->-1 as attempt from (
        select log from callback_deliveries d
        where d.endpoint_id = callback_endpoints.id order by d.id desc limit {NEWEST}
    ) newest
    union all (
        select log->-1 from callback_deliveries d
        where d.endpoint_id = callback_endpoints.id and d.status between 'delivered' and 'delivered'
        order by d.status desc, d.id desc limit 1
    )
    union all select last_failure
) attempts order by (attempt->>'at')::timestamptz desc nulls last limit 1) as last_attempt
"""
_INSERT = f"""
insert into callback_endpoints
    (id, owner, url, events, channels, description, status, status_because, secret,
     created_at, updated_at, name)
select $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $10, $12
where (select count(*) from callback_endpoints where owner = $2) < $11
on conflict (owner, name) do nothing
returning {_SHOWN}
"""
_PAGE = f"""
select {_SHOWN} from callback_endpoints
where ($1::text is null or owner = $1) and ($2::uuid is null or id < $2) order by id desc limit $3
"""
_SUSPECTS = f"select {_SHOWN} from callback_endpoints where failing_since is not null or status <> 'active'"
_API_KEY_EXISTS = "select exists (select from api_keys where id = $1)"
_MINE = "where id = $1 and ($2::text is null or owner = $2)"
_READ = f"select {_SHOWN} from callback_endpoints {_MINE}"
_KEYS = (
    "select url, secret, old_secret, older_secrets, old_secret_until from callback_endpoints where id = $1"
)
_UPDATE = f"""
update callback_endpoints
set url = $2, events = $3, channels = $4, description = $5, status = $6, status_because = $7,
    failures = case when $8 then 0 else failures end,
    rest_until = case when $8 then null else rest_until end,
    updated_at = $9
where id = $1 returning {_SHOWN}
"""
_ROTATE = f"""
update callback_endpoints
set secret = $3, old_secret = secret, old_secret_until = $4, updated_at = $5,
    older_secrets = case when old_secret_until > now() then (old_secret || older_secrets)[:3] else '{{}}' end
{_MINE} and secret <> $3 returning {_SHOWN}
"""
_DELETE = f"delete from callback_endpoints {_MINE} returning url"
_SUBSCRIPTIONS = "select id, owner, events, channels from callback_endpoints"
_FIND_BY_NAME = "select id from callback_endpoints where owner = $1 and name = $2"

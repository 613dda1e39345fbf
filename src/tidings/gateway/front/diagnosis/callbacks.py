"""Warns about callback endpoints that fail, or that belong to another API key than the one that sends."""

from collections.abc import Iterable
from typing import Final

from tidings.contracts.callbacks import ENDPOINT_SUBJECT, EndpointState
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.wrong_key_store import USE_SENDING_KEY, WrongKeyFinder
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.formats.datetimes import format_time
from tidings.kit.postgres.database import Database

_SUBJECT: Final = Subject(Area.SERVICES, "callbacks of relayed rows")
_DETAIL: Final = "An outbox relay sends with the API key “{}”, which has no endpoint, so it gets no callbacks"
_REMEDY: Final = "If you expect them, set TIDINGS_OUTBOX_API_KEY to the key that has added the endpoint"
_REPAIRS: Final = {
    EndpointState.FAILING: "Repair its receiver, and send its events again. If it is not in use, disable it",
    EndpointState.STOPPED: "Repair its receiver, resume it, and send its events again. Or delete it",
}


def endpoint_health_check(database: Database) -> DiagnosticCheck:
    """Build the check that warns about endpoints that are failing, or that Tidings has stopped."""

    async def examine() -> Iterable[Finding]:
        return [
            Subject(Area.SERVICES, ENDPOINT_SUBJECT + one.host).warning(
                f"No event has been delivered since {format_time(since)}. {one.health.cause}",
                _REPAIRS[one.health.state],
            )
            for one in await EndpointStore(database).with_problems()
            if (since := one.health.since)
        ]

    return DiagnosticCheck(Subject(Area.DATABASE, "callback deliveries"), examine)


def outbox_callbacks_check(database: Database) -> DiagnosticCheck:
    """Build the check that warns if an outbox relay gets no callbacks because it may use the wrong API key.

    The relay sends notifications from an application's outbox table, and callbacks only go to endpoints of
    the sending key. The check warns if that key has no endpoint while another key has one. The endpoint may
    be another application's, so the warning ends a day after it and the relay's key were both created.
    """

    async def examine() -> Iterable[Finding]:
        return [
            _SUBJECT.warning(_DETAIL.format(name), _REMEDY)
            for (name,) in await database.fetch(_KEYS_WITHOUT_ENDPOINT)
        ]

    return DiagnosticCheck(Subject(Area.DATABASE, "callbacks"), examine)


def endpoint_keys_check(database: Database) -> DiagnosticCheck:
    """Build the check that warns, for a day, about a new endpoint whose API key cannot send."""
    subject = Subject(Area.SERVICES, "API keys of new endpoints")

    async def examine() -> Iterable[Finding]:
        found = await WrongKeyFinder(database).find()
        return [subject.warning(one, USE_SENDING_KEY) for one in found]

    return DiagnosticCheck(Subject(Area.DATABASE, "endpoints"), examine)


_KEYS_WITHOUT_ENDPOINT = """
select name from api_keys relay
where revoked_at is null and id::text not in (select owner from callback_endpoints) and exists (
    select from callback_endpoints endpoint join api_keys other on other.id::text = endpoint.owner
    where endpoint.status = 'active' and other.revoked_at is null and other.sandbox = relay.sandbox
        and greatest(endpoint.created_at, relay.created_at) > now() - interval '1 day'
) and id::text in (
    select owner from (select owner, request_id from notifications order by id desc limit 1000) newest
    where request_id ~ '^outbox-[0-9a-f-]{36}$'
) order by id
"""

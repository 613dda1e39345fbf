"""Builds digests from their events."""

from collections.abc import Sequence
from typing import Final, NamedTuple
from uuid import UUID

import asyncpg
import msgspec
import structlog
from msgspec.structs import replace

from tidings.contracts.codes import Priority
from tidings.contracts.digests import BRAND, MAX_LISTED, DigestedEvent, DigestVariables
from tidings.contracts.messages import DeliveryMessage, EventFacts, decode_message
from tidings.contracts.topics import has_name, prefixes_of
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.notifications.store import add_notifications
from tidings.gateway.sending.digests.holding import category_of
from tidings.gateway.sending.digests.store import FIXED_ADDRESS, HeldNotification
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.database import Connection

LISTED_BYTES: Final = 256 * 1024
"""The size of the variables of all listed events, as JSON. The newest event is listed whatever its size."""


log = structlog.get_logger(__name__)


class DigestOrigin(NamedTuple):
    """The properties that new notifications inherit when they replace a digest that was already built.

    `replay_of` is that digest's id, if it was itself a replay. With `keeps_addresses=False`, they go to the
    user's stored address, not to an address from the original requests.
    """

    replay_of: UUID | None = None
    keeps_addresses: bool = True


_NEW: Final = DigestOrigin()


async def add_digests(
    connection: Connection, digests: Sequence[tuple[str, list[HeldNotification]]], origin: DigestOrigin = _NEW
) -> Sequence[NewRow | None]:
    """Build and store digests. One that cannot be built is None, so that it does not stop the others."""
    if not digests:
        return []
    wanted = [(template_id, [one.id for one in events]) for template_id, events in digests]
    try:
        async with connection.transaction():
            rows = await build_digests(connection, wanted, origin)
            await add_notifications(connection, rows)
    except (ValueError, RecursionError, asyncpg.DataError, asyncpg.ProgramLimitExceededError) as error:
        if len(digests) > 1:
            return [row for one in digests for row in await add_digests(connection, [one], origin)]
        log.warning("digest_not_built", notification_id=str(wanted[0][1][0]), error=type(error).__name__)
        return [None]
    return rows


async def add_single_notifications(
    connection: Connection, events: Sequence[HeldNotification], origin: DigestOrigin
) -> dict[HeldNotification, NewRow]:
    """Create a separate notification for each of `events`, to send instead of combining them in a digest.

    `events` are the notifications that were collected for the digest. They already count as finished, so
    copies are sent. Returns the new rows by original.
    """
    by_id = {one.id: one for one in events}
    rows = {}
    for found in await connection.fetch(_SINGLES, *span_of(by_id)):
        event = by_id[found["id"]]
        copy_id = new_id()
        try:
            original = decode_message(found["rest"])
        except (ValueError, RecursionError) as error:  # this event must not stop all others
            log.warning("digest_not_built", notification_id=str(event.id), error=type(error).__name__)
            continue
        message = replace(
            original,
            notification_id=copy_id,
            request_id=f"digest-{copy_id}",
            variables=msgspec.Raw(found["variables"]),  # they may be the reason why no digest can be built
            key_order=found["key_order"] or msgspec.UNSET,
            accepted_at=now(),
            due_at=None,
            address=None if original.follows_account else original.address,
            of_events=EventFacts(some_have_fallbacks=event.fallback_id is not None),
        )
        rows[event] = _build_row(message, found, origin)
    await add_notifications(connection, list(rows.values()))
    return rows


async def build_digests(
    connection: Connection, wanted: Sequence[tuple[str, Sequence[UUID]]], origin: DigestOrigin = _NEW
) -> list[NewRow]:
    """Build a digest for each pair of a template's id and the ids of its locked events."""
    indexes = {one: index for index, (_, ids) in enumerate(wanted) for one in ids}
    span = span_of(indexes)
    rows = await connection.fetch(_SUMMARIES, *span, [indexes[one] for one in span.ids], MAX_LISTED)
    newest = span_of(one for row in rows for one in row["newest"])
    listed: list[list[asyncpg.Record]] = [[] for _ in wanted]
    for event in await connection.fetch(_LISTED, *newest, [indexes[one] for one in newest.ids], LISTED_BYTES):
        listed[event["place"]].append(event)
    return [
        _build_row(_build_digest_message(template_id, summary, events), events[-1], origin)
        for (template_id, _), summary, events in zip(wanted, rows, listed, strict=True)
    ]


def _build_row(message: DeliveryMessage, event: asyncpg.Record, origin: DigestOrigin) -> NewRow:
    if not origin.keeps_addresses:
        message = replace(message, address=None)
    body = msgspec.json.encode(message)
    owner = event["owner"]
    headers = event["headers"]
    return NewRow(message=message, body=body, owner=owner, headers=headers, replay_of=origin.replay_of)


def _build_digest_message(
    template_id: str, summary: asyncpg.Record, listed: Sequence[asyncpg.Record]
) -> DeliveryMessage:
    """Build a digest's message. `summary` covers all its notifications, and `listed` those that it shows.

    The locale and the email options come from the newest one. The From name is kept only if all agree, and
    the sender variable only if the listed ones agree. The topic is the common prefix of all topics.
    """
    messages = [decode_message(event["message"]) for event in listed]
    newest = messages[-1]
    last = listed[-1]
    digest_id = new_id()
    closed_at = now()
    sender = newest.variables.get(BRAND, msgspec.UNSET)
    has_one_sender = all(one.variables.get(BRAND, msgspec.UNSET) == sender for one in messages)
    variables = DigestVariables(
        category=category_of(last["digest_key"]),
        count=summary["count"],
        actor_count=summary["actor_count"],
        events=[_to_digested_event(message) for message in messages],
        sender=sender if has_one_sender else msgspec.UNSET,
    )
    email = newest.email
    if email and not summary["has_one_name"]:
        email = replace(email, from_name=None, from_name_for=None)
    return DeliveryMessage(
        notification_id=digest_id,
        request_id=f"digest-{digest_id}",
        channel=newest.channel,
        user_id=newest.user_id,
        address=summary["address"],
        guest_name=summary["guest_name"] or msgspec.UNSET,
        template_id=template_id,
        variables=msgspec.to_builtins(variables),
        locale=newest.locale,
        priority=Priority.BULK if summary["is_bulk"] else Priority.NORMAL,
        accepted_at=closed_at,
        expires_from=closed_at,
        email=email,
        sandbox=newest.sandbox,
        topic=_common_topic(summary["first_topic"], summary["last_topic"]),
        template_channels=newest.template_channels,
        is_digest=True,
        of_events=EventFacts(
            some_have_fallbacks=summary["some_have_fallbacks"],
            some_name_no_address=summary["some_name_no_address"],
        ),
    )


def _common_topic(first: str, last: str) -> str | None:
    """Choose a digest's topic: the topic that its notifications share, or their longest common prefix.

    `first` and `last` are their lowest and highest topics in sort order, each with `/` at its end. None if
    they have nothing in common.
    """
    if first == last:
        return first.removesuffix("/") or None
    return next((one for one in reversed(prefixes_of(first)) if last.startswith(one) and has_name(one)), None)


def _to_digested_event(message: DeliveryMessage) -> DigestedEvent:
    return DigestedEvent(
        id=message.notification_id,
        template_id=message.template_id,
        variables=message.variables,
        topic=message.topic,
        actor_id=message.actor_id,
        at=message.accepted_at,
    )


# Each row is read by its id. With old statistics, a join could compare all ids with all rows.
_EVENTS = """
unnest($1::uuid[], $4::int[]) as wanted (event_id, place)
cross join lateral (select * from notifications where id = event_id and id between $2 and $3 offset 0) as n
"""
_SUMMARIES = f"""
select place, count(*), count(distinct actor_id) as actor_count,
    (array_agg(id order by accepted_at desc, id desc))[:$5] as newest,
    min(coalesce(topic || '/', '')) as first_topic, max(coalesce(topic || '/', '')) as last_topic,
    bool_or(fallback_id is not null) as some_have_fallbacks,
    bool_or({FIXED_ADDRESS} is null) as some_name_no_address,
    count(distinct coalesce(message #>> '{{email,from_name}}', '')) = 1 as has_one_name,
    max({FIXED_ADDRESS}) as address, max(message ->> 'guest_name') as guest_name,
    bool_and(message ->> 'priority' = 'bulk') as is_bulk
from {_EVENTS} group by place order by place
"""  # noqa: S608 - a text of ours
_LISTED = f"""
select place, owner, headers, digest_key, message::text from (
    select *, row_number() over newer as number,
        sum(octet_length(message ->> 'variables')) over newer as bytes
    from {_EVENTS} window newer as (partition by place order by accepted_at desc, id desc)
) as newest
where bytes <= $5 or number = 1 order by number desc
"""  # noqa: S608 - the same
_SINGLES = """
select id, owner, headers, (message - 'variables')::text as rest, (message -> 'variables')::text as variables,
    message ->> 'key_order' as key_order
from notifications where id = any($1::uuid[]) and id between $2 and $3 order by id
"""

"""Builds digests from their events."""

from collections.abc import Sequence
from typing import Final
from uuid import UUID

import asyncpg
import msgspec
from msgspec.structs import replace

from tidings.contracts.codes import Priority
from tidings.contracts.digests import BRAND, MOST_LISTED, DigestedEvent, DigestVariables
from tidings.contracts.messages import DeliveryMessage
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.sending.digests.holding import category_of
from tidings.kit.database import Connection
from tidings.kit.ids import new_id, now

LISTED_BYTES: Final = 256 * 1024
"""The size of the variables of all listed events, as JSON. The newest event is listed whatever its size."""

_message = msgspec.json.Decoder(DeliveryMessage).decode


async def digests_of(connection: Connection, wanted: Sequence[tuple[str, Sequence[UUID]]]) -> list[NewRow]:
    """A new digest for each pair of a template's id and the ids of locked events for one digest."""
    places = {one: place for place, (_, ids) in enumerate(wanted) for one in ids}
    span = span_of(places)
    rows = await connection.fetch(_SUMMARIES, *span, [places[one] for one in span.ids], MOST_LISTED)
    newest = span_of(one for row in rows for one in row["newest"])
    listed: list[list[asyncpg.Record]] = [[] for _ in wanted]
    for event in await connection.fetch(_LISTED, *newest, [places[one] for one in newest.ids], LISTED_BYTES):
        listed[event["place"]].append(event)
    return [_digest(wanted[row["place"]][0], row, listed[row["place"]]) for row in rows]


def _digest(template_id: str, summary: asyncpg.Record, listed: Sequence[asyncpg.Record]) -> NewRow:
    """The digest has what its events have in common. Otherwise it is like the newest."""
    messages = [_message(event["message"]) for event in listed]
    newest, last, digest_id = messages[-1], listed[-1], new_id()
    variables = DigestVariables(
        category=category_of(last["digest_key"]),
        count=summary["count"],
        actor_count=summary["actor_count"],
        events=[_event(message) for message in messages],
        sender=newest.variables.get(BRAND, msgspec.UNSET),
    )
    email = newest.email
    if email and not summary["has_one_name"]:
        email = replace(email, from_name=None, from_name_for=None)
    message = DeliveryMessage(
        notification_id=digest_id,
        request_id=f"digest-{digest_id}",
        channel=newest.channel,
        user_id=newest.user_id,
        address=summary["address"],
        template_id=template_id,
        variables=msgspec.to_builtins(variables),
        locale=newest.locale,
        priority=Priority.BULK if summary["is_bulk"] else Priority.NORMAL,
        accepted_at=now(),
        email=email,
        sandbox=newest.sandbox,
        topic=newest.topic if summary["has_one_topic"] else None,
        template_channels=newest.template_channels,
        is_digest=True,
    )
    body = msgspec.json.encode(message)
    return NewRow(message=message, body=body, owner=last["owner"], headers=last["headers"])


def _event(message: DeliveryMessage) -> DigestedEvent:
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
    count(distinct coalesce(topic, '')) = 1 as has_one_topic,
    count(distinct coalesce(message #>> '{{email,from_name}}', '')) = 1 as has_one_name,
    max(message ->> 'address') as address,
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

"""Looks up whose texts a caller may read, and keeps texts out of the reports of providers."""

from collections.abc import Collection, Sequence
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.messages import DeliveryMessage, StatusEvent
from tidings.contracts.texts import may_read_text, without_quoted_text
from tidings.contracts.users.consent import SECURITY
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.notifications.storage.short_rows import WHOLE_MESSAGE
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.security.auth import Principal

SUBJECT_IS_TEXT: Final = f"""
(channel = 'sms' or result_labels is null or split_part(result_labels, ' ', 2) = '{SECURITY.id}')
"""
"""SQL for `is_subject_text` of the subject that a worker has reported, with the category in its labels.

The subject of a text message is always its text.
"""


async def find_readable(database: Database, reader: Principal, ids: Collection[UUID]) -> set[UUID]:
    """Those of these notifications whose texts `reader` may read."""
    if not ids or may_read_text(reader, sent_by=None):
        return set(ids)
    rows = await database.fetch(_ORIGINS, *span_of(ids))
    return {
        row["id"] for row in rows if may_read_text(reader, row["owner"], of_broadcast=row["of_broadcast"])
    }


async def hide_text_in_receipts(connection: Connection, events: Sequence[StatusEvent]) -> list[StatusEvent]:
    """The events, with dots where a provider's later report of a problem quotes the text.

    Workers do the same with immediate responses, but no longer have the message when a receipt arrives.
    """
    ids = {one.notification_id for one in events if _reports_problem(one)}
    rows = await connection.fetch(_MESSAGES, *span_of(ids)) if ids else []
    messages = {row["id"]: msgspec.convert(row["message"], DeliveryMessage) for row in rows}
    return [
        msgspec.structs.replace(one, detail=without_quoted_text(one.detail or "", message))
        if _reports_problem(one) and (message := messages.get(one.notification_id))
        else one
        for one in events
    ]


def _reports_problem(event: StatusEvent) -> bool:
    return bool(not event.attempt and event.provider and event.reason and event.detail)


_ORIGINS = """
select id, owner, broadcast_of(id) is not null as of_broadcast
from notifications n where id = any($1::uuid[]) and id between $2 and $3
"""
_MESSAGES = f"""
select id, {WHOLE_MESSAGE.format(row="n")} as message
from notifications n where id = any($1::uuid[]) and id between $2 and $3
"""  # noqa: S608 - a constant of ours

"""Gives held notifications their new time after their user or their category has changed."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from tidings.client.internal.users import UsersClient
from tidings.contracts.codes import Channel
from tidings.contracts.digests import Frequency
from tidings.contracts.users import Category, Contact
from tidings.gateway.sending.digests import store
from tidings.gateway.sending.digests.holding import category_of, key_prefix
from tidings.gateway.sending.digests.store import HeldNotification
from tidings.gateway.sending.digests.timing import due_time, period_of, quiet_hours_end
from tidings.kit.ids import now
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Database

PAGE: Final = 1_000
PROPAGATION_TIME: Final = timedelta(seconds=10)
"""How long other gateways may still hold notifications by the earlier settings of a category."""


class DigestRescheduler:
    """Reschedules waiting digests after the settings of their user or category have changed.

    If this fails, a digest comes at its earlier time. Repeating it changes nothing.
    """

    def __init__(self, database: Database, users: UsersClient) -> None:
        self._database = database
        self._users = users

    async def reschedule_for_users(self, user_ids: Sequence[UUID]) -> None:
        """Reschedule the digests of users who have another time zone or frequency."""
        async with self._database.connection(timeout=BACKGROUND_TIMEOUT) as connection:
            keys = await store.keys_of(connection, [str(one) for one in user_ids])
        for key in keys:
            await self._reschedule_held_notifications(key)

    async def reschedule_for_categories(self) -> None:
        """Reschedule the digests of categories that have another period, or none."""
        await self._users.contacts([])  # each response has the categories
        periods = {name: str(period_of(one, None)) for name, one in self._users.categories.items()}
        noted = {
            row["category"]: row for row in await self._database.fetch(_NOTED, timeout=BACKGROUND_TIMEOUT)
        }
        for name in periods.keys() | noted.keys():
            period = periods.get(name, "")
            row = noted.get(name)
            begun = now()
            if (
                row is None
                or row["period"] != period
                or row["followed_at"] < row["noted_at"] + PROPAGATION_TIME
            ):
                await self._reschedule_held_notifications(key_prefix(name))
                await self._database.execute(_NOTE, name, period, begun, timeout=BACKGROUND_TIMEOUT)

    async def _reschedule_held_notifications(self, prefix: bytes) -> None:
        last = None
        while True:
            async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
                rows = await store.page_of(connection, prefix, last, PAGE)
            if not rows:
                return
            user_ids = list({row["user_id"] for row in rows})
            last = rows[-1]
            contacts = dict(zip(user_ids, await self._users.contacts(user_ids), strict=True))
            category = await self._users.category(category_of(prefix))
            async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
                events = await store.lock(connection, rows)
                moment = now()
                times = {
                    one: _recompute_due_time(one, category, contacts[one.user_id], moment) for one in events
                }
                changed = {one: at for one, at in times.items() if at != one.send_at}
                if changed:
                    await store.reschedule(connection, changed)
            if len(rows) < PAGE:
                return


def find_premature_events(
    events: Sequence[HeldNotification], category: Category | None, contact: Contact | None
) -> dict[HeldNotification, datetime]:
    """Find notifications that are due for a digest earlier than their user chose, each with the right time.

    They got the category's default time, which applies while the user service is down.
    """
    default = period_of(category, None)
    chosen = period_of(category, contact)
    moment = now()
    return {
        one: at
        for one in events
        if one.send_at <= moment
        and not one.has_fixed_time
        and one.send_at == due_time(default, None, one.accepted_at, one.earliest)
        and (at := due_time(chosen, contact, one.accepted_at, one.earliest)) > moment
    }


def _recompute_due_time(
    event: HeldNotification, category: Category | None, contact: Contact | None, moment: datetime
) -> datetime:
    if event.send_at <= moment or event.has_fixed_time:
        return event.send_at
    period = period_of(category, contact)
    is_overdue = due_time(period, contact, event.accepted_at, event.earliest) <= moment
    if is_overdue and event.send_at == quiet_hours_end(category, contact, Channel(event.channel), moment):
        return event.send_at
    # A window begins with the event. An hour or a morning that has passed does not count.
    start = moment if isinstance(period, Frequency) else event.accepted_at
    return max(moment, due_time(period, contact, start, max(start, event.earliest or start)))


_NOTED = "select * from digest_periods"
_NOTE = """
insert into digest_periods as p values ($1, $2, $3, $3)
on conflict (category) do update
set period = $2, noted_at = case when p.period = $2 then p.noted_at else $3 end, followed_at = $3
"""

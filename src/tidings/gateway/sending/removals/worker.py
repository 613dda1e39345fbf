"""Cancels the notifications that wait for users who were removed from a topic.

A fan-out may read the followers before a removal, and be committed after it. Each side therefore commits
first and then looks for the other, so at least one of them finds it. If that gateway dies, a job checks
again.
"""

from collections.abc import Sequence
from contextlib import suppress
from datetime import timedelta
from typing import Final
from uuid import UUID

from tidings.contracts.cancels import MAX_CANCELS, CancelItem
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.topics import covers
from tidings.gateway.access.merges.users import MergedUsers
from tidings.gateway.sending.cancel.canceller import Canceller
from tidings.gateway.sending.cancel.store import CancelTerms
from tidings.gateway.sending.digests.following import DigestReconciler
from tidings.gateway.sending.removals.store import REASON, FollowerRemoval, RemovalStore
from tidings.kit.errors import Unavailable
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import new_id, now
from tidings.kit.security.auth import Principal

WATCHED: Final = timedelta(minutes=1)
"""Longer than a fan-out can take from reading the followers to its commit."""


class RemovalCanceller:
    """Cancels the waiting notifications of users who were removed from a topic.

    Every step can be repeated, by several gateways at once.
    """

    def __init__(
        self, store: RemovalStore, canceller: Canceller, digests: DigestReconciler, merged_users: MergedUsers
    ) -> None:
        self._merged_users = merged_users
        self._store = store
        self._canceller = canceller
        self._digests = digests

    async def apply(self, user_ids: Sequence[UUID], topic: str, caller: Principal) -> int:
        """Cancel the notifications about a topic or prefix that wait for these users; returns how many.

        Raises:
            Unavailable: PostgreSQL or Redis is not responding, so some may still be sent.
        """
        removed_at = now()
        await self._merged_users.feed.try_to_catch_up()
        all_ids = await self._merged_users.with_other_ids(list(map(str, user_ids)))
        removal = FollowerRemoval(new_id(), all_ids, topic, caller.owner, removed_at)
        await self._store.add(removal)
        return sum(item.problem is None for item in await self._cancel_waiting(removal))

    async def apply_missed_removals(self, fan_outs: Sequence[DeliveryMessage]) -> None:
        """Cancel just accepted notifications whose users were removed from their topic at the same time.

        `fan_outs` are the messages of the new requests to topics. Call this between their commit and their
        publishing. An outage raises nothing, because the requests are already accepted. The background job
        then cancels the notifications.
        """
        with suppress(Unavailable):
            for removal in await self._store.since(min(fan_out.accepted_at for fan_out in fan_outs)):
                if any(covers(removal.topic, fan_out.topic or "") for fan_out in fan_outs):
                    await self._cancel_waiting(removal)

    async def recheck_next_due(self) -> bool:
        """Cancel waiting notifications again for a past removal from a topic; returns whether one was due.

        This catches notifications that were missed before, for example because a worker was trying to send
        them.
        """
        removal = await self._store.take_due()
        if removal is not None:
            is_last = now() > removal.removed_at + WATCHED
            items = await self._cancel_waiting(removal)
            # If a worker is sending one, that attempt may fail, and then the next check cancels it.
            if is_last and not any(item.problem for item in items):
                await self._store.delete(removal)
        return removal is not None

    async def _cancel_waiting(self, removal: FollowerRemoval) -> list[CancelItem]:
        # A test key removes the live follower, so it also cancels the live notifications.
        terms = CancelTerms(
            REASON, only_tests=False, actor=removal.actor, subject="followers", whole_digests=False
        )
        items: list[CancelItem] = []
        # Until nothing is found, because a fan-out may go into a digest just before it is cancelled.
        # Replacing comes first: it waits for another gateway that is replacing a digest and does not know
        # this removal.
        while True:
            await self._digests.replace_outdated(removal.user_ids)
            waiting = await self._store.waiting(removal, without=[one.id for one in items if one.problem])
            if not waiting:
                break
            for chunk in in_chunks(waiting, MAX_CANCELS):
                items += await self._canceller.cancel_each(chunk, terms)
        for problem in (item.problem for item in items):
            if problem and problem.status == Unavailable.status:
                raise Unavailable(f"The user was removed. {problem.detail}", code=problem.code)
        return items

"""Takes notifications back everywhere: cancels them, and removes them from inboxes and closed digests.

The cancel comes first. After it, an inbox notification is cancelled, or is stored and found by the filter, or
a worker has begun to store it. That last kind is named to the inbox, which then never shows it.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from msgspec.structs import replace

from tidings.client.internal.inboxes import InboxesClient
from tidings.contracts.cancels import MAX_CANCELS, MAX_LEFT, CancelAnswer, CancelItem, NewCancels
from tidings.contracts.notifications import NotificationFilter
from tidings.contracts.withdrawals import InboxWithdrawal, WithdrawalFilter, WithdrawnMessages
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.gateway.access.merges.users import MergedUsers
from tidings.gateway.access.outages import requiring_service
from tidings.gateway.sending.cancel.canceller import Canceller, describe_selection
from tidings.gateway.sending.cancel.store import CancelTerms
from tidings.gateway.sending.cancel.withdrawal_store import WithdrawalStore
from tidings.gateway.sending.digests.following import DigestReconciler
from tidings.kit.errors import Unavailable, invalid_field
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import normalize_id, stored_forms
from tidings.kit.security.auth import Principal

INBOX_TIMEOUT: Final = 10.0
MAX_REPLACED: Final = 25
"""Closed digests that one request replaces. Each needs a transaction of its own."""


@dataclass(frozen=True, slots=True)
class Withdrawer:
    """Handles a cancel with `withdraw`. Every step is safe to repeat. `inboxes` is None without an inbox."""

    store: WithdrawalStore
    canceller: Canceller
    digests: DigestReconciler
    merged_users: MergedUsers
    inboxes: InboxesClient | None

    async def withdraw(self, wanted: NewCancels, caller: Principal) -> CancelAnswer:
        """Take back a page of the selected notifications and messages.

        Raises:
            Unprocessable: an inbox cannot find its messages by this selection.
            Unavailable: a part is not responding, so some may still be sent or shown.
        """
        matching = await self._build_filter(wanted, caller)
        if wanted.filter is not None:
            wanted = replace(wanted, filter=replace(wanted.filter, sandbox=caller.sandbox))
        answer = await self._cancel(wanted, caller)
        refused = [one.id for one in answer.items if one.problem]
        digests = [] if wanted.dry_run else await self._replace_digests(matching, wanted.reason, caller)
        withdrawn, left = await self._withdraw_messages(matching, refused, caller.owner, wanted)
        # Another request may just have moved matching events to a new digest.
        handled = {one.id for one in digests}
        left += answer.left + sum(one.id not in handled for one in await self.store.digests(matching))
        known = {one.id for one in answer.items}
        items = [*answer.items, *(one for one in digests if one.id not in known)]
        problems = [one.problem for one in items if one.problem]
        return replace(
            answer,
            cancelled=len(items) - len(problems),
            refused=len(problems),
            left=min(left, MAX_LEFT),
            items=items,
            withdrawn=withdrawn,
        )

    async def _build_filter(self, wanted: NewCancels, caller: Principal) -> WithdrawalFilter:
        if wanted.before is not None:
            raise invalid_field("$.before", "With `withdraw`, repeat the request without `before`")
        if wanted.request_ids is not None:
            owner = owner_filter_for(caller)
            return WithdrawalFilter(sandbox=caller.sandbox, request_ids=wanted.request_ids, owner=owner)
        given = wanted.filter
        if given is None or replace(given, request_id=None, topic=None, user_id=None) != NotificationFilter():
            message = (
                "`withdraw` needs `request_ids`, or a `filter` with only `request_id`, `topic` and `user_id`"
            )
            raise invalid_field("$.withdraw", message)
        user_ids = None
        if given.user_id is not None:
            all_ids = await self.merged_users.with_other_ids([normalize_id(given.user_id)])
            user_ids = [*stored_forms(given.user_id), *all_ids]
        request_ids = None if given.request_id is None else [given.request_id]
        return WithdrawalFilter(
            sandbox=caller.sandbox, request_ids=request_ids, topic=given.topic, user_ids=user_ids
        )

    async def _cancel(self, wanted: NewCancels, caller: Principal) -> CancelAnswer:
        """Cancel a page. Pages that are too late altogether are passed, so that each request gets further."""
        page = await self.canceller.cancel_many(wanted, caller)
        items = page.items
        while page.left and page.refused and not page.cancelled:
            _raise_if_undecided(page.items)
            page = await self.canceller.cancel_many(replace(wanted, before=page.items[-1].id), caller)
            items = [*items, *page.items]
        _raise_if_undecided(page.items)
        return replace(page, items=items)

    async def _replace_digests(
        self, matching: WithdrawalFilter, reason: str | None, caller: Principal
    ) -> list[CancelItem]:
        """Cancel closed digests with matching events, and give their other events new ones."""
        found = await self.store.digests(matching)
        # A noted digest was too late for an earlier request, or that request failed.
        chosen = [one for place, one in enumerate(found) if one.is_noted or place < MAX_REPLACED]
        terms = CancelTerms(reason, caller.sandbox, caller.owner, "digests", whole_digests=False)
        items = []
        for chunk in in_chunks(chosen, MAX_REPLACED):
            await self.store.remove_events(chunk)
            items += await self.canceller.cancel_each([one.id for one in chunk], terms)
            await self.digests.replace_outdated([one.user_id for one in chunk])
            _raise_if_undecided(items)
        return items

    async def _withdraw_messages(
        self, matching: WithdrawalFilter, refused: list[UUID], actor: str, wanted: NewCancels
    ) -> tuple[int, int]:
        """Withdraw a page of inbox messages. Returns their number, and the number of those that are left."""
        withdrawn = 0
        request = InboxWithdrawal(actor=actor, selection=describe_selection(wanted))
        for chunk in in_chunks(refused, MAX_CANCELS):
            messages = await self.store.messages_among(matching, chunk)
            withdrawn += (await self._call_inbox(replace(request, messages=messages))).withdrawn
        page = await self._call_inbox(replace(request, filter=matching, dry_run=wanted.dry_run))
        return withdrawn + page.withdrawn, page.left

    async def _call_inbox(self, request: InboxWithdrawal) -> WithdrawnMessages:
        if self.inboxes is None:
            return WithdrawnMessages(withdrawn=0, left=0)
        with requiring_service("inbox", to="withdraw the messages"):
            return await self.inboxes.withdraw(request)


def _raise_if_undecided(items: Sequence[CancelItem]) -> None:
    for problem in (one.problem for one in items):
        if problem and problem.status == Unavailable.status:
            raise Unavailable(problem.detail, code=problem.code)

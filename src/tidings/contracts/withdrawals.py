"""The gateway's requests to the inbox service, for a cancel with `withdraw`."""

from typing import Any
from uuid import UUID

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.inboxes import InboxOwner


class WithdrawalFilter(Incoming, frozen=True, kw_only=True):
    """The things to take back. All fields that are not None must match. `owner` is an API key."""

    sandbox: bool
    request_ids: list[str] | None = None
    owner: str | None = None
    topic: str | None = None
    user_ids: list[str] | None = None


class NamedMessage(InboxOwner, frozen=True, kw_only=True):
    """A message that is in an inbox, or may still arrive there."""

    id: UUID


class InboxWithdrawal(Incoming, frozen=True, kw_only=True):
    """A request to withdraw all `messages`, and up to 1,000 that match `filter`.

    `actor` and `selection` are for the audit log.
    """

    actor: str
    selection: dict[str, Any] = {}
    messages: list[NamedMessage] = []
    filter: WithdrawalFilter | None = None
    dry_run: bool = False


class WithdrawnMessages(Outgoing, frozen=True, kw_only=True):
    """How many messages were withdrawn, and how many still match the filter, up to 10,000."""

    withdrawn: int
    left: int

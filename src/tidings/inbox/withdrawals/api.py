"""The route through which gateways withdraw messages."""

from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.cancels import MAX_CANCELS, MAX_LEFT
from tidings.contracts.withdrawals import InboxWithdrawal, WithdrawnMessages
from tidings.inbox.merges.worker import InboxMerger
from tidings.inbox.withdrawals.store import WithdrawalStore
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import only_services, requires

routes = Routes("/inboxes", guards=[requires("notifications:write"), only_services], include_in_schema=False)


@routes.post("/withdrawals", status_code=200)
async def withdraw_messages(
    data: JSONBody[InboxWithdrawal],
    withdrawal_store: NamedDependency[WithdrawalStore],
    merger: NamedDependency[InboxMerger],
) -> WithdrawnMessages:
    """For a cancel with `withdraw`: hides the named messages, and a page of the matching ones."""
    withdrawn = 0
    if not data.dry_run:
        found = await withdrawal_store.find(data.filter, limit=MAX_CANCELS) if data.filter else []
        withdrawn = await withdrawal_store.withdraw(
            [*data.messages, *found], actor=data.actor, selection=data.selection
        )
    if data.messages:
        # A message may be named with the id of a merged user. The merge hides it in the other inbox.
        await merger.feed.try_to_catch_up()
        while await merger.apply_next():
            pass
    left = await withdrawal_store.find(data.filter, limit=MAX_LEFT) if data.filter else []
    return WithdrawnMessages(withdrawn=withdrawn, left=len(left))

"""The HTTP side of cancelling: one notification, or many."""

import msgspec
from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.cancels import CancelAnswer, CancelledNotification, NewCancel, NewCancels
from tidings.contracts.notifications import Notification, NotificationFilter
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.history.search.filters import validate_time_range
from tidings.gateway.history.search.store import NOTIFICATION, SearchStore
from tidings.gateway.history.search.user_ids import UserIdResolver
from tidings.gateway.sending.cancel import examples
from tidings.gateway.sending.cancel.canceller import Canceller
from tidings.gateway.sending.cancel.withdrawer import Withdrawer
from tidings.gateway.sending.filters import refuse_null_filters
from tidings.kit.errors import Conflict, Forbidden, Unprocessable, invalid_field
from tidings.kit.http.dry_runs import is_dry_run
from tidings.kit.http.durability import skip_barrier
from tidings.kit.http.examples import example_of
from tidings.kit.http.resources import IdInPath
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, Principal, requires

_SELECTORS = ("group_id", "schedule_id", "request_ids", "filter")


routes = Routes("/v1/notifications", guards=[requires("notifications:write")], tags=["notifications"])


@routes.post(
    "/{notification_id:str}/cancel",
    status_code=200,
    summary="Cancel a notification",
    operation_class=example_of(request=examples.NEW_CANCEL, response_body=examples.CANCELLED),
    errors={
        404: "`unknown_notification`",
        409: "`already_sending` or `already_settled`: `detail` names the notification's state",
        422: "`invalid_request`: `errors` lists each invalid field",
        503: "`database_unavailable` or `cache_unavailable`: The notification may still be sent. Try again",
    },
)
async def cancel_notification(
    notification_id: IdInPath,
    request: AuthenticatedRequest,
    canceller: NamedDependency[Canceller],
    search_store: NamedDependency[SearchStore],
    data: JSONBody[NewCancel | None] = None,
) -> CancelledNotification:
    """Cancels a notification that is not being sent yet.

    A 200 means that it will never be sent; cancelling it twice is not an error. A 409 means that it is being
    sent or is finished. A fallback that waits for the notification is cancelled too. The request's
    notifications to other users or on other channels are not: `left` counts those that are waiting.
    """
    known_id = NOTIFICATION.id_of(notification_id)
    try:
        await canceller.cancel(known_id, data.reason if data else None, request.user)
    except Conflict as error:
        _, warnings = await _count_waiting_siblings(
            await search_store.notification(known_id), canceller, request.user
        )
        raise Conflict(
            ". ".join([error.detail, *(one.message for one in warnings)]), code=error.code
        ) from error
    # It may have been deleted at this very moment.
    found = NOTIFICATION.found(await search_store.notification(known_id, request.user), notification_id)
    left, warnings = await _count_waiting_siblings(found, canceller, request.user)
    return CancelledNotification(**msgspec.structs.asdict(found), left=left, warnings=warnings)


@routes.post(
    "/cancel",
    status_code=200,
    summary="Cancel up to 1,000 notifications",
    operation_class=example_of(request=examples.NEW_CANCELS, response_body=examples.RESULTS),
    errors={
        422: "`invalid_request`, `naive_time` or `filter_required`: `errors` lists each invalid field",
        503: "`database_unavailable` or `users_unavailable`, and with `withdraw` also `cache_unavailable` or "
        "`inbox_unavailable`: The notifications may still be sent. Try again",
    },
)
async def cancel_notifications(
    data: JSONBody[NewCancels],
    request: AuthenticatedRequest,
    canceller: NamedDependency[Canceller],
    user_ids: NamedDependency[UserIdResolver],
    withdrawer: NamedDependency[Withdrawer],
) -> CancelAnswer:
    """Cancels the notifications of a group, a schedule, `request_ids` or a `filter`, each separately.

    `request_ids` only finds notifications of your API key, unless it has the scope `*`. A `filter` finds
    those of all API keys, so it also needs the scope `notifications:read`. Without that scope, a `filter`
    with a `replace_key` finds your own. With a schedule, a filter or a group of over 1,000, only waiting
    notifications are listed. Repeat the request while `left` is above 0.

    With `withdraw`, the matching messages also leave the inboxes and the digests that are not sent yet.
    """
    if sum(getattr(data, way) is not None for way in _SELECTORS) != 1:
        raise invalid_field("$", "Give exactly one of `group_id`, `schedule_id`, `request_ids` and `filter`")
    if data.filter is not None:
        await refuse_null_filters(request)
        # What was sent to an address can be cancelled by that address, whoever has signed up with it since.
        wanted = await user_ids.in_filter(_validate_filter(data.filter, request.user), prefers_guest=True)
        data = msgspec.structs.replace(data, filter=wanted)
    if is_dry_run(request):
        data = msgspec.structs.replace(data, dry_run=True)
    if data.dry_run:
        skip_barrier(request)
    if data.withdraw:
        return await withdrawer.withdraw(data, request.user)
    return await canceller.cancel_many(data, request.user)


routes.add_dry_run(
    cancel_notifications,
    name="dryRunCancels",
    summary="Count what would be cancelled",
    text="Counts the waiting notifications in `left`, and cancels none.",
)


async def _count_waiting_siblings(
    found: Notification | None, canceller: Canceller, caller: Principal
) -> tuple[int, list[RequestWarning]]:
    """The number of waiting notifications of the same request, and a warning if there are any."""
    if found is None or found.group_id is None:
        return 0, []
    waiting = await canceller.cancel_many(NewCancels(group_id=found.group_id, dry_run=True), caller)
    left = waiting.left - (not found.settled)
    if left <= 0:
        return 0, []
    message = (
        f"Other notifications of the same request are still waiting: {left:,}. To cancel them, send "
        f'{{"group_id": "{found.group_id}"}} to POST /v1/notifications/cancel'
    )
    return left, [RequestWarning(code="others_still_wait", field="$", message=message)]


def _validate_filter(wanted: NotificationFilter, caller: Principal) -> NotificationFilter:
    if wanted.replace_key is None and not caller.may("notifications:read"):
        raise Forbidden("A `filter` also needs the scope notifications:read", code="missing_scope")
    if all(value is None for value in msgspec.structs.astuple(wanted)):
        message = (
            "An empty filter would cancel every waiting notification. If you want that, list the "
            "states in `status`"
        )
        raise Unprocessable(message, code="filter_required")
    since, until = validate_time_range(wanted.since, wanted.until)
    return msgspec.structs.replace(wanted, since=since, until=until)

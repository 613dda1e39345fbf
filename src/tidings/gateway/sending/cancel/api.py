"""The HTTP side of cancelling: one notification, or many."""

import msgspec
from litestar.di import NamedDependency
from litestar.params import FromPath, JSONBody

from tidings.contracts.cancels import CancelAnswer, NewCancel, NewCancels
from tidings.contracts.notifications import Notification, NotificationFilter
from tidings.gateway.history.search.filters import between
from tidings.gateway.history.search.store import NOTIFICATION, SearchStore
from tidings.gateway.sending.cancel import examples
from tidings.gateway.sending.cancel.canceller import Canceller
from tidings.kit.auth import AuthenticatedRequest, Principal, requires
from tidings.kit.errors import Forbidden, Unprocessable, invalid_field
from tidings.kit.http.dry_runs import is_dry_run
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes

_WAYS = ("group_id", "schedule_id", "request_ids", "filter")


routes = Routes("/v1/notifications", guards=[requires("notifications:write")], tags=["notifications"])


@routes.post(
    "/{notification_id:str}/cancel",
    status_code=200,
    summary="Cancel a notification",
    operation_class=example_of(request=examples.NEW_CANCEL, answer=examples.CANCELLED),
    errors={
        404: "`unknown_notification`",
        409: "`already_sending` or `already_settled`: `detail` names the notification's state",
        422: "`invalid_request`: `errors` lists each invalid field",
        503: "`database_unavailable` or `cache_unavailable`: The notification may still be sent. Try again",
    },
)
async def cancel_notification(
    notification_id: FromPath[str],
    request: AuthenticatedRequest,
    canceller: NamedDependency[Canceller],
    search_store: NamedDependency[SearchStore],
    data: JSONBody[NewCancel | None] = None,
) -> Notification:
    """Cancels a notification that is not being sent yet.

    A 200 means that it will never be sent; cancelling it twice is not an error. A 409 means that it is being
    sent or is finished. A fallback that waits for the notification is cancelled too.
    """
    known_id = NOTIFICATION.id_of(notification_id)
    await canceller.cancel(known_id, data.reason if data else None, request.user)
    # It may have been deleted at this very moment.
    return NOTIFICATION.found(await search_store.notification(known_id), notification_id)


@routes.post(
    "/cancel",
    status_code=200,
    summary="Cancel up to 1,000 notifications",
    operation_class=example_of(request=examples.NEW_CANCELS, answer=examples.ANSWER),
    errors={
        422: "`invalid_request`, `naive_time` or `filter_required`: `errors` lists each invalid field",
        503: "`database_unavailable`: The notifications may still be sent. Try again",
    },
)
async def cancel_notifications(
    data: JSONBody[NewCancels], request: AuthenticatedRequest, canceller: NamedDependency[Canceller]
) -> CancelAnswer:
    """Cancels the notifications of a group, a schedule, `request_ids` or a `filter`, each separately.

    `request_ids` only finds notifications of your API key, unless it has the scope `*`. A `filter` finds
    those of all API keys, so it also needs the scope `notifications:read`. With a schedule, a filter or a
    group of over 1,000, only waiting notifications are listed. Repeat the request while `left` is above 0.
    """
    if sum(getattr(data, way) is not None for way in _WAYS) != 1:
        raise invalid_field("$", "Give exactly one of `group_id`, `schedule_id`, `request_ids` and `filter`")
    if data.filter is not None:
        data = msgspec.structs.replace(data, filter=_checked(data.filter, request.user))
    if is_dry_run(request):
        data = msgspec.structs.replace(data, dry_run=True)
    return await canceller.cancel_many(data, request.user)


routes.add_dry_run(
    cancel_notifications,
    name="dryRunCancels",
    summary="Count what would be cancelled",
    text="Counts the waiting notifications in `left`, and cancels none.",
)


def _checked(wanted: NotificationFilter, caller: Principal) -> NotificationFilter:
    if not caller.may("notifications:read"):
        raise Forbidden("A `filter` also needs the scope notifications:read", code="missing_scope")
    if all(value is None for value in msgspec.structs.astuple(wanted)):
        message = (
            "An empty filter would cancel every waiting notification. If you want that, list the "
            "states in `status`"
        )
        raise Unprocessable(message, code="filter_required")
    since, until = between(wanted.since, wanted.until)
    return msgspec.structs.replace(wanted, since=since, until=until)

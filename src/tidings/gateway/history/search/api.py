"""Notifications to read: one with its timeline, those that fit a filter, or the states of many."""

from litestar.di import NamedDependency
from litestar.params import JSONBody
from msgspec.structs import replace

from tidings.contracts.lookups import Lookup, NewLookup
from tidings.contracts.notifications import Notification, NotificationFilter, Notifications
from tidings.contracts.subjects import SubjectMatches, SubjectSearch
from tidings.gateway.access.credentials.visibility import if_visible_to
from tidings.gateway.access.idempotency.middleware import OWN_IDEMPOTENCY
from tidings.gateway.history.search import examples
from tidings.gateway.history.search.expected import ExpectedSubjects
from tidings.gateway.history.search.filters import BY_QUERY, INVALID, validate_time_range
from tidings.gateway.history.search.store import NOTIFICATION, SearchStore
from tidings.gateway.history.search.user_ids import UNAVAILABLE, UserIdResolver
from tidings.kit.errors import invalid_field
from tidings.kit.http.durability import READS_ONLY, skip_barrier
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, page_of, position_of
from tidings.kit.http.resources import IdInPath
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires

BAD_PAGE = "`malformed_request` or `bad_cursor`"

routes = Routes("/v1/notifications", guards=[requires("notifications:read")], tags=["notifications"])


@routes.get(
    summary="List notifications, newest first",
    dependencies=BY_QUERY,
    responses={200: examples.PAGE_ANSWER},
    errors={400: BAD_PAGE, 422: INVALID, 503: UNAVAILABLE},
)
async def search_notifications(
    *,
    wanted: NamedDependency[NotificationFilter],
    request: AuthenticatedRequest,
    search_store: NamedDependency[SearchStore],
    expected_subjects: NamedDependency[ExpectedSubjects],
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> Notifications:
    """Lists the notifications that match all filters, without their timelines."""
    found = await search_store.page(wanted, request.user, before=position_of(cursor), limit=limit + 1)
    page, next_cursor = page_of(found, limit)
    page = await expected_subjects.added_to(page, request.user)
    return Notifications(notifications=page, next_cursor=next_cursor)


@routes.post(
    "/search",
    status_code=200,
    summary="Find notifications by words of their subjects",
    operation_class=example_of(request=examples.SUBJECT_SEARCH, response_body=examples.SUBJECT_MATCHES),
    opt={
        **READS_ONLY,
        OWN_IDEMPOTENCY: True,
    },  # a stored response would keep subjects after their erasure
    errors={400: BAD_PAGE, 422: "`invalid_request` or `naive_time`", 503: UNAVAILABLE},
)
async def search_subjects(
    data: JSONBody[SubjectSearch],
    request: AuthenticatedRequest,
    search_store: NamedDependency[SearchStore],
    user_ids: NamedDependency[UserIdResolver],
) -> SubjectMatches:
    """Finds notifications whose `subject` contains all words. Capital letters and accents do not matter.

    Secret values and confidential content are never searched. Text messages, and subjects in the category
    `security`, are only searched if you may read them. One request reads the newest 10,000 attempts, or 1,000
    notifications with a `filter` or a test key. Continue with `next_cursor` until it is null.

    A notification is only found after a worker has rendered it. Quotation marks are ignored, and so is a
    prefix such as `Re:` or `Fwd:`.
    """
    since, until = validate_time_range(data.filter.since, data.filter.until)
    return await search_store.by_subject(
        replace(data, filter=await user_ids.in_filter(replace(data.filter, since=since, until=until))),
        request.user,
    )


@routes.get(
    "/{notification_id:str}",
    summary="Read a notification",
    responses={200: examples.FOUND_ANSWER},
    errors={404: "`unknown_notification`"},
)
async def read_notification(
    notification_id: IdInPath,
    request: AuthenticatedRequest,
    search_store: NamedDependency[SearchStore],
    expected_subjects: NamedDependency[ExpectedSubjects],
) -> Notification:
    """Returns the current state, and the timeline with every step that led to it."""
    found = await search_store.notification(NOTIFICATION.id_of(notification_id), request.user)
    found = NOTIFICATION.found(if_visible_to(request.user, found), notification_id)
    return (await expected_subjects.added_to([found], request.user))[0]


@routes.post(
    "/lookup",
    status_code=200,
    summary="Look up the outcomes of up to 1,000 requests",
    operation_class=example_of(request=examples.NEW_LOOKUP, response_body=examples.LOOKUP),
    opt={OWN_IDEMPOTENCY: True},  # it changes nothing, so no response is stored
    errors={
        422: "`invalid_request`, or `lookup_too_large`: The requests have more than 100,000 notifications"
    },
)
async def look_up_notifications(
    data: JSONBody[NewLookup], request: AuthenticatedRequest, search_store: NamedDependency[SearchStore]
) -> Lookup:
    """Returns states without personal data, by `ids` or by `request_ids`. It changes nothing.

    A `request_id` finds the first notification of the newest request with that name, from any API key and
    for as long as notifications are kept. By `request_id`, live keys do not find what test keys sent.
    """
    if (data.ids is None) == (data.request_ids is None):
        raise invalid_field("$", "Give exactly one of `ids` and `request_ids`")
    # By `request_ids`, callers such as the outbox relay learn that they need not send a request again.
    if data.request_ids is None:
        skip_barrier(request)
    return Lookup(notifications=await search_store.outcomes(data, sandbox=request.user.sandbox))

"""A person's own inbox, for the front end of your application."""

from collections.abc import Sequence
from hashlib import sha256
from typing import Annotated, Any, Final, get_args
from uuid import UUID

from litestar import Response
from litestar.connection import ASGIConnection
from litestar.di import NamedDependency
from litestar.handlers import BaseRouteHandler
from litestar.openapi import ResponseSpec
from litestar.params import JSONBody, QueryParameter
from litestar.types import Guard

from tidings.contracts.inboxes import (
    Categories,
    ChangedItem,
    InboxChange,
    InboxClick,
    InboxCounts,
    InboxMark,
    InboxPage,
    InboxTopicMark,
    MarkedInbox,
    Selection,
)
from tidings.contracts.scopes import RECIPIENT_SCOPE
from tidings.contracts.topics import TopicOrPrefix
from tidings.inbox.engagement.store import ReportsDue
from tidings.inbox.items.examples import CHANGED, COUNTS, ITEM, PAGE
from tidings.inbox.items.store import MESSAGE, ItemStore, Marks, Version
from tidings.inbox.people import Part, Person
from tidings.kit.errors import Forbidden, invalid_field
from tidings.kit.http.entity_tags import IfNoneMatch, is_known, not_modified
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import bad_cursor
from tidings.kit.http.resources import IdInPath
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, Principal, requires

INVALID = "`invalid_request`: `errors` lists each invalid field"
UNKNOWN = "`unknown_message`: it was withdrawn or has expired, or is in another inbox"
NOT_MODIFIED = {304: ResponseSpec(None, description="`If-None-Match` names the current version")}

Items = NamedDependency[ItemStore]
Reports = NamedDependency[ReportsDue]
Status = Annotated[
    Selection, QueryParameter(description="Which messages to list. Only `archived` contains archived ones")
]
Category = Annotated[
    Categories | None,
    QueryParameter(description="Only messages of this category, or of several with commas between them"),
]
Topic = Annotated[
    str | None,
    QueryParameter(
        pattern=get_args(TopicOrPrefix)[1].pattern,
        description="Only messages of this topic or prefix are listed, counted or marked together",
    ),
]
After = Annotated[
    int | None,
    QueryParameter(ge=0, le=10**18, description="Only messages that arrived after this `revision`"),
]
Before = Annotated[str | None, QueryParameter(description="The `next` of the previous page")]
Limit = Annotated[int, QueryParameter(ge=1, le=100, description="Maximum number of messages")]


async def only_recipients(connection: ASGIConnection[Any, Any, Any, Any], _handler: BaseRouteHandler) -> None:
    """A route guard, after `requires`: API keys have no inbox of their own, whatever their scopes."""
    if connection.user.kind != "service" or RECIPIENT_SCOPE not in connection.user.scopes:
        raise Forbidden("This needs a recipient's token, not an API key", code="recipient_token_required")


OWN_INBOX: Final[Sequence[Guard]] = [requires("recipient:own"), only_recipients]
"""The guards of routes for the person whom the token names."""

routes = Routes("/inbox", guards=OWN_INBOX, tags=["own inbox"], not_found=UNKNOWN, errors={422: INVALID})


@routes.get(
    summary="Read your inbox",
    operation_class=example_of(response_body=PAGE),
    responses=NOT_MODIFIED,
    errors={400: "`malformed_request` or `bad_cursor`"},
)
async def read_inbox(
    *,
    request: AuthenticatedRequest,
    item_store: Items,
    status: Status = "all",
    topic: Topic = None,
    category: Category = None,
    before: Before = None,
    after: After = None,
    limit: Limit = 20,
    if_none_match: IfNoneMatch = None,
) -> Response[InboxPage | None]:
    """Lists messages in the order of their arrival, latest first, with the counts of the same moment."""
    person = _owner_of(request.user)
    position = position_before(before)
    if if_none_match is not None:
        tag = _build_etag(request, await item_store.version(person))
        if is_known(if_none_match, tag):
            return not_modified(tag)
    listed = await item_store.page(
        Part(person, topic, category), status, before=position, after=after, limit=limit, reader=None
    )
    return Response(listed.page, headers={"ETag": _build_etag(request, listed.version), **PRIVATE})


@routes.get(
    "/counts",
    summary="Count your messages",
    operation_class=example_of(response_body=COUNTS),
    responses=NOT_MODIFIED,
    errors={400: "`malformed_request` or `bad_cursor`"},
)
async def count_messages(
    request: AuthenticatedRequest,
    item_store: Items,
    topic: Topic = None,
    category: Category = None,
    if_none_match: IfNoneMatch = None,
) -> Response[InboxCounts | None]:
    """Returns the number for the bell. With `If-None-Match`, asking often costs little."""
    person = _owner_of(request.user)
    tag = _build_etag(request, await item_store.version(person))
    if is_known(if_none_match, tag):
        return not_modified(tag)
    [counts] = await item_store.counts([Part(person, topic, category)])
    return Response(counts, headers={"ETag": tag, **PRIVATE})


@routes.patch(
    "/{item_id:str}",
    summary="Mark a message",
    operation_class=example_of(request=InboxChange(read=True), response_body=CHANGED),
)
async def mark_message(
    *,
    item_id: IdInPath,
    data: JSONBody[InboxChange],
    request: AuthenticatedRequest,
    item_store: Items,
    reports_due: Reports,
    topic: Topic = None,
) -> ChangedItem:
    """Marks a message as seen, read or archived, or removes these marks with `false`."""
    marks = marks_in(data)
    changed = await item_store.change(Part(_owner_of(request.user), topic), MESSAGE.id_of(item_id), marks)
    reports_due.wake()
    return changed


@routes.post(
    "/{item_id:str}/click",
    status_code=200,
    summary="Report an opened link or a pressed button",
    operation_class=example_of(request=InboxClick(action="track"), response_body=CHANGED),
)
async def click_message(
    *,
    item_id: IdInPath,
    request: AuthenticatedRequest,
    item_store: Items,
    reports_due: Reports,
    topic: Topic = None,
    data: JSONBody[InboxClick | None] = None,
) -> ChangedItem:
    """Marks the message as read. The timeline of the notification shows the link and each button once."""
    changed = await item_store.click(
        Part(_owner_of(request.user), topic), MESSAGE.id_of(item_id), data.action if data else None
    )
    reports_due.wake()
    return changed


@routes.post(
    "/mark",
    status_code=200,
    summary="Mark several messages",
    operation_class=example_of(
        request=InboxMark(read=True, up_to=ITEM.id), response_body=MarkedInbox(counts=COUNTS)
    ),
    errors={404: UNKNOWN},
)
async def mark_messages(
    data: JSONBody[InboxMark],
    request: AuthenticatedRequest,
    item_store: Items,
    reports_due: Reports,
    topic: Topic = None,
) -> MarkedInbox:
    """Marks the messages in `ids`, or all that arrived no later than `up_to`. Later messages never change."""
    if (data.ids is None) == (data.up_to is None):
        raise invalid_field("$.up_to", "Give either `up_to` or `ids`")
    part = Part(_owner_of(request.user), topic, data.category)
    counts = await item_store.mark(part, marks_in(data), ids=data.ids, up_to=data.up_to)
    reports_due.wake()
    return MarkedInbox(counts=counts)


PRIVATE = {"Cache-Control": "no-store"}
"""Others may use the same browser later. The front end keeps the `ETag` itself."""
_DIGITS = 18


def position_before(cursor: str | None) -> int | None:
    """The position at the end of the previous page; None for the first page.

    Raises:
        Malformed: the cursor does not come from a page.
    """
    if cursor is None:
        return None
    if not (cursor.isascii() and cursor.isdigit() and len(cursor) <= _DIGITS):
        raise bad_cursor()
    return int(cursor)


def marks_in(change: InboxChange | InboxTopicMark) -> Marks:
    """The marks, with those that follow from them.

    Reading or archiving a message also marks it as seen, and a message that is not seen is not read.

    Raises:
        Unprocessable: the request changes nothing, or contradicts itself.
    """
    seen = change.seen
    read = change.read
    archived = change.archived
    if seen is None and read is None and archived is None:
        raise invalid_field("$", "Give at least one of `seen`, `read` and `archived`")
    if seen is False and (read or archived):
        raise invalid_field("$.seen", "A message that is read or archived cannot be unseen")
    if read or archived:
        seen = True
    if seen is False:
        read = False
    return Marks(seen, read, archived)


def _owner_of(caller: Principal) -> Person:
    """The person whose token the gateway has checked."""
    return Person(UUID(caller.owner), caller.sandbox)


def _build_etag(request: AuthenticatedRequest, version: Version) -> str:
    """The tag of a response. Two people who share a browser must never get the other one's messages."""
    asked = (request.user.owner, request.user.sandbox, request.scope["path"], request.scope["query_string"])
    return f'"{version.revision}-{version.expired}-{sha256(repr(asked).encode()).hexdigest()[:16]}"'

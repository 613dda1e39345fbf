"""The inbox of any user, for the back end of your application."""

from typing import Annotated, get_args
from uuid import UUID

from litestar.di import NamedDependency
from litestar.params import JSONBody, PathParameter, QueryParameter

from tidings.contracts.inboxes import InboxCounts, InboxPage, InboxTopicMark, MarkedInbox
from tidings.contracts.topics import TopicOrPrefix
from tidings.inbox.items.api import (
    INVALID,
    UNKNOWN,
    Before,
    Category,
    Limit,
    Reports,
    Status,
    Topic,
    marks_in,
    position_before,
)
from tidings.inbox.items.examples import COUNTS, PAGE
from tidings.inbox.items.store import MESSAGE, ItemStore
from tidings.inbox.merges.worker import InboxMerger
from tidings.inbox.people import Part, Person
from tidings.kit.http.examples import example_of
from tidings.kit.http.resources import IdInPath, Resource
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires

USER = Resource("user", code="unknown_user")

Items = NamedDependency[ItemStore]
Merger = NamedDependency[InboxMerger]
UserInPath = Annotated[
    str,
    PathParameter(
        description="The `id` that Tidings gave the user, or your own `external_id`, percent-encoded"
    ),
]
"""The gateway replaces an `external_id`."""
Sandbox = Annotated[
    bool, QueryParameter(description="Use the inbox with the messages of test keys. Test keys always do")
]
MarkedTopic = Annotated[
    str,
    QueryParameter(
        pattern=get_args(TopicOrPrefix)[1].pattern,
        description="The topic or prefix whose messages are marked",
    ),
]


routes = Routes(
    "/users/{user_id:str}/inbox",
    guards=[requires("notifications:read")],
    write_guards=[requires("notifications:write")],
    tags=["inboxes"],
    not_found="`unknown_user`: this is not a valid id, and no user has this `external_id`",
    errors={503: "`users_unavailable`: The gateway cannot look up the `external_id`"},
)


@routes.get(
    summary="Read a user's inbox", operation_class=example_of(response_body=PAGE), errors={422: INVALID}
)
async def read_inbox_of_user(
    *,
    user_id: UserInPath,
    request: AuthenticatedRequest,
    item_store: Items,
    merger: Merger,
    status: Status = "all",
    topic: Topic = None,
    category: Category = None,
    before: Before = None,
    limit: Limit = 20,
    sandbox: Sandbox = False,
) -> InboxPage:
    """Lists messages as the user sees them, but with dots for secrets. Nothing is marked.

    Without the scope `content:read`, you only get the titles of the messages that your key has not sent.
    In the category `security`, those titles are dots too.
    """
    person = _identify_person(user_id, request, sandbox=sandbox)
    await _apply_merges(merger, person.user_id)
    position = position_before(before)
    listed = await item_store.page(
        Part(person, topic, category), status, before=position, limit=limit, reader=request.user
    )
    return listed.page


@routes.get("/counts", summary="Count a user's messages", operation_class=example_of(response_body=COUNTS))
async def count_messages_of_user(
    *,
    user_id: UserInPath,
    request: AuthenticatedRequest,
    item_store: Items,
    merger: Merger,
    topic: Topic = None,
    category: Category = None,
    sandbox: Sandbox = False,
) -> InboxCounts:
    """Returns the number for the bell, for pages that your server renders."""
    await _apply_merges(merger, USER.id_of(user_id))
    [counts] = await item_store.counts(
        [Part(_identify_person(user_id, request, sandbox=sandbox), topic, category)]
    )
    return counts


@routes.post(
    "/mark",
    status_code=200,
    summary="Mark a user's messages of a topic",
    operation_class=example_of(request=InboxTopicMark(read=True), response_body=MarkedInbox(counts=COUNTS)),
    errors={422: INVALID},
)
async def mark_messages_of_user(
    *,
    user_id: UserInPath,
    data: JSONBody[InboxTopicMark],
    request: AuthenticatedRequest,
    item_store: Items,
    merger: Merger,
    reports_due: Reports,
    topic: MarkedTopic,
    sandbox: Sandbox = False,
) -> MarkedInbox:
    """Marks the messages that have arrived, as if the user had done so, such as when they open a page.

    Open bells update, and fallbacks for unseen messages are cancelled. The counts are those of the topic.
    """
    part = Part(_identify_person(user_id, request, sandbox=sandbox), topic, data.category)
    await _apply_merges(merger, part.person.user_id)
    counts = await item_store.mark(part, marks_in(data), ids=data.ids, actor=request.user.owner)
    reports_due.wake()
    return MarkedInbox(counts=counts)


@routes.delete("/{item_id:str}", summary="Withdraw a message", errors={404: f"`unknown_user`, or {UNKNOWN}"})
async def withdraw_message(
    user_id: UserInPath, item_id: IdInPath, request: AuthenticatedRequest, item_store: Items, merger: Merger
) -> None:
    """Removes a message from the inbox, such as an offer that is sold out.

    The notification remains. Its fallback is cancelled, unless it is already being sent.
    """
    caller = request.user
    await _apply_merges(merger, USER.id_of(user_id))
    await item_store.withdraw(
        USER.id_of(user_id), MESSAGE.id_of(item_id), only_tests=caller.sandbox, actor=caller.owner
    )


async def _apply_merges(merger: InboxMerger, user_id: UUID) -> None:
    """Move the messages of merged users now, because the caller may just have merged them."""
    await merger.feed.try_to_catch_up()
    await merger.complete_inbox(user_id)


def _identify_person(user_id: str, request: AuthenticatedRequest, *, sandbox: bool) -> Person:
    return Person(USER.id_of(user_id), sandbox or request.user.sandbox)

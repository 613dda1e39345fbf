"""The HTTP side of replies."""

from contextlib import suppress
from datetime import UTC, datetime
from typing import Annotated
from uuid import UUID

from litestar.di import NamedDependency
from litestar.params import JSONBody, QueryParameter
from msgspec import structs

from tidings.contracts.replies import NewReply, Replies, Reply
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, page_of, position_of
from tidings.kit.http.resources import IdInPath, Resource
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, only_services, requires
from tidings.users.phone_numbers import PhoneNumbers, escaped
from tidings.users.replies.store import ReplyStore
from tidings.users.validation import normal_field

REPLY = Resource("reply", code="unknown_reply")
EXAMPLE = Reply(
    id=UUID("01990c3e-7c55-7d02-8b1f-5a0c9e2d4f62"),
    phone="+447900900123",
    text="Cancel my order",
    provider="twilio",
    received_at=datetime(2026, 11, 20, 9, 30, tzinfo=UTC),
)

Store = NamedDependency[ReplyStore]
Phones = NamedDependency[PhoneNumbers]
Phone = Annotated[
    str | None, QueryParameter(max_length=50, description="Only replies from this phone number")
]


routes = Routes(
    "/replies", guards=[requires("users:read")], write_guards=[requires("users:write")], tags=["replies"]
)


@routes.get(
    summary="List replies to text messages",
    operation_class=example_of(response_body=Replies(replies=[EXAMPLE])),
    errors={
        400: "`malformed_request` or `bad_cursor`",
        422: "`invalid_request`: `phone` is not a valid number",
    },
)
async def list_replies(
    *,
    reply_store: Store,
    phone_numbers: Phones,
    request: AuthenticatedRequest,
    phone: Phone = None,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> Replies:
    """Lists the replies that you should read, newest first. Test keys see none."""
    wanted = normal_field("phone", escaped(phone), phone_numbers.normal) if phone else None
    found = await reply_store.page(wanted, before=position_of(cursor), limit=limit + 1)
    page, next_cursor = page_of([] if request.user.sandbox else found, limit)
    return Replies(replies=page, next_cursor=next_cursor)


@routes.delete(
    "/{reply_id:str}",
    summary="Delete a reply",
    errors={404: "`unknown_reply`: This is not a valid id, or you use a test key"},
)
async def delete_reply(reply_id: IdInPath, reply_store: Store, request: AuthenticatedRequest) -> None:
    """Deletes a reply, also from stored callbacks. Deleting it twice is not an error."""
    wanted = REPLY.id_of(reply_id)
    if request.user.sandbox:
        raise REPLY.missing(wanted)
    await reply_store.delete(wanted, actor=request.user.owner)


# The gateway does not forward this path.


internal_routes = Routes(
    "/reply-changes", guards=[requires("users:write"), only_services], include_in_schema=False
)


@internal_routes.post("/received", status_code=204)
async def add_reply(data: JSONBody[NewReply], reply_store: Store, phone_numbers: Phones) -> None:
    """For the SMS service: stores a reply, even if its number is not valid."""
    with suppress(ValueError):
        data = structs.replace(data, phone=phone_numbers.normal(data.phone))
    await reply_store.add(data)

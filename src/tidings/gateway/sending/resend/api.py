"""The HTTP API for reading the content of a notification, and sending it again."""

from uuid import UUID

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.contents import NotificationContent
from tidings.contracts.email import HeaderField, RenderedEmail
from tidings.contracts.notifications import NewRepeat, Repeated
from tidings.gateway.access.limits.middleware import usage_of
from tidings.gateway.sending.accept.senders import SENDER_NOT_ALLOWED
from tidings.gateway.sending.resend.preparer import RESEND_CONFLICTS
from tidings.gateway.sending.resend.resender import Resender
from tidings.kit.http.examples import example_of
from tidings.kit.http.resources import IdInPath
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires

_ID = UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a")

CONTENT = NotificationContent(
    template_id="welcome",
    template_version=3,
    email=RenderedEmail(
        subject="Welcome, Ada",
        html="<p>Hello Ada, good to have you.</p>",
        text="Hello Ada, good to have you.",
    ),
    headers=[
        HeaderField(name="From", value="Example <hello@mail.example.com>"),
        HeaderField(name="To", value="Ada Lovelace <ada@example.com>"),
        HeaderField(name="Subject", value="Welcome, Ada"),
        HeaderField(name="Message-ID", value=f"<{_ID}@mail.example.com>"),
    ],
)
NEW_REPEAT = NewRepeat(reason="She deleted the first one")
REPEATED = Repeated(id=UUID("01990c5e-1f00-7b3c-9d21-4e6a8c0b2f73"), replay_of=_ID)

Resending = NamedDependency[Resender]
GONE = "`redacted_notification`: The content was deleted"


routes = Routes(
    "/v1/notifications/{notification_id:str}",
    guards=[requires("notifications:read")],
    write_guards=[requires("notifications:write")],
    tags=["notifications"],
    not_found="`unknown_notification`",
    errors={410: GONE},
)


@routes.get(
    "/content",
    summary="Read the content of a notification",
    operation_class=example_of(response_body=CONTENT),
    errors={
        409: "`content_lost`: The template, the user or a file was deleted",
        503: "`database_unavailable` or `channel_unavailable`",
    },
)
async def read_notification_content(
    notification_id: IdInPath, request: AuthenticatedRequest, resender: Resending
) -> NotificationContent:
    """Renders the content again from the variables and the template version, as the worker does.

    It uses the user's current name and language. Attachments are only listed, and dots stand for secret
    values. The provider may have added headers or changed links.
    """
    return await resender.content(notification_id, request.user)


@routes.post(
    "/repeat",
    status_code=202,
    summary="Send a notification again",
    operation_class=example_of(request=NEW_REPEAT, response_body=REPEATED),
    errors={
        409: f"`content_lost`: An attachment was deleted. `already_sent`, {RESEND_CONFLICTS}",
        403: SENDER_NOT_ALLOWED,
        422: "`already_expired`, `unknown_user`, `unknown_sender`, `unknown_template`, `unknown_version`,"
        " `template_lacks_channel`, `archived_template`, `missing_variable`, `render_failed`,"
        " `invalid_variables`, `deleted_secret`, `secret_address`, `user_taken_over` or `invalid_request`",
        503: "`database_unavailable` or `users_unavailable`",
    },
)
async def repeat_notification(
    notification_id: IdInPath,
    request: AuthenticatedRequest,
    resender: Resending,
    data: JSONBody[NewRepeat | None] = None,
) -> Response[Repeated]:
    """Sends a notification again as a new one, which is validated and counts towards your rate limits.

    It gets the edits that were saved in its dead letter. With an `Idempotency-Key`, it is safe to send the
    request again.

    It uses the original's version of the template, or the newest one if the original failed. It is never held
    for a digest. If you repeat an item of a digest and also replay the digest, the user gets the item twice.
    """
    wanted = data or NewRepeat()
    repeated = await resender.repeat(notification_id, wanted, request.user, usage_of(request))
    return Response(repeated, status_code=202, headers={"Location": f"/v1/notifications/{repeated.id}"})

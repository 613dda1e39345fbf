"""The owners of push services' errors. Each service has its own codes beside those of RFC 8030.

404 and 410 remove the device. After an error about our key, the provider with the next key is asked.

Sources:
https://developer.apple.com/documentation/usernotifications/sending-web-push-notifications-in-web-apps-and-browsers,
https://learn.microsoft.com/windows/apps/design/shell/tiles-and-notifications/push-request-response-headers,
https://mozilla-services.github.io/autopush-rs/errors.html
"""

from http import HTTPStatus

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence, Refused
from tidings.delivery.providers.statuses import owner_of_status, requested_delay
from tidings.kit.security.outbound import Fetched

_GONE = {HTTPStatus.NOT_FOUND, HTTPStatus.GONE}
_ABOUT_OUR_KEY = (
    b"VapidPkHashMismatch",  # Apple: the browser subscribed with another key
    b"BadVapidPublicKey",
    b"BadAuthorizationHeader",
    b"UnauthorizedRegistration",  # Google
)
"""Texts in the body if a push service rejects our signature with 400 instead of 401 or 403."""


def refusal(provider: str, reply: Fetched) -> Refused:
    """The classified error. It is about one push service, never about Web Push as a whole."""
    owner = _find_error_owner(reply)
    return Refused(
        provider,
        owner,
        f"HTTP {reply.status} {reply.body[:300].decode(errors='replace')}".rstrip(),
        retry_after=requested_delay(reply.headers, owner),
        dead=reply.status in _GONE,
        elsewhere=owner is ErrorOwner.CREDENTIAL,  # the browser may have subscribed with another key of ours
        evidence=Evidence.RECIPIENT,
    )


def _find_error_owner(reply: Fetched) -> ErrorOwner:
    if reply.status in _GONE:
        return ErrorOwner.RECIPIENT
    if reply.status == HTTPStatus.NOT_ACCEPTABLE:  # Microsoft's 429, with Retry-After
        return ErrorOwner.THROTTLE
    if reply.status == HTTPStatus.BAD_REQUEST and any(word in reply.body for word in _ABOUT_OUR_KEY):
        return ErrorOwner.CREDENTIAL
    return owner_of_status(reply.status)

"""The owners of FCM's errors (HTTP v1).

`UNREGISTERED` and the `DEAD_TOKEN_PHRASES` remove the device. The errors in `ONE_DEVICE` are retried, and
pause no provider. After any other 401, 403 or 404, notifications wait and use no attempt.

Source: https://firebase.google.com/docs/reference/fcm/rest/v1/ErrorCode and the guide to scaling FCM. These
also list the project's quota under QUOTA_EXCEEDED. In fact, Google's API front end reports it, without an
`FcmError` (https://github.com/firebase/firebase-admin-go/issues/719).
"""

from http import HTTPStatus

import msgspec

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence
from tidings.delivery.providers.http import ApiReply, RejectedMessage
from tidings.delivery.providers.statuses import owner_of_status, requested_delay

FCM_ERROR = "type.googleapis.com/google.firebase.fcm.v1.FcmError"
QUOTA_SECONDS = 60.0
DEAD_TOKEN_PHRASES = ("not a valid FCM registration token", "APNs device token is disabled")
"""Only these texts distinguish a dead token from wrong content: both have the code INVALID_ARGUMENT."""
OTHER_SENDER = "SENDER_ID_MISMATCH"
DEVICE_QUOTA = "QUOTA_EXCEEDED"
NO_KEY = frozenset({"THIRD_PARTY_AUTH_ERROR", "APNS_AUTH_ERROR"})
"""Errors that only affect Apple's devices or browsers: FCM lacks a valid key for their push services."""
ONE_DEVICE = NO_KEY | {OTHER_SENDER, DEVICE_QUOTA}
"""Errors that do not affect the project's other devices, or at least not its Android devices."""
REMEDY = (
    "Firebase has no valid APNs key, or Web Push certificate, for this device's app: see Cloud Messaging in "
    "the Firebase console"
)

_BY_CODE = {
    "UNREGISTERED": ErrorOwner.RECIPIENT,
    OTHER_SENDER: ErrorOwner.CREDENTIAL,
    **dict.fromkeys(NO_KEY, ErrorOwner.CREDENTIAL),
    DEVICE_QUOTA: ErrorOwner.THROTTLE,
}


class _Detail(msgspec.Struct):
    type: str = msgspec.field(name="@type", default="")
    error_code: str = msgspec.field(name="errorCode", default="")


class _Error(msgspec.Struct):
    message: str = ""
    status: str = ""
    details: list[_Detail] = []


class _Body(msgspec.Struct):
    error: _Error = msgspec.field(default_factory=_Error)


def rejection(reply: ApiReply) -> RejectedMessage:
    """The classified error. If the body cannot be read, the HTTP status decides."""
    body = reply.decoded(_Body)
    error = body.error if body else _Error()
    code = next((detail.error_code for detail in error.details if detail.type == FCM_ERROR), "")
    owner = _find_error_owner(reply.status, code, error.message)
    text = f"{code or error.status}: {error.message}" if body else reply.text
    return RejectedMessage(
        owner,
        # Google's own message is often about our access token, which is fine.
        f"{REMEDY}. {text}" if code in NO_KEY else text,
        wait=requested_delay(reply.headers, owner)
        or (QUOTA_SECONDS if owner is ErrorOwner.THROTTLE else None),
        dead=owner is ErrorOwner.RECIPIENT,
        evidence=_find_evidence(code, error.status),
        elsewhere=code == OTHER_SENDER,
    )


def _find_evidence(code: str, status: str) -> Evidence | None:
    """Whom an error affects, by FCM's code and Google's name for the status; None if they do not tell."""
    if code in ONE_DEVICE:
        return Evidence.RECIPIENT
    # Google checks the project and our permission before FCM reads the message and adds its code.
    return Evidence.PROVIDER if not code and status in {"PERMISSION_DENIED", "NOT_FOUND"} else None


def _find_error_owner(status: int, code: str, text: str) -> ErrorOwner:
    if code in _BY_CODE:
        return _BY_CODE[code]
    if status == HTTPStatus.BAD_REQUEST and any(phrase in text for phrase in DEAD_TOKEN_PHRASES):
        return ErrorOwner.RECIPIENT
    # For an unknown project, FCM responds with 404 without UNREGISTERED. The token is not the cause.
    return owner_of_status(status)

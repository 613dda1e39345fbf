"""Google's error bodies (google.rpc.Status as JSON), with the texts of FCM.

https://firebase.google.com/docs/reference/fcm/rest/v1/ErrorCode, https://cloud.google.com/apis/design/errors
"""

from collections.abc import Sequence
from typing import Any, Literal

import msgspec

from tidings.lab.simulator.providers.http import ApiError, Reply, json_reply, phrase, wait_header

_FCM_ERROR = "type.googleapis.com/google.firebase.fcm.v1.FcmError"
_BAD_REQUEST = "type.googleapis.com/google.rpc.BadRequest"
_ERROR_INFO = "type.googleapis.com/google.rpc.ErrorInfo"
_EXPECTED = (
    "Expected OAuth 2 access token, login cookie or other valid authentication credential. "
    "See https://developers.google.com/identity/sign-in/web/devconsole-project."
)

DeviceError = Literal["THIRD_PARTY_AUTH_ERROR", "QUOTA_EXCEEDED"]
"""Errors about one device. Without these codes, their status has another meaning."""

# status -> (gRPC status, FCM error code, text)
_PLAIN = {
    400: ("INVALID_ARGUMENT", "INVALID_ARGUMENT", "Request contains an invalid argument."),
    403: ("PERMISSION_DENIED", "SENDER_ID_MISMATCH", "SenderId mismatch"),
    404: ("NOT_FOUND", "UNREGISTERED", "Requested entity was not found."),
    500: ("INTERNAL", "INTERNAL", "Internal error encountered."),
    503: ("UNAVAILABLE", "UNAVAILABLE", "The service is currently unavailable."),
}
OF_ONE_DEVICE = {
    "THIRD_PARTY_AUTH_ERROR": (401, "UNAUTHENTICATED", "Auth error from APNS or Web Push Service"),
    "QUOTA_EXCEEDED": (429, "RESOURCE_EXHAUSTED", "Device message rate exceeded"),
}


class FieldViolation(msgspec.Struct, frozen=True):
    """An invalid field: its path in the request, and Google's text."""

    field: str
    description: str


def _google_error(
    code: int,
    status: str,
    message: str,
    details: Sequence[dict[str, Any]] = (),
    *,
    headers: dict[str, str] | None = None,
) -> ApiError:
    error = {"code": code, "message": message, "status": status, **({"details": details} if details else {})}
    return ApiError(json_reply(code, {"error": error}, headers))


def _error_info(reason: str, metadata: dict[str, str], domain: str = "googleapis.com") -> dict[str, Any]:
    return {"@type": _ERROR_INFO, "reason": reason, "domain": domain, "metadata": metadata}


def fcm_error(code: int, message: str | None = None, *, retry_after: int | None = None) -> ApiError:
    """FCM's usual response with this HTTP status. 502 and 504 come from the front end."""
    headers = wait_header(retry_after)
    if code not in _PLAIN:
        # If no server behind Google's front end responds, the response is HTML instead of JSON.
        page = f"<!DOCTYPE html><html lang=en><title>Error {code}</title><p>{code}. This is an error."
        return ApiError(Reply(code, page.encode(), headers, "text/html"))
    status, error_code, text = _PLAIN[code]
    detail = {"@type": _FCM_ERROR, "errorCode": error_code}
    return _google_error(code, status, message or text, [detail], headers=headers)


def device_error(error: DeviceError, *, retry_after: int | None = None) -> ApiError:
    """FCM's response if Apple's or a browser's push service rejects its key, or a device gets too much."""
    code, status, message = OF_ONE_DEVICE[error]
    detail = {"@type": _FCM_ERROR, "errorCode": error}
    return _google_error(code, status, message, [detail], headers=wait_header(retry_after))


def quota_exceeded(project: str, *, retry_after: int | None = None) -> ApiError:
    """The 429 for a whole project. It comes from Google's front end, without an FCM error code.

    https://github.com/firebase/firebase-admin-go/issues/719
    """
    metadata = {
        "service": "fcm.googleapis.com",
        "quota_metric": "fcm.googleapis.com/send_requests",
        "quota_limit": "SendsPerMinutePerProject",
        "quota_limit_value": "600000",
        "consumer": f"projects/{project}",
    }
    info = _error_info("RATE_LIMIT_EXCEEDED", metadata)
    message = (
        "Quota exceeded for quota metric 'Send requests' and limit 'Send requests per minute' of service "
        f"'fcm.googleapis.com' for consumer 'project_number:{project}'."
    )
    return _google_error(429, "RESOURCE_EXHAUSTED", message, [info], headers=wait_header(retry_after))


def malformed(violations: Sequence[FieldViolation], *details: dict[str, Any]) -> ApiError:
    """The 400 for a request with an unknown format, which is rejected before FCM reads it."""
    message = "\n".join(violation.description for violation in violations)
    fields = {"@type": _BAD_REQUEST, "fieldViolations": violations}
    return _google_error(400, "INVALID_ARGUMENT", message, [*details, fields])


def invalid_message(field: str, message: str) -> ApiError:
    """The 400 for a message with the right format that FCM rejects."""
    return malformed([FieldViolation(field, message)], {"@type": _FCM_ERROR, "errorCode": "INVALID_ARGUMENT"})


def unreadable(message: str) -> ApiError:
    """The 400 for a body that is not valid JSON."""
    return _google_error(400, "INVALID_ARGUMENT", f"Invalid JSON payload received. {message}")


def unauthenticated(reason: str, *, retry_after: int | None = None) -> ApiError:
    """The 401. `reason` is a value of google.api.ErrorReason, such as ACCESS_TOKEN_EXPIRED."""
    missing = reason == "CREDENTIALS_MISSING"
    first = "Request is missing required" if missing else "Request had invalid"
    message = f"{first} authentication credential{'' if missing else 's'}. {_EXPECTED}"
    metadata = {"service": "fcm.googleapis.com", "method": "google.firebase.fcm.v1.FcmService.SendMessage"}
    info = _error_info(reason, metadata)
    challenge = 'Bearer realm="https://accounts.google.com/"' + ("" if missing else ', error="invalid_token"')
    headers = {"WWW-Authenticate": challenge, **wait_header(retry_after)}
    return _google_error(401, "UNAUTHENTICATED", message, [info], headers=headers)


def wrong_project(project: str) -> ApiError:
    """The 403 for a project that the credential does not belong to."""
    resource = f"//cloudresourcemanager.googleapis.com/projects/{project}"
    permission = "cloudmessaging.messages.create"
    metadata = {"permission": permission, "resource": f"projects/{project}"}
    info = _error_info("IAM_PERMISSION_DENIED", metadata, "cloudresourcemanager.googleapis.com")
    message = f"Permission '{permission}' denied on resource '{resource}' (or it may not exist)."
    return _google_error(403, "PERMISSION_DENIED", message, [info])


def refusal(code: int, _text: str) -> ApiError:
    """An error of the web framework (a body that is too large), in Google's format."""
    return _google_error(code, "INVALID_ARGUMENT", phrase(code))

"""Google's error bodies (google.rpc.Status as JSON), with the texts of FCM.

https://firebase.google.com/docs/reference/fcm/rest/v1/ErrorCode, https://cloud.google.com/apis/design/errors
"""

from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, Literal

import msgspec
from litestar import Request, Response
from litestar.exceptions import HTTPException

from tidings.lab.simulator.providers.http import wait_header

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


class GoogleError(Exception):
    """An error response of a Google API."""

    def __init__(
        self,
        code: int,
        status: str,
        message: str,
        details: Sequence[dict[str, Any]] = (),
        *,
        headers: dict[str, str] | None = None,
    ) -> None:
        super().__init__(message)
        self.code = code
        self.headers = headers or {}
        self.body: dict[str, Any] = {"code": code, "message": message, "status": status}
        if details:
            self.body["details"] = list(details)


class FrontEndError(Exception):
    """The response of Google's front end if no server behind it responds: HTML instead of JSON."""

    def __init__(self, code: int, headers: dict[str, str]) -> None:
        super().__init__(f"{code}")
        self.code = code
        self.headers = headers


def fcm_error(code: int, message: str | None = None, *, retry_after: int | None = None) -> Exception:
    """FCM's usual response with this HTTP status. 502 and 504 come from the front end."""
    headers = wait_header(retry_after)
    if code not in _PLAIN:
        return FrontEndError(code, headers)
    status, error_code, text = _PLAIN[code]
    detail = {"@type": _FCM_ERROR, "errorCode": error_code}
    return GoogleError(code, status, message or text, [detail], headers=headers)


def device_error(error: DeviceError, *, retry_after: int | None = None) -> GoogleError:
    """FCM's response if Apple's or a browser's push service rejects its key, or a device gets too much."""
    code, status, message = OF_ONE_DEVICE[error]
    detail = {"@type": _FCM_ERROR, "errorCode": error}
    return GoogleError(code, status, message, [detail], headers=wait_header(retry_after))


def quota_exceeded(project: str, *, retry_after: int | None = None) -> GoogleError:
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
    info = {
        "@type": _ERROR_INFO,
        "reason": "RATE_LIMIT_EXCEEDED",
        "domain": "googleapis.com",
        "metadata": metadata,
    }
    message = (
        "Quota exceeded for quota metric 'Send requests' and limit 'Send requests per minute' of service "
        f"'fcm.googleapis.com' for consumer 'project_number:{project}'."
    )
    return GoogleError(429, "RESOURCE_EXHAUSTED", message, [info], headers=wait_header(retry_after))


def malformed(violations: Sequence[FieldViolation]) -> GoogleError:
    """The 400 for a request with an unknown format, which is rejected before FCM reads it."""
    message = "\n".join(violation.description for violation in violations)
    return GoogleError(400, "INVALID_ARGUMENT", message, [_bad_request(violations)])


def invalid_message(field: str, message: str) -> GoogleError:
    """The 400 for a message with the right format that FCM rejects."""
    details = [
        {"@type": _FCM_ERROR, "errorCode": "INVALID_ARGUMENT"},
        _bad_request([FieldViolation(field, message)]),
    ]
    return GoogleError(400, "INVALID_ARGUMENT", message, details)


def unreadable(message: str) -> GoogleError:
    """The 400 for a body that is not valid JSON."""
    return GoogleError(400, "INVALID_ARGUMENT", f"Invalid JSON payload received. {message}")


def unauthenticated(reason: str, *, retry_after: int | None = None) -> GoogleError:
    """The 401. `reason` is a value of google.api.ErrorReason, such as ACCESS_TOKEN_EXPIRED."""
    missing = reason == "CREDENTIALS_MISSING"
    first = "Request is missing required" if missing else "Request had invalid"
    message = f"{first} authentication credential{'' if missing else 's'}. {_EXPECTED}"
    metadata = {
        "service": "fcm.googleapis.com",
        "method": "google.firebase.fcm.v1.FcmService.SendMessage",
    }
    info = {"@type": _ERROR_INFO, "reason": reason, "domain": "googleapis.com", "metadata": metadata}
    challenge = 'Bearer realm="https://accounts.google.com/"' + ("" if missing else ', error="invalid_token"')
    headers = {"WWW-Authenticate": challenge, **wait_header(retry_after)}
    return GoogleError(401, "UNAUTHENTICATED", message, [info], headers=headers)


def wrong_project(project: str) -> GoogleError:
    """The 403 for a project that the credential does not belong to."""
    resource = f"//cloudresourcemanager.googleapis.com/projects/{project}"
    permission = "cloudmessaging.messages.create"
    info = {
        "@type": _ERROR_INFO,
        "reason": "IAM_PERMISSION_DENIED",
        "domain": "cloudresourcemanager.googleapis.com",
        "metadata": {"permission": permission, "resource": f"projects/{project}"},
    }
    message = f"Permission '{permission}' denied on resource '{resource}' (or it may not exist)."
    return GoogleError(403, "PERMISSION_DENIED", message, [info])


def render_google_error(_request: Request[Any, Any, Any], error: GoogleError) -> Response[dict[str, Any]]:
    return Response({"error": error.body}, status_code=error.code, headers=error.headers)


def render_front_end_error(_request: Request[Any, Any, Any], error: FrontEndError) -> Response[str]:
    page = f"<!DOCTYPE html><html lang=en><title>Error {error.code}</title><p>{error.code}. This is an error."
    return Response(page, status_code=error.code, headers=error.headers, media_type="text/html")


def render_refusal(request: Request[Any, Any, Any], error: HTTPException) -> Response[dict[str, Any]]:
    """An error of the web framework (a body that is too large), in Google's format."""
    message = HTTPStatus(error.status_code).phrase
    return render_google_error(request, GoogleError(error.status_code, "INVALID_ARGUMENT", message))


def _bad_request(violations: Sequence[FieldViolation]) -> dict[str, Any]:
    return {"@type": _BAD_REQUEST, "fieldViolations": [msgspec.to_builtins(each) for each in violations]}

"""Expo's errors for a whole request, and for a single push."""

from typing import Any, TypeVar

from litestar import Request

from tidings.lab.simulator.faults import ApiFault
from tidings.lab.simulator.providers.http import API_KEY, ApiError, json_reply, phrase, wait_header
from tidings.lab.simulator.providers.requests import MisshapenBody, UnreadableBody, read_json

T = TypeVar("T")

PUSH_ERRORS = {
    "dead": ("DeviceNotRegistered", '"{token}" is not a registered push notification recipient'),
    "rate": ("MessageRateExceeded", "Messages are sent too frequently to this device"),
    "mismatch": ("MismatchSenderId", "The FCM server key is of another sender than the device's"),
    "credentials": ("InvalidCredentials", "The push credentials of the app are invalid or missing"),
}
"""Errors for tokens whose brackets begin with such a word: in the ticket for `ExponentPushToken[dead...]`, in
the receipt for `ExponentPushToken[later-dead...]`."""


class ExpoFault(ApiFault, frozen=True, kw_only=True, tag_field="provider", tag="expo"):
    """A fault of Expo's push service. The results in single tickets depend on their tokens."""


class ExpoReceiptsFault(ApiFault, frozen=True, kw_only=True, tag_field="provider", tag="expo_receipts"):
    """A fault of Expo's receipts. The results in single receipts depend on the tokens of their pushes."""


def push_error(inside: str, token: str) -> dict[str, Any] | None:
    """The error that the text in the brackets asks for; None if there is none."""
    for word, (error, message) in PUSH_ERRORS.items():
        if inside.startswith(word):
            return refused(error, message.format(token=token))
    return None


def refused(error: str, message: str) -> dict[str, Any]:
    """A ticket or a receipt with an error."""
    return {"status": "error", "message": message, "details": {"error": error}}


def check_key(request: Request[Any, Any, Any]) -> None:
    """Check the access token. A missing one is fine, as for a project without enhanced security.

    Raises:
        ApiError: the access token is wrong.
    """
    if request.headers.get("authorization") not in {None, f"Bearer {API_KEY}"}:
        raise expo_error(401, "UNAUTHORIZED", "The bearer token is invalid")


def expo_error(status: int, code: str, message: str, headers: dict[str, str] | None = None) -> ApiError:
    return ApiError(json_reply(status, {"errors": [{"code": code, "message": message}]}, headers))


def fault_error(fault: ExpoFault | ExpoReceiptsFault, status: int) -> ApiError:
    codes = {400: "VALIDATION_ERROR", 401: "UNAUTHORIZED", 429: "TOO_MANY_REQUESTS"}
    headers = wait_header(fault.retry_after)
    return expo_error(status, codes.get(status, "INTERNAL_SERVER_ERROR"), phrase(status), headers)


def invalid(status: int, message: str) -> ApiError:
    return expo_error(status, "VALIDATION_ERROR", message)


def read(body: bytes, shape: type[T]) -> T:
    """The body as a value of `shape`. Raises `ApiError` if it has another format."""
    try:
        return read_json(body, shape)
    except UnreadableBody as error:
        raise invalid(400, "The request body is not valid JSON") from error
    except MisshapenBody as error:
        raise invalid(400, f'"{error.path}" {error.words}') from error

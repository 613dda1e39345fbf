"""The owners of Expo's errors: for a whole request, or for one push, in its ticket or receipt.

`DeviceNotRegistered` removes the device. In a receipt, `MessageRateExceeded` leads to a retry, and any other
error is a bounce for this device.

Source: https://docs.expo.dev/push-notifications/sending-notifications/#errors
"""

from http import HTTPStatus
from typing import Any

import msgspec

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence
from tidings.delivery.providers.http import ApiReply, RejectedMessage
from tidings.delivery.providers.statuses import owner_of_status

NO_KEY = "InvalidCredentials"
_BY_ERROR = {
    "DeviceNotRegistered": ErrorOwner.RECIPIENT,
    "MessageTooBig": ErrorOwner.CONTENT,
    "MessageRateExceeded": ErrorOwner.THROTTLE,
    "MismatchSenderId": ErrorOwner.CREDENTIAL,
    NO_KEY: ErrorOwner.CREDENTIAL,
    "ExpoError": ErrorOwner.OUTAGE,
    "ProviderError": ErrorOwner.OUTAGE,
}
_ONE_DEVICE = frozenset({"MessageRateExceeded", "MismatchSenderId", NO_KEY})
"""Errors that do not affect all other devices: credentials belong to one platform, and for a project's limit,
Expo rejects the whole request."""
_BY_CODE = {"TOO_MANY_REQUESTS": ErrorOwner.THROTTLE, "UNAUTHORIZED": ErrorOwner.CREDENTIAL}


class ExpoVerdict(msgspec.Struct):
    """The result of one push in a ticket or a receipt: `ok`, or `error` with a code in the details."""

    status: str = ""
    id: str | None = None
    message: str = ""
    details: dict[str, Any] | None = None

    @property
    def error(self) -> str:
        """The code of the error; empty if there is none."""
        return str((self.details or {}).get("error", ""))


def rejected_push(verdict: ExpoVerdict) -> RejectedMessage:
    """The error in a ticket or a receipt."""
    owner = _BY_ERROR.get(verdict.error, ErrorOwner.CONTENT)
    return RejectedMessage(
        owner,
        f"{verdict.error}: {verdict.message}",
        dead=owner is ErrorOwner.RECIPIENT,
        evidence=Evidence.RECIPIENT if verdict.error in _ONE_DEVICE else None,
    )


def rejected_request(reply: ApiReply) -> RejectedMessage | None:
    """The error of a request that Expo rejected as a whole; None for others."""
    errors = (reply.decoded(_Errors) or _Errors()).errors
    if reply.status == HTTPStatus.OK and not errors:
        return None
    by_status = ErrorOwner.CONTENT if reply.status == HTTPStatus.OK else owner_of_status(reply.status)
    code = errors[0].code if errors else ""
    # Expo responds to an invalid access token with 401. A valid one may lack access to this device's project.
    is_other_project = code == "UNAUTHORIZED" and reply.status != HTTPStatus.UNAUTHORIZED
    return RejectedMessage(_BY_CODE.get(code, by_status), reply.text, elsewhere=is_other_project)


class _RequestError(msgspec.Struct):
    code: str = ""


class _Errors(msgspec.Struct):
    errors: list[_RequestError] = []

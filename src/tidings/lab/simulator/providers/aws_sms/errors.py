"""The exceptions of AWS End User Messaging.

https://docs.aws.amazon.com/pinpoint/latest/apireference_smsvoicev2/API_SendTextMessage.html#API_SendTextMessage_Errors
"""

from collections.abc import Mapping
from typing import Final, Literal
from uuid import uuid4

from tidings.lab.simulator.providers.http import ApiError, json_reply

AwsSmsError = Literal[
    "AccessDeniedException",
    "ConflictException",
    "InternalServerException",
    "ResourceNotFoundException",
    "ServiceQuotaExceededException",
    "ThrottlingException",
    "ValidationException",
]

_MESSAGES: Final[dict[AwsSmsError, str]] = {
    "AccessDeniedException": "The request was denied because you don't have sufficient permissions.",
    "ConflictException": "Your request has conflicting operations.",
    "InternalServerException": "The API encountered an unexpected error and couldn't complete the request.",
    "ResourceNotFoundException": "A requested resource couldn't be found.",
    "ServiceQuotaExceededException": "The request would cause a service quota to be exceeded.",
    "ThrottlingException": "An error that occurred because too many requests were sent.",
    "ValidationException": "A validation exception for a field.",
}


def aws_sms_error(
    name: str,
    message: str | None = None,
    *,
    status: int | None = None,
    headers: Mapping[str, str] | None = None,
    **more: object,
) -> ApiError:
    """An exception by its name. `more` are its other fields, such as `Reason`."""
    known = next((text for error, text in _MESSAGES.items() if error == name), "")
    body = {"__type": name, "Message": message or known, **more}
    usual = 500 if name == "InternalServerException" else 400
    return ApiError(json_reply(status or usual, body, {"x-amzn-RequestId": str(uuid4()), **(headers or {})}))

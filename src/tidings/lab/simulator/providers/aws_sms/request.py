"""The requests and exceptions of AWS End User Messaging, with the limits of the service model.

https://docs.aws.amazon.com/pinpoint/latest/apireference_smsvoicev2/API_SendTextMessage.html
https://docs.aws.amazon.com/pinpoint/latest/apireference_smsvoicev2/API_SendTextMessage.html#API_SendTextMessage_Errors
"""

from collections.abc import Mapping
from typing import Annotated, Final, Literal, TypeVar
from uuid import uuid4

import msgspec
from msgspec import Meta

from tidings.lab.simulator.providers.http import ApiError, json_reply
from tidings.lab.simulator.providers.requests import MisshapenBody, UnreadableBody, read_json

T = TypeVar("T")

PhoneNumber = Annotated[str, Meta(max_length=20, pattern=r"^\+?[1-9][0-9]{1,18}$")]
Identity = Annotated[str, Meta(max_length=256, pattern=r"^[A-Za-z0-9_:/+-]+$")]
ContextKey = Annotated[str, Meta(max_length=100, pattern=r"^\S+$")]
ContextValue = Annotated[str, Meta(max_length=800, pattern=r"^(?!\s)[\s\S]+(?<!\s)$")]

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


class SendTextMessage(msgspec.Struct, frozen=True, rename="pascal"):
    """A text message. Without a configuration set, it has no events."""

    destination_phone_number: PhoneNumber
    origination_identity: Identity | None = None
    message_body: Annotated[str, Meta(max_length=1600, pattern=r"^(?!\s*$)[\s\S]+$")] | None = None
    message_type: Literal["TRANSACTIONAL", "PROMOTIONAL"] | None = None
    configuration_set_name: Identity | None = None
    max_price: (
        Annotated[str, Meta(min_length=2, max_length=8, pattern=r"^[0-9]{0,2}\.[0-9]{1,5}$")] | None
    ) = None
    time_to_live: Annotated[int, Meta(ge=5, le=259_200)] | None = None
    context: Annotated[dict[ContextKey, ContextValue], Meta(max_length=5)] = {}
    dry_run: bool = False


class OptedOutNumber(msgspec.Struct, frozen=True, rename="pascal"):
    """A number on an opt-out list."""

    opt_out_list_name: Identity
    opted_out_number: PhoneNumber


class OptedOutNumbers(msgspec.Struct, frozen=True, rename="pascal"):
    """A search in an opt-out list. Without numbers, it returns all of them."""

    opt_out_list_name: Identity
    opted_out_numbers: list[PhoneNumber] = []


class NoParameters(msgspec.Struct, frozen=True):
    """A request whose parameters the simulator ignores."""


def read(body: bytes, kind: type[T]) -> T:
    """The parameters of a request.

    Raises:
        ApiError: a parameter is missing or not valid.
    """
    try:
        return read_json(body, kind)
    except UnreadableBody as error:
        raise aws_sms_error("SerializationException", "Could not parse the request body") from error
    except MisshapenBody as error:
        field = {"Name": error.path, "Message": error.words}
        reason = "FIELD_VALIDATION_FAILED"
        raise aws_sms_error("ValidationException", error.words, Reason=reason, Fields=[field]) from error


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

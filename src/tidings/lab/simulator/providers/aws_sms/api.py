"""AWS End User Messaging: one address for all operations, which a header selects.

The requests and exceptions have the limits of the service model.
https://docs.aws.amazon.com/pinpoint/latest/apireference_smsvoicev2/Welcome.html
https://docs.aws.amazon.com/pinpoint/latest/apireference_smsvoicev2/API_SendTextMessage.html
https://docs.aws.amazon.com/pinpoint/latest/apireference_smsvoicev2/API_SendTextMessage.html#API_SendTextMessage_Errors
"""

from collections.abc import Mapping
from datetime import datetime
from typing import Annotated, Any, Final, Literal
from uuid import uuid4

import msgspec
from litestar import Request, Response, post
from litestar.di import NamedDependency
from msgspec import Meta

from tidings.kit.ids import now
from tidings.lab.simulator.faults import SmsFault
from tidings.lab.simulator.phones.messages import OWN_NUMBER, ArrivedSms, OptOuts
from tidings.lab.simulator.phones.parts import parts_of
from tidings.lab.simulator.providers.aws.sigv4 import NotSigned, signed_body
from tidings.lab.simulator.providers.aws.sns import Sns
from tidings.lab.simulator.providers.aws_sms.webhook import OPT_OUT_LIST, PRICE_OF_PART, aws_sms_events
from tidings.lab.simulator.providers.http import ApiError, json_reply, provider_api, wait_header
from tidings.lab.simulator.providers.requests import MisshapenBody, UnreadableBody, read_json
from tidings.lab.simulator.providers.sms import SmsResponder

PhoneNumber = Annotated[str, Meta(max_length=20, pattern=r"^\+?[1-9][0-9]{1,18}$")]
Identity = Annotated[str, Meta(max_length=256, pattern=r"^[A-Za-z0-9_:/+-]+$")]
ContextKey = Annotated[str, Meta(max_length=100, pattern=r"^\S+$")]
ContextValue = Annotated[str, Meta(max_length=800, pattern=r"^(?!\s)[\s\S]+(?<!\s)$")]


_MESSAGES: Final = {
    "AccessDeniedException": "The request was denied because you don't have sufficient permissions.",
    "ConflictException": "Your request has conflicting operations.",
    "InternalServerException": "The API encountered an unexpected error and couldn't complete the request.",
    "ResourceNotFoundException": "A requested resource couldn't be found.",
    "ServiceQuotaExceededException": "The request would cause a service quota to be exceeded.",
    "ThrottlingException": "An error that occurred because too many requests were sent.",
    "ValidationException": "A validation exception for a field.",
}
AwsSmsError: Any = Literal[tuple(_MESSAGES)]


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


def read[T](body: bytes, kind: type[T]) -> T:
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
    body = {"__type": name, "Message": message or _MESSAGES.get(name, ""), **more}
    usual = 500 if name == "InternalServerException" else 400
    return ApiError(json_reply(status or usual, body, {"x-amzn-RequestId": str(uuid4()), **(headers or {})}))


_TARGET: Final = "PinpointSMSVoiceV2."
_BY_STATUS: Final = {
    403: "AccessDeniedException",
    404: "ResourceNotFoundException",
    429: "ThrottlingException",
    500: "InternalServerException",
}

_ARN: Final = "arn:aws:sms-voice:us-east-1:000000000000"
_LIST: Final = {"OptOutListArn": f"{_ARN}:opt-out-list/{OPT_OUT_LIST}", "OptOutListName": OPT_OUT_LIST}
_CREATED_AT: Final = int(now().timestamp())
_NUMBER: Final = {
    "PhoneNumberArn": f"{_ARN}:phone-number/phone-simulator",
    "PhoneNumberId": "phone-simulator",
    "PhoneNumber": OWN_NUMBER,
    "Status": "ACTIVE",
    "IsoCountryCode": "US",
    "MessageType": "TRANSACTIONAL",
    "NumberCapabilities": ["SMS"],
    "NumberType": "TEN_DLC",
    "MonthlyLeasingPrice": "1.00",
    "TwoWayEnabled": True,
    "SelfManagedOptOutsEnabled": False,
    "OptOutListName": OPT_OUT_LIST,
    "DeletionProtectionEnabled": False,
    "CreatedTimestamp": _CREATED_AT,
}
_DESCRIPTIONS: Final[dict[str, dict[str, Any]]] = {
    "DescribeAccountAttributes": {"AccountAttributes": [{"Name": "ACCOUNT_TIER", "Value": "PRODUCTION"}]},
    "DescribePhoneNumbers": {"PhoneNumbers": [_NUMBER]},
    "DescribeOptOutLists": {"OptOutLists": [{**_LIST, "CreatedTimestamp": _CREATED_AT}]},
}
"""The operations whose results never change."""


class AwsSmsFault(SmsFault, frozen=True, kw_only=True, tag_field="provider", tag="aws-sms"):
    """A fault of SendTextMessage. `error` is the name of the exception, and `reason` its reason."""

    error: AwsSmsError | None = None
    reason: str | None = None
    field: Annotated[str, Meta(description="name this field of the request as invalid")] | None = None

    @property
    def refusal(self) -> int | None:
        """The status with which the message is rejected."""
        return 400 if self.error and self.status is None else self.status


@post("/", status_code=200, operation_id="sendWithAws", summary="AWS End User Messaging: all operations")
async def operate(
    request: Request[Any, Any, Any],
    sms_responder: NamedDependency[SmsResponder],
    opt_outs: NamedDependency[OptOuts],
    sns: NamedDependency[Sns],
) -> Response[bytes]:
    """The operation in `X-Amz-Target`. The request must be signed (Signature Version 4)."""
    try:
        body = await signed_body(request, service="sms-voice")
    except NotSigned as error:
        raise aws_sms_error(error.error, error.words) from error
    operation = request.headers.get("x-amz-target", "").removeprefix(_TARGET)
    if operation != "SendTextMessage":
        return json_reply(200, answer(operation, body, opt_outs)).response()
    asked = read(body, SendTextMessage)
    _check_message(asked, opt_outs)
    sms = ArrivedSms(
        provider="aws-sms",
        sender=asked.origination_identity or OWN_NUMBER,
        to=asked.destination_phone_number,
        text=asked.message_body or "",
        reference=str(uuid4()),
        custom=asked.context,
    )
    reply = json_reply(200, {"MessageId": sms.reference})
    if asked.dry_run:
        return reply.response()
    return await sms_responder.serve(
        request,
        AwsSmsFault,
        sms,
        refuse=_fault_error,
        take=lambda: reply,
        events=lambda: list(aws_sms_events(sms, sns)) if asked.configuration_set_name else [],
    )


def _check_message(asked: SendTextMessage, opt_outs: OptOuts) -> None:
    phone = asked.destination_phone_number
    if asked.message_body is None:
        raise aws_sms_error("ValidationException", Reason="MISSING_PARAMETER")
    if phone in opt_outs.blocked("aws-sms", OPT_OUT_LIST):
        raise aws_sms_error(
            "ConflictException",
            Reason="DESTINATION_PHONE_NUMBER_OPTED_OUT",
            ResourceType="opted-out-number",
            ResourceId=phone,
        )
    price = len(parts_of(asked.message_body).parts) * PRICE_OF_PART
    if asked.max_price and price > float(asked.max_price):
        raise aws_sms_error("ValidationException", Reason="PRICE_OVER_THRESHOLD")


def _fault_error(fault: AwsSmsFault, status: int) -> ApiError:
    usual = "ValidationException" if status < 500 else "InternalServerException"  # noqa: PLR2004 - server errors
    name = fault.error or _BY_STATUS.get(status, usual)
    more: dict[str, Any] = {"Reason": fault.reason} if fault.reason else {}
    if fault.field:
        more["Fields"] = [{"Name": fault.field, "Message": "The value is not valid."}]
    return aws_sms_error(name, status=status, headers=wait_header(fault.retry_after), **more)


def _build_status_error(status: int, text: str) -> ApiError:
    return aws_sms_error(_BY_STATUS.get(status, "ValidationException"), text, status=status)


aws_sms_routes = provider_api("/aws-sms", [operate], _build_status_error)


def answer(operation: str, body: bytes, opt_outs: OptOuts) -> dict[str, Any]:
    """The result of an operation.

    Raises:
        ApiError: the simulator does not know the operation, or a parameter is not valid.
    """
    if operation in _DESCRIPTIONS:
        read(body, NoParameters)
        return _DESCRIPTIONS[operation]
    blocked = opt_outs.blocked("aws-sms", OPT_OUT_LIST)
    match operation:
        case "DescribeOptedOutNumbers":
            search = read(body, OptedOutNumbers)
            _check_list(search.opt_out_list_name)
            phones = search.opted_out_numbers or blocked
            return {**_LIST, "OptedOutNumbers": [_describe_opt_out(blocked, phone) for phone in phones]}
        case "PutOptedOutNumber" | "DeleteOptedOutNumber":
            asked = read(body, OptedOutNumber)
            _check_list(asked.opt_out_list_name)
            if operation == "PutOptedOutNumber":
                blocked.setdefault(asked.opted_out_number, now())
            entry = _describe_opt_out(blocked, asked.opted_out_number)
            if operation == "DeleteOptedOutNumber":
                del blocked[asked.opted_out_number]
            return {**_LIST, **entry}
    raise aws_sms_error("UnknownOperationException", f"The simulator does not imitate {operation}")


def _check_list(name: str) -> None:
    if name not in {OPT_OUT_LIST, _LIST["OptOutListArn"]}:
        raise _not_found("opt-out-list", name)


def _not_found(kind: str, name: str) -> Exception:
    return aws_sms_error("ResourceNotFoundException", ResourceType=kind, ResourceId=name)


def _describe_opt_out(blocked: Mapping[str, datetime], phone: str) -> dict[str, Any]:
    if phone not in blocked:
        raise _not_found("opted-out-number", phone)
    since = int(blocked[phone].timestamp())
    return {"OptedOutNumber": phone, "OptedOutTimestamp": since, "EndUserOptedOut": True}

"""The operations that read and change the account: its numbers and its opt-out list."""

from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Any, Final, Literal, cast

from tidings.kit.ids import now
from tidings.lab.simulator.phones.messages import OWN_NUMBER
from tidings.lab.simulator.phones.opt_outs import OptOuts
from tidings.lab.simulator.providers.aws_sms.errors import aws_sms_error
from tidings.lab.simulator.providers.aws_sms.request import (
    NoParameters,
    OptedOutNumber,
    OptedOutNumbers,
    read,
)
from tidings.lab.simulator.providers.aws_sms.webhook import OPT_OUT_LIST

_ARN: Final = "arn:aws:sms-voice:us-east-1:000000000000"
_LIST: Final = {"OptOutListArn": f"{_ARN}:opt-out-list/{OPT_OUT_LIST}", "OptOutListName": OPT_OUT_LIST}
_CREATED_AT: Final = int(now().timestamp())

Operation = Literal[
    "DescribeAccountAttributes",
    "DescribePhoneNumbers",
    "DescribeOptOutLists",
    "DescribeOptedOutNumbers",
    "PutOptedOutNumber",
    "DeleteOptedOutNumber",
]


def answer(operation: str, body: bytes, opt_outs: OptOuts) -> dict[str, Any]:
    """The result of an operation.

    Raises:
        ApiError: the simulator does not know the operation, or a parameter is not valid.
    """
    handler = _OPERATIONS.get(cast("Operation", operation))
    if handler is None:
        raise aws_sms_error("UnknownOperationException", f"The simulator does not imitate {operation}")
    return handler(body, opt_outs)


def _attributes(body: bytes, _opt_outs: OptOuts) -> dict[str, Any]:
    read(body, NoParameters)
    return {"AccountAttributes": [{"Name": "ACCOUNT_TIER", "Value": "PRODUCTION"}]}


def _phone_numbers(body: bytes, _opt_outs: OptOuts) -> dict[str, Any]:
    read(body, NoParameters)
    number = {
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
    return {"PhoneNumbers": [number]}


def _lists(body: bytes, _opt_outs: OptOuts) -> dict[str, Any]:
    read(body, NoParameters)
    return {"OptOutLists": [{**_LIST, "CreatedTimestamp": _CREATED_AT}]}


def _opted_out(body: bytes, opt_outs: OptOuts) -> dict[str, Any]:
    asked = read(body, OptedOutNumbers)
    blocked = opt_outs.blocked("aws-sms", _known(asked.opt_out_list_name))
    for phone in asked.opted_out_numbers:
        if phone not in blocked:
            raise _not_found("opted-out-number", phone)
    return {
        **_LIST,
        "OptedOutNumbers": [_entry(blocked, phone) for phone in asked.opted_out_numbers or blocked],
    }


def _opt_out(body: bytes, opt_outs: OptOuts) -> dict[str, Any]:
    asked = read(body, OptedOutNumber)
    blocked = opt_outs.blocked("aws-sms", _known(asked.opt_out_list_name))
    blocked.setdefault(asked.opted_out_number, now())
    return {**_LIST, **_entry(blocked, asked.opted_out_number)}


def _opt_in(body: bytes, opt_outs: OptOuts) -> dict[str, Any]:
    asked = read(body, OptedOutNumber)
    blocked = opt_outs.blocked("aws-sms", _known(asked.opt_out_list_name))
    if asked.opted_out_number not in blocked:
        raise _not_found("opted-out-number", asked.opted_out_number)
    entry = _entry(blocked, asked.opted_out_number)
    del blocked[asked.opted_out_number]
    return {**_LIST, **entry}


def _known(name: str) -> str:
    if name not in {OPT_OUT_LIST, _LIST["OptOutListArn"]}:
        raise _not_found("opt-out-list", name)
    return OPT_OUT_LIST


def _not_found(kind: str, name: str) -> Exception:
    return aws_sms_error("ResourceNotFoundException", ResourceType=kind, ResourceId=name)


def _entry(blocked: Mapping[str, datetime], phone: str) -> dict[str, Any]:
    since = int(blocked[phone].timestamp())
    return {"OptedOutNumber": phone, "OptedOutTimestamp": since, "EndUserOptedOut": True}


_OPERATIONS: Final[dict[Operation, Callable[[bytes, OptOuts], dict[str, Any]]]] = {
    "DescribeAccountAttributes": _attributes,
    "DescribePhoneNumbers": _phone_numbers,
    "DescribeOptOutLists": _lists,
    "DescribeOptedOutNumbers": _opted_out,
    "PutOptedOutNumber": _opt_out,
    "DeleteOptedOutNumber": _opt_in,
}

"""Callbacks: whether Tidings signed what came in, and what it says."""

import hmac
import time
from base64 import b64decode, b64encode
from binascii import Error as NoBase64
from collections.abc import Mapping
from datetime import datetime
from typing import Any

import msgspec

from tidings_client.configuration import not_configured, read_secret
from tidings_client.errors import Problem, Refused

TOLERANCE_SECONDS = 300
"""An event may be so old, or a clock so wrong."""


class Event(msgspec.Struct, frozen=True, kw_only=True):
    """What happened, such as `notification.bounced`. One that comes twice has the same `id` both times."""

    id: str = ""
    type: str
    timestamp: datetime
    data: dict[str, Any]


def verify_callback(body: bytes, headers: Mapping[str, str], secret: str | None = None) -> Event:
    """The event in a callback's raw `body`. The endpoint's `secret` is TIDINGS_CALLBACK_SECRET unless given.

    Raises:
        Refused: `invalid_signature`: it is not from Tidings, or too old. Answer 401.
    """
    secret = secret or read_secret("TIDINGS_CALLBACK_SECRET")
    if not secret:
        raise not_configured("Set TIDINGS_CALLBACK_SECRET to the secret of the callback endpoint")
    try:
        key = b64decode(secret.removeprefix("whsec_"), validate=True)
    except NoBase64 as error:
        raise not_configured("The callback endpoint's secret is `whsec_` and base64") from error
    given = {name.lower(): value for name, value in headers.items()}
    event_id, timestamp = given.get("webhook-id", ""), given.get("webhook-timestamp", "")
    # As Standard Webhooks has it. There are two signatures for a day after the secret was replaced.
    mac = hmac.digest(key, f"{event_id}.{timestamp}.".encode() + body, "sha256")
    expected = b"v1," + b64encode(mac)
    signatures = given.get("webhook-signature", "").encode().split()
    if not any(hmac.compare_digest(expected, one) for one in signatures):
        raise _build_signature_error("Tidings did not sign this with the endpoint's secret")
    if abs(time.time() - int(timestamp)) > TOLERANCE_SECONDS:
        raise _build_signature_error("It was signed more than five minutes ago, or this clock is wrong")
    return msgspec.structs.replace(msgspec.json.decode(body, type=Event), id=event_id)


def _build_signature_error(message: str) -> Refused:
    return Refused(Problem(code="invalid_signature", detail=message))

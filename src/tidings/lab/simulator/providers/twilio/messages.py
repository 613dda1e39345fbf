"""Twilio's Message resource, and its memory of them.

https://www.twilio.com/docs/messaging/api/message-resource
"""

from datetime import datetime
from email.utils import format_datetime
from typing import Any, Final
from uuid import uuid4

import msgspec

from tidings.lab.simulator.journal import Journal
from tidings.lab.simulator.phones.parts import parts_of

VERSION: Final = "2010-04-01"
ACCOUNT_SID: Final = "AC51301a70000000000000000000000001"
"""The only account."""
MAX_REMEMBERED: Final = 100_000


class TwilioMessage(msgspec.Struct, kw_only=True):
    """A message that an application sent, with its current status."""

    sid: str
    to: str
    sender: str
    body: str
    created_at: datetime
    service_sid: str | None
    status: str
    error: tuple[int, str] | None = None

    def resource(self) -> dict[str, Any]:
        """The message as the API returns it."""
        uri = f"/{VERSION}/Accounts/{ACCOUNT_SID}/Messages/{self.sid}"
        date = format_datetime(self.created_at)
        code, text = self.error or (None, None)
        # Until the service has selected a sender, it is unknown, and so is the number of segments.
        is_undecided = self.status == "accepted"
        return {
            "account_sid": ACCOUNT_SID,
            "api_version": VERSION,
            "body": self.body,
            "date_created": date,
            "date_sent": None if self.status in {"accepted", "queued"} else date,
            "date_updated": date,
            "direction": "outbound-api",
            "error_code": code,
            "error_message": text,
            "from": None if is_undecided else self.sender,
            "messaging_service_sid": self.service_sid,
            "num_media": "0",
            "num_segments": "0" if is_undecided else str(len(parts_of(self.body).parts)),
            "price": None,
            "price_unit": None,
            "sid": self.sid,
            "status": self.status,
            "subresource_uris": {"media": f"{uri}/Media.json"},
            "to": self.to,
            "uri": f"{uri}.json",
        }


class TwilioMessages(Journal[TwilioMessage]):
    """The newest messages."""

    def __init__(self) -> None:
        super().__init__(max_entries=MAX_REMEMBERED)


def new_sid() -> str:
    """An id of 34 characters, as Twilio's are."""
    return f"SM{uuid4().hex}"

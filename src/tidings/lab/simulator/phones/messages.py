"""Stores the text messages that phones received, from all providers, and the replies to them.

Replies with a keyword that providers recognise by default, such as STOP, opt their number out.
"""

import re
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Final, Literal
from uuid import UUID

import msgspec
from litestar.di import NamedDependency

from tidings.kit.ids import now
from tidings.lab.simulator.journal import Journal
from tidings.lab.simulator.phones.parts import Encoding, parts_of

SmsProvider = Literal["sms-gateway", "twilio", "aws-sms"]

_UUID: Final = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
OWN_NUMBER: Final = "+15005550006"
"""The number from which a provider sends if the request names no sender."""

SmsOutcome = Literal["delivered", "unreachable", "unknown", "landline", "blocked", "expired"]

# The last digits are those of Twilio's error code, without a zero: 30003 is an unreachable phone.
_OUTCOMES: Final[dict[str, SmsOutcome]] = {
    "+15005553003": "unreachable",
    "+15005553005": "unknown",
    "+15005553006": "landline",
    "+15005553007": "blocked",
    "+15005553036": "expired",
    # https://docs.aws.amazon.com/sms-voice/latest/userguide/test-phone-numbers.html
    "+14254147167": "blocked",
    "+447860019067": "blocked",
}

Keyword = Literal["STOP", "START", "HELP"]

# https://www.twilio.com/docs/messaging/tutorials/advanced-opt-out
# https://docs.aws.amazon.com/sms-voice/latest/userguide/keywords-required.html
_KEYWORDS: Final[dict[SmsProvider, dict[Keyword, frozenset[str]]]] = {
    "twilio": {
        "STOP": frozenset({"STOP", "UNSUBSCRIBE", "END", "QUIT", "STOPALL", "REVOKE", "OPTOUT", "CANCEL"}),
        "START": frozenset({"START", "YES", "UNSTOP"}),
        "HELP": frozenset({"HELP", "INFO"}),
    },
    # Only a keyword that you register yourself removes a number from the list again.
    "aws-sms": {
        "STOP": frozenset(
            ("ARRET", "CANCEL", "END", "OPT-OUT", "OPTOUT", "QUIT", "REMOVE", "STOP", "TD", "UNSUBSCRIBE")
        ),
        "HELP": frozenset({"HELP"}),
    },
}


class ArrivedSms(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A text message on a phone. `sender` and `to` are written as in the provider's request.

    `reference` is the provider's id for the message, and `custom` the sender's own data. `report_url` is the
    address for its reports, if the request contained one.
    """

    received_at: datetime = msgspec.field(default_factory=now)
    provider: SmsProvider
    sender: str
    to: str
    text: str
    reference: str
    custom: Mapping[str, str] = {}
    report_url: str | None = None


class SmsJournal(Journal[ArrivedSms]):
    """The newest text messages."""

    def newest_of_each_phone(self, limit: int) -> list[tuple[int, ArrivedSms]]:
        """The newest message of each phone with its id, for at most this many phones."""
        found: dict[str, tuple[int, ArrivedSms]] = {}
        for key, sms in self._older_than(None):
            found.setdefault(digits(sms.to), (key, sms))
            if len(found) == limit:
                break
        return list(found.values())


TextMessages = NamedDependency[SmsJournal]


class ReceivedSms(msgspec.Struct, frozen=True, kw_only=True):
    """A text message on a phone, with the number of its parts.

    `reference` is the provider's id for the message. `custom` is the data that the sender added, such as its
    own id.
    """

    id: int
    received_at: datetime
    provider: SmsProvider
    sender: str = msgspec.field(name="from")
    to: str
    text: str
    encoding: Encoding
    parts: int
    reference: str
    custom: Mapping[str, str]


def read_sms(sms_id: int, stored: ArrivedSms) -> ReceivedSms:
    arrived = parts_of(stored.text)
    fields = msgspec.structs.asdict(stored)
    del fields["report_url"]
    return ReceivedSms(id=sms_id, encoding=arrived.encoding, parts=len(arrived.parts), **fields)


def arrivals_of(entries: Iterable[tuple[int, ArrivedSms]]) -> dict[UUID, list[datetime]]:
    """The times at which text messages of each notification arrived."""
    found: dict[UUID, list[datetime]] = {}
    for _, sms in entries:
        if name := _UUID.search(" ".join(sms.custom.values())):
            found.setdefault(UUID(name[0]), []).append(sms.received_at)
    return found


def is_number(sender: str) -> bool:
    """Whether phones can reply to this sender. They cannot reply to a name."""
    return digits(sender).isdecimal()


def digits(number: str) -> str:
    """A number without its plus sign, which some providers leave out."""
    return number.strip(" +")


def outcome_of(number: str) -> SmsOutcome:
    """The outcome of an accepted message to a number in international format, with or without the plus."""
    return _OUTCOMES.get(f"+{number.removeprefix('+')}", "delivered")


class SmsReply(msgspec.Struct, frozen=True, kw_only=True):
    """A text message from a phone to the sender of the message that it `answers`."""

    sent_at: datetime
    phone: str
    text: str
    reference: str
    answers: ArrivedSms
    pictures: int = 0


class ReplyJournal(Journal[SmsReply]):
    """The newest replies."""


class OptOuts:
    """The numbers that a provider blocks, and since when, for each of its senders or lists."""

    def __init__(self) -> None:
        self._lists: dict[tuple[SmsProvider, str], dict[str, datetime]] = {}

    def follow(self, provider: SmsProvider, sender: str, phone: str, text: str) -> Keyword | None:
        """Block or unblock a number if its text is a keyword. Returns the kind of the keyword."""
        word = text.strip().upper()
        kinds = _KEYWORDS.get(provider, {}).items()
        found = next((kind for kind, keywords in kinds if word in keywords), None)
        if found == "STOP":
            self.blocked(provider, sender)[phone] = now()
        elif found == "START":
            self.blocked(provider, sender).pop(phone, None)
        return found

    def blocked(self, provider: SmsProvider, sender: str) -> dict[str, datetime]:
        """The blocked numbers of a sender or list. You can change them."""
        return self._lists.setdefault((provider, sender), {})

    def clear(self) -> None:
        """Unblock all numbers."""
        self._lists.clear()

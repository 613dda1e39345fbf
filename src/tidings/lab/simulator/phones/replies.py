"""Text messages that people send from a phone."""

from datetime import datetime

import msgspec

from tidings.lab.simulator.journal import Journal
from tidings.lab.simulator.phones.messages import ArrivedSms, SmsProvider


class SmsReply(msgspec.Struct, frozen=True, kw_only=True):
    """A text message from a phone to the sender of the message that it `answers`."""

    sent_at: datetime
    phone: str
    text: str
    reference: str
    answers: ArrivedSms

    @property
    def provider(self) -> SmsProvider:
        return self.answers.provider


class ReplyJournal(Journal[SmsReply]):
    """The newest replies."""

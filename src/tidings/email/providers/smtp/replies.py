"""Decides who must act on an SMTP reply (RFC 5321, section 4.2).

The table in `tidings.email.refusals` finds the cause. If there is none, the basic code and the stage decide.
"""

import re
from enum import Enum, auto
from typing import Final

from tidings.contracts.codes import ErrorOwner
from tidings.email.refusals.causes import Affected, Blame, Cause
from tidings.email.refusals.phrases import misses_dns_record
from tidings.email.refusals.reading import cause_of, cause_of_code, code_in
from tidings.email.refusals.reports import RemoteRefusal

CLOSING: Final = 421
"""The server closes the connection, whatever the command was (RFC 5321, section 3.8)."""
PERMANENT: Final = 500
"""Lower codes of errors are temporary."""
FULL_MAILBOX_SECONDS: Final = 3600.0
"""It takes more than minutes until a full mailbox has space again."""
QUOTA_SECONDS: Final = 900.0
"""A daily quota returns at a time that the server does not name."""

# RFC 4954, section 6, and RFC 5248: login required, rejected, too weak, without encryption, or disabled.
LOGIN_CODES: Final = frozenset({523, 524, 525, 530, 534, 535, 538})
SERVER_FULL: Final = "4.3.1"
_TEMPORARY = 400
_TOO_FAST = frozenset({450, 452})
_STORAGE_EXCEEDED = 552  # after RCPT, it means too many recipients (RFC 5321, section 4.5.3.1.10)
_TOO_LARGE_FOR_MAILBOX = "5.2.3"
_CLIENT_DENIED = re.compile(r"5\.7\.1 <[^>]*>: Recipient address rejected: Access denied")
"""Postfix's reply to every recipient if its port for submission gets no login."""
_EXIM_UNKNOWN_ADDRESS = "Unrouteable address"
"""Exim's whole reply for an address that does not exist. It uses no enhanced codes."""
_WAIT = re.compile(r"\b(?:in|after|wait)\s+(\d{1,6})\s*(s|sec|m|min|h|hour)(?:ond|ute)?s?\b", re.IGNORECASE)
_UNIT_SECONDS = {"s": 1, "m": 60, "h": 3600}
_LONGEST_WAIT_SECONDS = 86_400.0


class Stage(Enum):
    """The stage of a conversation. After BODY has started, silence no longer means "not delivered"."""

    CONNECT = auto()
    LOGIN = auto()
    MAIL = auto()
    RECIPIENT = auto()
    DATA = auto()
    BODY = auto()

    @property
    def knows_recipient(self) -> bool:
        """Whether the server knows the recipient at this stage."""
        return self in {Stage.RECIPIENT, Stage.DATA, Stage.BODY}


def blame_for(code: int, text: str, stage: Stage) -> Blame:
    """The owner of the problem in a 4yz or 5yz reply, and the scope that its words suggest."""
    cause = cause_of(text, after_body=stage is Stage.BODY)
    if stage is Stage.RECIPIENT and misses_dns_record(text):
        cause = Cause.UNAVAILABLE
    if stage is Stage.RECIPIENT and _CLIENT_DENIED.match(text):
        cause = Cause.ACCOUNT
    if code in LOGIN_CODES:
        # Postal uses 530 for senders, too: https://github.com/postalserver/postal/issues/1346
        return (Cause.SENDER if cause is Cause.SENDER and stage is Stage.BODY else Cause.ACCOUNT).blame
    return (_of_temporary if code < PERMANENT else _of_permanent)(code, text, cause, stage)


def names_dead_mailbox(
    code: int, text: str, address: str | None = None, stage: Stage = Stage.RECIPIENT
) -> bool:
    """Whether the mailbox certainly does not exist: the reply says so exactly, and text and stage agree."""
    is_exact = cause_of_code(code_in(text)) is Cause.GONE or text == _EXIM_UNKNOWN_ADDRESS
    sure = code >= PERMANENT and is_exact
    refusal = RemoteRefusal(f"{code} {text}", address=address, after_body=stage is Stage.BODY)
    return sure and refusal.cause is Cause.GONE and not refusal.is_about_us


def defers_recipient(code: int, text: str) -> bool:
    """Whether a reply to RCPT asks to try that recipient again (RFC 5321, sections 4.2.1 and 4.5.3.1.10)."""
    if code < PERMANENT:
        return code >= _TEMPORARY
    return blame_for(code, text, Stage.RECIPIENT).owner is ErrorOwner.THROTTLE


def limits_connections(text: str) -> bool:
    """Whether the server accepts emails, but only over fewer connections."""
    return cause_of(text) is Cause.CONNECTIONS


def wait_asked_for(code: int, text: str) -> float | None:
    """Seconds to wait, at most a day; None if neither the server nor the cause asks for a delay."""
    found = _WAIT.search(text) if code < PERMANENT else None
    named = min(int(found[1]) * _UNIT_SECONDS[found[2][0].lower()], _LONGEST_WAIT_SECONDS) if found else None
    match cause_of(text):
        case Cause.FULL:
            return max(FULL_MAILBOX_SECONDS, named or 0.0)
        case Cause.QUOTA:
            return max(QUOTA_SECONDS, named or 0.0)
    return named


def _of_temporary(code: int, text: str, cause: Cause | None, stage: Stage) -> Blame:
    if cause in {Cause.SENDER, Cause.ACCOUNT}:
        return cause.blame  # Postfix uses 450 or 454, so that no email is lost until the set-up is corrected
    if cause and cause.blame.owner is ErrorOwner.THROTTLE:
        return cause.blame if stage.knows_recipient and code != CLOSING else Cause.RATE.blame
    if code not in _TOO_FAST:
        return Cause.SYSTEM.blame
    if not stage.knows_recipient or code_in(text) == SERVER_FULL:
        return Cause.RATE.blame
    return (Cause.SYSTEM if cause_of_code(code_in(text)) is Cause.SYSTEM else Cause.BUSY).blame


def _of_permanent(code: int, text: str, cause: Cause | None, stage: Stage) -> Blame:
    if code == _STORAGE_EXCEEDED and cause is not Cause.FULL and not code_in(text):
        cause = Cause.RATE if stage is Stage.RECIPIENT else Cause.TOO_LARGE
    if cause is Cause.TOO_LARGE:
        return Blame(ErrorOwner.CONTENT, Affected.EMAIL, elsewhere=code_in(text) != _TOO_LARGE_FOR_MAILBOX)
    if not stage.knows_recipient:
        # An error before the first recipient would affect all recipients.
        is_wide = cause and cause.blame.affects in {Affected.SENDER, Affected.PROVIDER}
        return cause.blame if cause and is_wide and cause is not Cause.SYSTEM else Cause.ACCOUNT.blame
    if cause is Cause.SYSTEM:
        return Blame(ErrorOwner.CONTENT, Affected.EMAIL, elsewhere=True)
    if stage is not Stage.BODY and cause_of_code(code_in(text)) is Cause.GONE:
        return Cause.UNAVAILABLE.blame  # also with the text of another server, which refused to relay
    return (cause or (Cause.UNAVAILABLE if stage is Stage.RECIPIENT else Cause.CONTENT)).blame

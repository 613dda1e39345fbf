"""Causes of rejections: who must act, what is affected, and what they say about the mailbox."""

from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from tidings.contracts.codes import ErrorOwner


class Affected(Enum):
    """The scope of a rejection. Everything else can be sent as before."""

    EMAIL = auto()
    ADDRESS = auto()
    """The recipient's address, whichever provider sends to it."""
    SENDER = auto()
    """The sender's address or domain. Other senders can use the provider."""
    PROVIDER = auto()
    """Every email through this provider: our account, its quota, or the provider itself."""


class Mailbox(Enum):
    """The state of the recipient's mailbox, according to a rejection."""

    GONE = auto()
    FAILING = auto()
    """The mailbox exists, but may be suppressed after several rejections."""
    NOT_TO_BLAME = auto()


class Cause(Enum):
    """The reason why a server rejected an email."""

    GONE = auto()
    """The mailbox or its domain does not exist."""
    DISABLED = auto()
    """The mailbox is closed, but may be opened again (RFC 3463, section 3.3)."""
    UNAVAILABLE = auto()
    """The mailbox rejects emails, and the server does not say why."""
    FULL = auto()
    BUSY = auto()
    """The mailbox gets too many emails at the moment."""
    RESTRICTED = auto()
    """The address only accepts emails from chosen senders, such as colleagues."""
    PROVIDER_BLOCKED = auto()
    """The recipient's organization blocks the provider's servers. Another provider may get through."""
    CONTENT = auto()
    TOO_LARGE = auto()
    SENDER = auto()
    """The sender's address or domain: its DNS records, its reputation, or our right to use it."""
    ACCOUNT = auto()
    """Our login, greeting or IP address, or the right to relay."""
    QUOTA = auto()
    """Our quota for a day is used up."""
    RATE = auto()
    """We send too fast."""
    CONNECTIONS = auto()
    """We have too many connections."""
    SYSTEM = auto()
    """The server or the network has a problem."""

    @property
    def blame(self) -> Blame:
        """The owner of the problem, and its scope."""
        return _BLAMES[self]

    @property
    def mailbox(self) -> Mailbox:
        """The state of the recipient's mailbox."""
        return _MAILBOXES.get(self, Mailbox.NOT_TO_BLAME)


@dataclass(frozen=True, slots=True)
class Blame:
    """The owner of the problem, who must act before an email can be sent, and the scope until then.

    `elsewhere`: another provider may accept the same email.
    """

    owner: ErrorOwner
    affects: Affected
    elsewhere: bool = False


_BLAMES: Final = {
    Cause.GONE: Blame(ErrorOwner.RECIPIENT, Affected.ADDRESS),
    Cause.DISABLED: Blame(ErrorOwner.RECIPIENT, Affected.ADDRESS),
    Cause.UNAVAILABLE: Blame(ErrorOwner.RECIPIENT, Affected.ADDRESS),
    Cause.FULL: Blame(ErrorOwner.THROTTLE, Affected.ADDRESS),
    Cause.BUSY: Blame(ErrorOwner.THROTTLE, Affected.ADDRESS),
    Cause.RESTRICTED: Blame(ErrorOwner.RECIPIENT, Affected.ADDRESS),
    Cause.PROVIDER_BLOCKED: Blame(ErrorOwner.RECIPIENT, Affected.ADDRESS, elsewhere=True),
    Cause.CONTENT: Blame(ErrorOwner.CONTENT, Affected.EMAIL),
    Cause.TOO_LARGE: Blame(ErrorOwner.CONTENT, Affected.EMAIL, elsewhere=True),
    Cause.SENDER: Blame(ErrorOwner.CREDENTIAL, Affected.SENDER),
    Cause.ACCOUNT: Blame(ErrorOwner.CREDENTIAL, Affected.PROVIDER),
    Cause.QUOTA: Blame(ErrorOwner.THROTTLE, Affected.PROVIDER),
    Cause.RATE: Blame(ErrorOwner.THROTTLE, Affected.PROVIDER),
    Cause.CONNECTIONS: Blame(ErrorOwner.THROTTLE, Affected.PROVIDER),
    Cause.SYSTEM: Blame(ErrorOwner.OUTAGE, Affected.PROVIDER),
}
_MAILBOXES: Final = {
    Cause.GONE: Mailbox.GONE,
    Cause.DISABLED: Mailbox.FAILING,
    Cause.UNAVAILABLE: Mailbox.FAILING,
    Cause.FULL: Mailbox.FAILING,
}

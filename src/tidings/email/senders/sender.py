"""The sender of an email, with everything that its domain needs."""

from collections.abc import Mapping
from dataclasses import dataclass
from uuid import UUID

from tidings.contracts.senders import Sender
from tidings.email.senders.domains import SendingDomain
from tidings.kit.mail.addresses import NamedAddress, ascii_address, ascii_domain
from tidings.kit.mail.headers import on_one_line


@dataclass(frozen=True, slots=True)
class EmailSender:
    """The sender of an email (From), and the address for replies, if it has another one.

    The installation's own sender has no `id`.
    `message_host` is the domain of each Message-ID. All senders of an installation share it. So a
    notification keeps its Message-ID, even if its sender changes between two attempts.
    """

    shown: NamedAddress
    domain: SendingDomain
    message_host: str
    reply_to: str | None = None
    id: str | None = None

    @property
    def address(self) -> str:
        """The address that providers accept or reject."""
        return self.shown.address

    def allows(self, provider: str) -> bool:
        """Whether this provider may send the emails."""
        return self.domain.allows(provider)

    def message_id(self, notification_id: UUID) -> str:
        """The Message-ID. It is the same on every attempt, so mailboxes can show a repeated email once."""
        return f"<{notification_id}@{self.message_host}>"


class EmailSenders:
    """The installation's own sender, and the `domains` of all senders, by their names in ASCII."""

    def __init__(self, own: NamedAddress, domains: Mapping[str, SendingDomain]) -> None:
        self.domains = domains
        host = own.address.rpartition("@")[2]
        self.default = EmailSender(own, domains[ascii_domain(host)], host)

    def of(self, sender: Sender) -> EmailSender | None:
        """A sender from the user service; None if its domain is not in the settings."""
        shown = NamedAddress(on_one_line(sender.name), ascii_address(sender.address))
        domain = self.domains.get(ascii_domain(shown.address.rpartition("@")[2]))
        if domain is None:
            return None
        return EmailSender(shown, domain, self.default.message_host, sender.reply_to, sender.id)

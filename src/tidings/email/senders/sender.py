"""The sender of an email, with everything that its domain needs.

The request, the category or the API key decides which sender it is. The request can give it another address.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from uuid import UUID

from tidings.client.http import RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.codes import Reason
from tidings.contracts.email import EmailParts
from tidings.contracts.senders import DEFAULT_SENDER, choose_sender, refusal_of_from
from tidings.contracts.users import Category
from tidings.delivery.outcome import Failed, Retry
from tidings.delivery.pipeline.provider_outcomes import CREDENTIAL_SECONDS
from tidings.delivery.preparation.lookups import retry_for_service_outage
from tidings.email.senders.domains import SendingDomain
from tidings.kit.mail.addresses import NamedAddress, ascii_address, domain_of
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
        self.default = EmailSender(own, domains[domain_of(own.address)], host)

    def at(self, name: str, address: str, reply_to: str | None, sender_id: str | None) -> EmailSender | Retry:
        """A sender with the DKIM key, the return path and the providers of the address's domain.

        If the settings do not contain the domain, the email waits without using an attempt, because only an
        operator can add it.
        """
        domain = self.domains.get(domain_of(address))
        if domain is None:
            text = (
                f'The providers file has no table `[domains."{address.rpartition("@")[2]}"]` for the sender '
                f"{sender_id or DEFAULT_SENDER}"
            )
            return Retry(Reason.CREDENTIAL_REFUSED, text, after=CREDENTIAL_SECONDS, counted=False)
        shown = NamedAddress(on_one_line(name), ascii_address(address))
        return EmailSender(shown, domain, self.default.message_host, reply_to, sender_id)


class SenderLookup:
    """Looks up senders at the user service, and their domains in the settings."""

    def __init__(self, senders: EmailSenders, users: UsersClient) -> None:
        self._senders = senders
        self._users = users
        self.default_address = senders.default.address

    async def of(self, options: EmailParts | None, category: Category | None) -> EmailSender | Failed | Retry:
        """The sender of an email with these options, of this category."""
        options = options or EmailParts()
        by_category = category.sender if category else None
        choice = choose_sender(options.sender, by_category, options.key_senders)
        if refusal := choice.refusal or refusal_of_from(options, options.key_senders):
            return Failed(Reason.SENDER_NOT_ALLOWED, refusal)
        if choice.id == DEFAULT_SENDER:
            default = self._senders.default
            reply_to = self._users.default_brand.reply_to or None
            if options.from_address:
                return self._senders.at(default.shown.name, options.from_address, reply_to, None)
            return replace(default, reply_to=reply_to) if reply_to else default
        try:
            sender = await self._users.sender(choice.id)
        except RemoteUnavailable as error:
            return retry_for_service_outage("users", error)
        if sender is None:
            return Failed(Reason.UNKNOWN_SENDER, f"There is no sender {choice.id}")
        address = options.from_address or sender.address
        return self._senders.at(sender.name, address, sender.reply_to, sender.id)

"""Checks the addresses that emails are to come from: those of new senders, and `email.from`."""

from collections.abc import Iterable
from time import monotonic
from typing import Final

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.client.internal.users import UsersClient
from tidings.contracts.email import EmailParts
from tidings.contracts.scopes import Scope
from tidings.contracts.senders import Sender, SendingDomains, choose_sender
from tidings.gateway.access.outages import requiring_service
from tidings.kit.errors import Forbidden, Unavailable, invalid_field
from tidings.kit.mail.addresses import ascii_address, domain_of
from tidings.kit.security.auth import Principal
from tidings.kit.telemetry.outages import log_outage

KEPT_SECONDS: Final = 10.0
"""How long a domain that the email service has lost in a restart may still be accepted."""
_FIELD: Final = "$.email.from"


class DomainChecks:
    """Checks that the email service can send from a domain. While it is down, its last response counts."""

    def __init__(self, email: ServiceHttp | None) -> None:
        self._email = email
        self._known = SendingDomains(domains=[], default="")
        self._fresh_until = 0.0

    async def check(self, domain: str, field: str) -> SendingDomains:
        """Check a domain, which is in ASCII and in lower case, and return all domains.

        Raises:
            Unprocessable: `unknown_domain`.
            Unavailable: `email_unavailable`.
        """
        if domain not in self._known.domains:
            await self._refresh()
        elif monotonic() >= self._fresh_until:
            self._fresh_until = monotonic() + KEPT_SECONDS  # only this request waits
            try:
                await self._refresh()
            except Unavailable as error:
                log_outage("accepted_unchecked", what="domain", error=str(error))
        if domain not in self._known.domains:
            message = (
                f"Tidings cannot send from {domain} yet. Set TIDINGS_EMAIL_SENDER to an address on that "
                f'domain, or add a table [domains."{domain}"] to the providers file. Then restart the email '
                "service"
            )
            raise invalid_field(field, message, code="unknown_domain")
        return self._known

    async def _refresh(self) -> None:
        if self._email is None:
            message = (
                "The gateway does not know the address of the email service. Set TIDINGS_GATEWAY_EMAIL_URL"
            )
            raise Unavailable(message, code="email_unavailable")
        with requiring_service("email", to="check the domain", retry_after=1):
            self._known = await self._email.read(SendingDomains, "/sending-domains")
        self._fresh_until = monotonic() + KEPT_SECONDS


class FromChecks:
    """Checks that `email.from` gives an API key no domain and no sender that it could not use otherwise."""

    def __init__(self, domains: DomainChecks, users: UsersClient) -> None:
        self._domains = domains
        self._users = users

    async def check(self, parts: EmailParts | None, category_id: str | None, caller: Principal) -> None:
        """Check the `from` of a new request, if it has one. `SenderChecks` refuses keys with `senders`.

        Raises:
            Unprocessable: `unknown_domain`, or the address is that of another sender.
            Forbidden: `sender_not_allowed`.
            Unavailable: the service that knows the domain is not responding.
        """
        if parts is None or parts.from_address is None:
            return
        domain = domain_of(parts.from_address)
        known = await self._domains.check(domain, _FIELD)
        if domain != known.default and not caller.may(Scope.USERS_WRITE):
            await self._require_sender_at(domain)
        try:
            await self._refuse_other_sender(parts.from_address, parts.sender, category_id)
        except (RemoteUnavailable, RemoteProblem) as error:
            log_outage("accepted_unchecked", what="sender", error=str(error))

    async def _require_sender_at(self, domain: str) -> None:
        """Check that a domain has a sender, because the caller could not add one."""

        def has_domain(senders: Iterable[Sender]) -> bool:
            return any(domain_of(one.address) == domain for one in senders)

        with requiring_service("users", to="check the domain"):
            # The cache may not know yet that the sender was added a moment ago.
            if has_domain(await self._users.senders()) or has_domain(await self._users.stored_senders()):
                return
        message = (
            f"Your API key can only send from the domains of senders, and no sender is at {domain}. Add one "
            "with PUT /v1/senders/{id}"
        )
        raise Forbidden(message, code="sender_not_allowed")

    async def _refuse_other_sender(
        self, address: str, requested: str | None, category_id: str | None
    ) -> None:
        """Refuse the address of another sender, because the email would pass that sender's opt-outs."""
        owners = [
            one.id
            for one in await self._users.senders()
            if ascii_address(one.address).casefold() == address.casefold()
        ]
        if not owners:
            return
        category = await self._users.category(category_id) if category_id else None
        if choose_sender(requested, category.sender if category else None, ()).id not in owners:
            message = f"This is the address of the sender {owners[0]}. Name that sender in `email.sender`"
            raise invalid_field(_FIELD, message)

"""The one security email that a suppressed address may get in 24 hours, which workers compete for."""

from dataclasses import dataclass

import structlog

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.codes import Reason
from tidings.contracts.users.suppressions import AllowedEmails, SecurityTry
from tidings.delivery.outcome import Retry, Suppressed
from tidings.delivery.preparation.lookups import retry_for_service_outage
from tidings.email.composed_email import OutboundEmail, overridden_suppressions

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class SecurityTryReservation:
    """Reserves the try of an address in the user service."""

    users: UsersClient
    wanted: SecurityTry

    async def make(self) -> Suppressed | Retry | None:
        try:
            obstacle = await self.users.claim_security_try(self.wanted)
        except (RemoteUnavailable, RemoteProblem) as error:
            return retry_for_service_outage("users", error)
        return Suppressed(Reason.ADDRESS_SUPPRESSED, obstacle.message) if obstacle else None

    async def give_back(self) -> None:
        try:
            await self.users.release_security_try(self.wanted)
        except (RemoteUnavailable, RemoteProblem) as error:
            log.warning("security_try_not_released", error=str(error))


def security_try_of(outbound: OutboundEmail) -> SecurityTry | None:
    """The try that an email needs; None if its address has no such limit, and for test keys."""
    message = outbound.message
    allowed = {one.allows for one in overridden_suppressions(outbound)}
    if message.sandbox or AllowedEmails.ONE_SECURITY_A_DAY not in allowed:
        return None
    return SecurityTry(email=outbound.target, notification_id=message.notification_id)

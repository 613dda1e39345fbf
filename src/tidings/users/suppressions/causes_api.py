"""The routes through which email workers report why an address is suppressed, and try it again."""

from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.users.consent import SecurityTryResult
from tidings.contracts.users.suppressions import CAUSES_PATH, SecurityTry, SuppressionReport
from tidings.kit.errors import invalid_field
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, only_services, requires
from tidings.users.phone_numbers import PhoneNumbers
from tidings.users.suppressions.causes_store import CauseStore
from tidings.users.suppressions.rules import checked_suppression
from tidings.users.validation import refuse, unstorable

routes = Routes(CAUSES_PATH, guards=[requires("users:write"), only_services], include_in_schema=False)


@routes.post("/reports", status_code=204)
async def report_cause(
    data: JSONBody[SuppressionReport],
    cause_store: NamedDependency[CauseStore],
    phone_numbers: NamedDependency[PhoneNumbers],
    request: AuthenticatedRequest,
) -> None:
    """Suppress an email address after a bounce or a complaint. Reporting it twice is not an error."""
    new = checked_suppression(data.entry, phone_numbers)
    if new.email is None:
        raise invalid_field("$.entry.email", "Only the entries of email addresses have a cause")
    await cause_store.add(new, data.cause, actor=request.user.owner)


@routes.post("/tries", status_code=200)
async def claim_security_try(
    data: JSONBody[SecurityTry], cause_store: NamedDependency[CauseStore]
) -> SecurityTryResult:
    """Make a notification the one security email that a suppressed address gets in 24 hours, if none was."""
    refuse(unstorable(data))
    return SecurityTryResult(obstacle=await cause_store.claim_try(data))


@routes.post("/unused-tries", status_code=204)
async def release_security_try(data: JSONBody[SecurityTry], cause_store: NamedDependency[CauseStore]) -> None:
    """Give back the try of a notification that was certainly not sent. Doing it twice is not an error."""
    refuse(unstorable(data))
    await cause_store.release_try(data)

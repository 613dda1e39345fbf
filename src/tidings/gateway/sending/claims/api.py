"""The routes through which workers claim sends."""

from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.claims import CLAIMS_PATH, HALTED_PATH, ClaimsRequest, ClaimsResponse
from tidings.gateway.sending.claims.store import ClaimStore
from tidings.kit.http.requests import POLLED
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import only_services, requires

routes = Routes(CLAIMS_PATH, guards=[requires("sends:claim"), only_services], include_in_schema=False)


@routes.post(status_code=200)
async def exchange_claims(
    data: JSONBody[ClaimsRequest], claim_store: NamedDependency[ClaimStore]
) -> ClaimsResponse:
    """Grant or deny a worker's claims: its exclusive rights to make sends, which prevent duplicates.

    The same call records the worker's finished sends, and returns the earlier claims that it asks for.
    """
    return await claim_store.exchange(data)


@routes.get(HALTED_PATH, opt={POLLED: True})
async def list_halted_broadcasts(claim_store: NamedDependency[ClaimStore]) -> list[str]:
    """List the request ids of paused or stopped broadcasts that still have notifications to cancel.

    Workers need the list because Redis does not yet show all these notifications as cancelled.
    """
    return await claim_store.list_halted_broadcasts()

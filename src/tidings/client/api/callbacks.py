"""Callback endpoints, through the public API."""

from datetime import datetime
from uuid import UUID

from tidings.client.http import HttpClient
from tidings.client.paging import Listing, each, query
from tidings.contracts.callbacks import (
    CallbackBacklog,
    CallbackDeliveries,
    CallbackDelivery,
    CallbackDeliveryDetail,
    CallbackEndpoint,
    CallbackEndpointPatch,
    CallbackEndpoints,
    CallbackEndpointWithSecret,
    CallbackTest,
    DeliveryStatus,
    NamedCallbackEndpoint,
    NewCallbackEndpoint,
    PutCallbackEndpoint,
    Recovered,
    Recovery,
)

PATH = "/v1/callback-endpoints"


class CallbacksClient(HttpClient):
    """Endpoints for callbacks. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    async def create(self, endpoint: NewCallbackEndpoint) -> CallbackEndpointWithSecret:
        """Add a callback endpoint. Only this response contains the signing secret."""
        return (await self._http.once("POST", PATH, body=endpoint)).read(CallbackEndpointWithSecret)

    async def put(self, name: str, endpoint: NamedCallbackEndpoint) -> PutCallbackEndpoint:
        """Create or update the endpoint with this name. Applications can do this at each start."""
        return (await self._http.once("PUT", f"{PATH}/named/{name}", body=endpoint)).read(PutCallbackEndpoint)

    async def read(self, endpoint_id: UUID) -> CallbackEndpoint:
        """An endpoint without its secret."""
        return await self._http.read(CallbackEndpoint, f"{PATH}/{endpoint_id}")

    def find(self) -> Listing[CallbackEndpoint, CallbackEndpoints]:
        """The API key's own endpoints, newest first; with the scope `*`, all endpoints."""
        return each(self._http, CallbackEndpoints, PATH, lambda page: page.endpoints)

    async def change(self, endpoint_id: UUID, patch: CallbackEndpointPatch) -> CallbackEndpoint:
        """Change an endpoint. Fields that you leave out do not change."""
        return await self._http.repeatable(CallbackEndpoint, "PATCH", f"{PATH}/{endpoint_id}", body=patch)

    async def resume(self, endpoint_id: UUID) -> CallbackEndpoint:
        """Resume callbacks to a suspended endpoint."""
        return await self._http.repeatable(CallbackEndpoint, "POST", f"{PATH}/{endpoint_id}/resume")

    async def rotate_secret(self, endpoint_id: UUID) -> CallbackEndpointWithSecret:
        """Replace the secret. For 24 hours callbacks are signed with the old one as well."""
        answer = await self._http.once("POST", f"{PATH}/{endpoint_id}/rotate-secret")
        return answer.read(CallbackEndpointWithSecret)

    async def delete(self, endpoint_id: UUID) -> None:
        """Delete an endpoint. Its pending events are not sent."""
        await self._http.once("DELETE", f"{PATH}/{endpoint_id}")

    def deliveries(
        self, endpoint_id: UUID, *, status: DeliveryStatus | None = None
    ) -> Listing[CallbackDelivery, CallbackDeliveries]:
        """Events of the last 30 days for an endpoint, newest first, with its responses."""
        path = f"{PATH}/{endpoint_id}/deliveries"
        return each(self._http, CallbackDeliveries, path, lambda page: page.deliveries, status=status)

    async def delivery(self, endpoint_id: UUID, delivery_id: UUID) -> CallbackDeliveryDetail:
        """One event, with the body that is posted."""
        return await self._http.read(CallbackDeliveryDetail, f"{PATH}/{endpoint_id}/deliveries/{delivery_id}")

    async def resend(self, endpoint_id: UUID, delivery_id: UUID) -> CallbackDelivery:
        """Send an event again now, whatever its state."""
        path = f"{PATH}/{endpoint_id}/deliveries/{delivery_id}/resend"
        return (await self._http.once("POST", path)).read(CallbackDelivery)

    async def backlog(self, endpoint_id: UUID, *, since: datetime | None = None) -> CallbackBacklog:
        """Count the pending, failed and missed events since then, which `recover` would send."""
        path = f"{PATH}/{endpoint_id}/backlog"
        return await self._http.read(CallbackBacklog, path, params=query(since=since))

    async def test(self, endpoint_id: UUID) -> CallbackTest:
        """Send a test event now and return the endpoint's response."""
        # The gateway can wait for the endpoint for up to a minute.
        return (await self._http.call("POST", f"{PATH}/{endpoint_id}/test", longer=7)).read(CallbackTest)

    async def recover(self, endpoint_id: UUID, *, since: datetime) -> Recovered:
        """Send the failed, missed and pending events since then now. Call again while there are `more`."""
        body = Recovery(since=since)
        return (await self._http.once("POST", f"{PATH}/{endpoint_id}/recover", body=body)).read(Recovered)

"""The common part of all push providers with an HTTP API at one address."""

from abc import abstractmethod
from typing import ClassVar

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.push import RenderedPush
from tidings.contracts.users import PushToken
from tidings.delivery.outcome import Refused
from tidings.delivery.providers.http import ApiRequest, HttpProvider
from tidings.push.outbound_message import OutboundPush, PushTooLarge


class MalformedToken(Exception):
    """A device's token does not have the provider's format."""


class HttpPushProvider(HttpProvider[RenderedPush, PushToken]):
    """A push provider with an HTTP API. Subclasses write the request and interpret the response."""

    kind: ClassVar[str]
    """The `provider` with which its devices are registered."""

    @abstractmethod
    def _write_request(self, outbound: OutboundPush) -> ApiRequest:
        """The request that sends this push.

        Raises:
            MalformedToken: the device can never be reached.
            PushTooLarge: the push does not fit.
        """

    def can_reach(self, target: PushToken) -> bool:
        return target.provider == self.kind

    async def ping(self) -> None:
        """Raise unless the provider responds. This uses no credentials, and so none of their rate limit."""
        reply = await self._try_request(ApiRequest(self._url, {}, method="GET"))
        if isinstance(reply, Refused):
            raise ConnectionError(reply.detail)

    async def _build_request(self, outbound: OutboundPush) -> ApiRequest | Refused:
        try:
            return self._write_request(outbound)
        except MalformedToken as error:
            return Refused(self.name, ErrorOwner.RECIPIENT, str(error), dead=True)
        except PushTooLarge as error:
            return Refused(self.name, ErrorOwner.CONTENT, str(error))

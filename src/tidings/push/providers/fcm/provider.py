"""Sends through FCM, with one request per device. A rejected access token is renewed once."""

from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Annotated, ClassVar

import aiohttp
import msgspec
import structlog
from msgspec import Meta

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import ProbeResult
from tidings.delivery.outcome import Evidence, ProviderResponse, Refused
from tidings.delivery.providers.http import JSON, AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.providers_file import ProviderConfig, Url
from tidings.kit.diagnosis.clocks import clock_in
from tidings.kit.telemetry.outage_logger import OutageLogger
from tidings.push.outbound_message import RELAY_BYTES, OutboundPush, fitted
from tidings.push.providers.fcm.access_token import CredentialProblem, GoogleAccessTokens
from tidings.push.providers.fcm.errors import REMEDY, rejection
from tidings.push.providers.fcm.message import MAX_PAYLOAD_BYTES, TOKEN, payload_bytes, send_request
from tidings.push.providers.http import HttpPushProvider, MalformedToken
from tidings.push.providers.resources import PushResources

log = structlog.get_logger(__name__)


_TRIAL = msgspec.json.encode(
    {"validate_only": True, "message": {"topic": "tidings-doctor", "notification": {"title": "Tidings"}}}
)


class FcmConfig(ProviderConfig, frozen=True, kw_only=True, tag="fcm"):
    """Firebase Cloud Messaging, HTTP v1. Google recommends waiting ten seconds or more for a response.

    A device's token is its registration token, or its installation id (`fid`). A single project needs no
    table: save its key as `push_fcm_credentials.json` in the secrets folder.
    """

    status_page: ClassVar[str | None] = "https://status.firebase.google.com"

    credentials_file: Annotated[str, Meta(min_length=1)]
    """The key of a service account (JSON)."""
    android_data_messages: bool = False
    """Android apps get only data, and show the notification themselves. Offline phones then get their
    notifications as Chrome does, and not only one. But if more than 100 notifications are waiting for a
    phone, Google drops them all. Before you use this setting, release an app version that creates each
    notification in `onMessageReceived`. Otherwise the app shows nothing. Your app finds the content in the
    data fields `title`, `body`, `image`, `tag`, `sound`, `android_channel` and `badge`.
    """
    url: Url = "https://fcm.googleapis.com"
    """The address of the API."""


class _Sent(msgspec.Struct):
    name: str


class FcmProvider(HttpPushProvider):
    """Sends to devices with the Firebase SDK: Android, Apple's, and browsers."""

    kind = "fcm"

    def __init__(self, name: str, config: FcmConfig, resources: PushResources) -> None:
        super().__init__(name, resources.session, config.url, config.seconds, secrets=())
        self._file = Path(config.credentials_file)
        self._tokens = GoogleAccessTokens(self._file, resources.session)
        self._body = partial(send_request, android_data=config.android_data_messages)
        self._keyless = OutageLogger("fcm_lacks_a_key")

    def check_key(self) -> None:
        """Log a warning if the key is missing. The service starts anyway."""
        try:
            self._tokens.account()
        except CredentialProblem as error:
            log.warning("fcm_waits_for_its_key", provider=self.name, detail=str(error))

    async def ping(self) -> None:
        """Raise unless Google gives us an access token."""
        await self._tokens.token()

    async def probe(self) -> ProbeResult | Refused:
        """Get a new access token with the key, and let Google validate a push without delivering it.

        Source: https://firebase.google.com/docs/reference/fcm/rest/v1/projects.messages/send
        """
        # Do not use the cached token, which stays valid after the key was deleted.
        request = await self._authorise_request(
            self._ping_request(), GoogleAccessTokens(self._file, self._session)
        )
        reply = request if isinstance(request, Refused) else await self._try_request(request)
        if isinstance(reply, Refused):
            return reply
        if reply.status != HTTPStatus.OK:
            return self._refusal_from_reply(reply, rejection(reply))
        return ProbeResult("The key is valid for the project", clock_in(reply.headers))

    def fits(self, outbound: OutboundPush) -> bool:
        return payload_bytes(self._body(outbound)) <= MAX_PAYLOAD_BYTES - RELAY_BYTES

    def _write_request(self, outbound: OutboundPush) -> ApiRequest:
        if not TOKEN.fullmatch(outbound.target.token):
            raise MalformedToken(
                "This cannot be a registration token: it is empty, too long, or has spaces in it"
            )
        body = fitted(outbound, self._body, MAX_PAYLOAD_BYTES, payload_bytes, reserve=RELAY_BYTES)
        return ApiRequest(self._url, JSON, body)

    def _ping_request(self) -> ApiRequest:
        return ApiRequest(self._url, JSON, _TRIAL)

    async def _authorise_request(
        self, request: ApiRequest, tokens: GoogleAccessTokens | None = None
    ) -> ApiRequest | Refused:
        """The request with an access token, for the project that the key names."""
        tokens = tokens or self._tokens
        try:
            token = await tokens.token()
            project = tokens.account().project_id
        except CredentialProblem as error:
            return Refused(self.name, ErrorOwner.CREDENTIAL, str(error), retry_after=error.retry_after)
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            return Refused(self.name, ErrorOwner.OUTAGE, f"The token endpoint does not answer: {error!r}")
        url = self._url / f"v1/projects/{project}/messages:send"
        return ApiRequest(url, {**JSON, "Authorization": f"Bearer {token}"}, request.body)

    async def _post_message(self, request: ApiRequest, outbound: OutboundPush) -> ProviderResponse:
        response = await super()._post_message(request, outbound)
        if (
            isinstance(response, Refused)
            and response.owner is ErrorOwner.CREDENTIAL
            and response.evidence is not Evidence.RECIPIENT
        ):
            self._tokens.forget(request.headers["Authorization"].removeprefix("Bearer "))
            renewed = await self._authorise_request(request)
            return renewed if isinstance(renewed, Refused) else await super()._post_message(renewed, outbound)
        return response

    def _interpret_reply(
        self, reply: ApiReply, _outbound: OutboundPush
    ) -> AcceptedMessage | RejectedMessage | None:
        if reply.status == HTTPStatus.OK:
            sent = reply.decoded(_Sent)
            return None if sent is None else AcceptedMessage(sent.name)
        rejected = rejection(reply)
        if rejected.detail.startswith(REMEDY):
            # Android still works, so the breaker stays closed and does not report this problem.
            self._keyless.log_failure(provider=self.name, detail=rejected.detail)
        return rejected

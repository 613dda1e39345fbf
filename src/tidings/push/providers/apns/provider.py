"""Sends through Apple, with one request per device. An expired provider token is replaced once."""

from collections.abc import Mapping
from contextlib import suppress
from datetime import timedelta
from http import HTTPStatus
from pathlib import Path
from typing import Annotated, ClassVar, Literal

from msgspec import Meta

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.users import PushToken
from tidings.delivery.channel import BeforeBody, ProbeResult
from tidings.delivery.outcome import Evidence, ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.providers.http import ApiReply
from tidings.delivery.providers.statuses import requested_delay
from tidings.delivery.providers_file import ProviderConfig, Url
from tidings.kit.diagnosis.clocks import clock_in
from tidings.kit.ids import now
from tidings.push.outbound_message import OutboundPush, PushProvider, PushTooLarge, fitted
from tidings.push.providers.apns import errors
from tidings.push.providers.apns.errors import Environment
from tidings.push.providers.apns.message import MAX_PAYLOAD_BYTES, TOKEN, headers, payload
from tidings.push.providers.apns.provider_token import ProviderTokens, SigningProblem
from tidings.push.providers.apns.transport import Transport
from tidings.push.providers.resources import PushResources

_SERVERS = {"production": "https://api.push.apple.com", "development": "https://api.sandbox.push.apple.com"}
_NO_DEVICE = "none"
_NOTHING = b'{"aps":{"content-available":1}}'


class ApnsConfig(ProviderConfig, frozen=True, kw_only=True, tag="apns"):
    """Apple Push Notification service."""

    status_page: ClassVar[str | None] = "https://developer.apple.com/system-status/"

    key_file: Annotated[str, Meta(min_length=1)]
    """A signing key (.p8) of your team."""
    key_id: Annotated[str, Meta(pattern=r"^[A-Z0-9]{10}$")]
    """The id of that key."""
    team_id: Annotated[str, Meta(pattern=r"^[A-Z0-9]{10}$")]
    """The id of your team at Apple."""
    topic: Annotated[str, Meta(min_length=1, max_length=255)]
    """The app's bundle id."""
    environment: Literal["production", "development"] = "production"
    """`development` is for builds that Xcode installs, whose tokens are invalid in production."""
    url: Url | None = None
    """Another address of the API, such as the simulator's."""


class ApnsProvider(PushProvider):
    """Sends to Apple's devices, without Firebase."""

    def __init__(self, name: str, config: ApnsConfig, _resources: PushResources) -> None:
        self.name = name
        self._topic = config.topic
        self._configured = f"environment `{config.environment}`, topic `{config.topic}`"
        self._tokens = ProviderTokens(Path(config.key_file), key_id=config.key_id, team_id=config.team_id)
        url = config.url or _SERVERS[config.environment]
        self._transport = Transport(name, url, config.seconds)
        self._environment = Environment()

    def can_reach(self, target: PushToken) -> bool:
        """Whether this is a device token from Apple."""
        return target.provider == "apns"

    def fits(self, outbound: OutboundPush) -> bool:
        return len(payload(outbound)) <= MAX_PAYLOAD_BYTES

    async def send(self, outbound: OutboundPush, before_body: BeforeBody) -> ProviderResponse:
        device = outbound.target.token
        if not TOKEN.fullmatch(device):
            detail = "This cannot be a device token: it is not hexadecimal"
            return Refused(self.name, ErrorOwner.RECIPIENT, detail, dead=True)
        try:
            body = fitted(outbound, payload, MAX_PAYLOAD_BYTES)
            token = self._tokens.token()
        except PushTooLarge as error:
            return Refused(self.name, ErrorOwner.CONTENT, str(error))
        except SigningProblem as error:
            return Refused(self.name, ErrorOwner.CREDENTIAL, str(error))
        sent = headers(outbound, self._topic)
        await before_body()
        reply = await self._post_to_device(device, body, sent, token)
        if isinstance(reply, ApiReply) and errors.read(reply).reason == errors.EXPIRED_TOKEN:
            # keep this response; the next push reports the problem with the key
            with suppress(SigningProblem):
                if another := self._tokens.another(token):
                    reply = await self._post_to_device(device, body, sent, another)
        return reply if isinstance(reply, Refused) else self._interpret_reply(outbound.target, reply)

    async def ping(self) -> None:
        """Raise unless there is a signing key: Apple has no request that sends nothing."""
        self._tokens.token()

    async def probe(self) -> ProbeResult | Refused:
        """Send a push to an invalid device. If Apple rejects the device, it has accepted our key.

        Source:
        https://developer.apple.com/documentation/usernotifications/handling-notification-responses-from-apns
        """
        try:
            token = self._tokens.token()
        except SigningProblem as error:
            return Refused(self.name, ErrorOwner.CREDENTIAL, str(error))
        sent = {"apns-topic": self._topic, "apns-push-type": "background", "apns-priority": "5"}
        reply = await self._post_to_device(_NO_DEVICE, _NOTHING, sent, token)
        if isinstance(reply, Refused):
            return reply
        error_body = errors.read(reply)
        if error_body.reason not in errors.UNKNOWN_TOKEN:
            return Refused(self.name, errors.owner(reply, error_body.reason), reply.summary)
        return ProbeResult("The key is valid", clock_in(reply.headers))

    async def close(self) -> None:
        await self._transport.close()

    async def _post_to_device(
        self, device: str, body: bytes, sent: Mapping[str, str], token: str
    ) -> ApiReply | Refused:
        signed = {**sent, "authorization": f"bearer {token}"}
        return await self._transport.post(f"/3/device/{device}", body=body, headers=signed)

    def _interpret_reply(self, target: PushToken, reply: ApiReply) -> ProviderResponse:
        if reply.status == HTTPStatus.OK:
            self._environment.saw(known=True)
            ref = reply.headers.get("apns-id")
            return ProviderAccepted(provider=self.name, provider_ref=ref, detail="HTTP 200", at=now())
        error_body = errors.read(reply)
        if error_body.reason in errors.UNKNOWN_TOKEN:
            return self._reject_unknown_token(reply, error_body.reason)
        if error_body.reason in errors.UNUSED_TOKEN or reply.status == HTTPStatus.GONE:
            self._environment.saw(known=True)
            return self._reject_unused_token(target, reply, error_body)
        owner = errors.owner(reply, error_body.reason)
        return Refused(
            self.name,
            owner,
            reply.summary,
            retry_after=requested_delay(reply.headers, owner),
            evidence=errors.find_evidence(reply, error_body.reason),
        )

    def _reject_unknown_token(self, reply: ApiReply, reason: str) -> Refused:
        """The rejection of a token that may belong to the app or the environment of another provider."""
        self._environment.saw(known=False)
        if self._environment.suspect:
            detail = (
                f"{reply.summary}: and so for every device of late; {self._configured} may not be the app's"
            )
            return Refused(
                self.name, ErrorOwner.CREDENTIAL, detail, evidence=Evidence.UNCLEAR, elsewhere=True
            )
        dead = reason != errors.OTHER_APP and self._environment.proven
        return Refused(self.name, ErrorOwner.RECIPIENT, reply.summary, dead=dead, elsewhere=True)

    def _reject_unused_token(
        self, target: PushToken, reply: ApiReply, error_body: errors.ApnsErrorBody
    ) -> Refused:
        # The app may have been installed again since then, with the same token.
        seen = target.last_seen or target.created_at
        # Apple's times are in milliseconds, and ours are more precise.
        dead = error_body.last_known is None or error_body.last_known + timedelta(milliseconds=1) > seen
        return Refused(self.name, ErrorOwner.RECIPIENT, reply.summary, dead=dead)

"""Sends the requests of an email or SMS provider, on the same base as all other HTTP providers."""

from abc import abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from http import HTTPStatus
from typing import Any, Final

import aiohttp
from multidict import CIMultiDict

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import OutboundMessage, ProbeResult
from tidings.delivery.outcome import Evidence, ProviderResponse, Refused
from tidings.delivery.providers.http import (
    AcceptedMessage,
    ApiReply,
    ApiRequest,
    HttpProvider,
    RejectedMessage,
)
from tidings.delivery.providers.plugins import calls
from tidings.delivery.providers.plugins.access_token import AccessToken, Grant, read_grant
from tidings.delivery.providers.plugins.config import configure_plugin
from tidings.delivery.providers.statuses import requested_delay
from tidings.kit.settings import SettingsError

_BEARER: Final = "Bearer "


class PluginProvider[Content, Target](HttpProvider[Content, Target]):
    """Runs a `tidings.providers.Provider`. The subclass of each channel converts its messages."""

    def __init__(self, name: str, config: Any, session: aiohttp.ClientSession) -> None:  # noqa: ANN401 - from `build_config`
        if not getattr(config, "url", None):
            raise SettingsError(
                f"The class of the provider `{name}` ({config.plugin_package}) needs a setting `url: str`, "
                "with the address of its API"
            )
        plugin = configure_plugin(name, config)
        super().__init__(name, session, config.url, config.seconds, secrets=plugin.secrets)
        self._provider = plugin.provider
        self._package: str | None = config.plugin_package
        self._access_token = AccessToken(self._log_in)
        # A mistake in these two methods stops the start. Their requests are not kept: a signature may expire.
        self._has_login = self._write_login() is not None
        check = self._write_check()
        self._check_status = check[1] if check else None

    @abstractmethod
    def _convert_message(self, outbound: OutboundMessage[Content, Target]) -> object:
        """The message in the form of `tidings.providers`."""

    def _write_request(self, outbound: OutboundMessage[Content, Target]) -> ApiRequest | Refused:
        result = calls.write_request(self._provider, self._convert_message(outbound))
        if isinstance(result, ApiRequest):
            return result
        result = self._correct_rejection(result, outbound)
        return replace(
            self._build_refusal(result.owner, result.detail),
            retry_after=result.wait,
            dead=result.dead,
            evidence=result.evidence or Evidence.UNCLEAR,
            elsewhere=result.elsewhere,
        )

    def _interpret_reply(
        self, reply: ApiReply, outbound: OutboundMessage[Content, Target]
    ) -> AcceptedMessage | RejectedMessage | None:
        verdict = calls.read_outcome(self._provider, reply, reply.source)
        return self._correct_rejection(verdict, outbound) if isinstance(verdict, RejectedMessage) else verdict

    def _correct_rejection(
        self, rejected: RejectedMessage, _outbound: OutboundMessage[Content, Target], /
    ) -> RejectedMessage:
        """Lets a channel overrule a cause that the provider cannot know."""
        return rejected

    async def _send_request(self, request: ApiRequest) -> ApiReply:
        reply = await super()._send_request(request)
        if reply.status == HTTPStatus.UNAUTHORIZED:
            self._access_token.forget(request.headers.get("Authorization", "").removeprefix(_BEARER))
        return calls.hide_credentials(reply, request)

    async def _post_message(
        self, request: ApiRequest, outbound: OutboundMessage[Content, Target]
    ) -> ProviderResponse:
        """Send the request. If its token was revoked early, send it once more with a new token."""
        reply = await self._try_request(request)
        if self._has_login and isinstance(reply, ApiReply) and reply.status == HTTPStatus.UNAUTHORIZED:
            renewed = await self._authorise_request(request)
            reply = renewed if isinstance(renewed, Refused) else await self._try_request(renewed)
        return reply if isinstance(reply, Refused) else self._to_response(reply, outbound)

    async def _authorise_request(self, request: ApiRequest) -> ApiRequest | Refused:
        if not self._has_login:
            return request
        token = await self._access_token.get()
        if isinstance(token, Refused):
            return token
        headers = CIMultiDict(request.headers)
        headers["Authorization"] = _BEARER + token
        return replace(request, headers=headers)

    async def _log_in(self) -> Grant | Refused:
        """Request a token. No message is involved, so each error concerns the whole provider."""
        try:
            request = self._write_login()
        except SettingsError as error:
            return self._build_refusal(ErrorOwner.CREDENTIAL, str(error))
        if request is None:
            return self._build_refusal(ErrorOwner.CREDENTIAL, "`login` no longer returns a request")
        reply = await self._try_request(request)
        if isinstance(reply, Refused):
            return self._build_refusal(ErrorOwner.OUTAGE, f"The login failed. {reply.detail}")
        grant = read_grant(reply)
        if isinstance(grant, Grant):
            return grant
        refused = self._build_refusal(grant.owner, grant.detail)
        return replace(refused, retry_after=requested_delay(reply.headers, grant.owner))

    def _write_login(self) -> ApiRequest | None:
        with self._explain_bug("login"):
            login = self._provider.login()
            return None if login is None else calls.convert_request(login)

    def _write_check(self) -> tuple[ApiRequest, int] | None:
        with self._explain_bug("check"):
            check = self._provider.check()
            return None if check is None else (calls.convert_request(check[0]), int(check[1]))

    @contextmanager
    def _explain_bug(self, method: str) -> Iterator[None]:
        try:
            yield
        except Exception as error:  # noqa: BLE001 - the code of another package
            bug = self._sanitise_text(calls.describe_bug(self._provider, method, error))
            raise SettingsError(f"The provider `{self.name}` cannot be used. {bug}") from None

    def _ping_request(self) -> ApiRequest:
        check = self._write_check()
        return check[0] if check else ApiRequest(self._url.origin(), {}, method="GET")

    def _is_ping_successful(self, reply: ApiReply) -> bool:
        # Without a check, any response shows that the provider is there.
        return self._check_status in {None, reply.status}

    async def probe(self) -> ProbeResult | Refused:
        """Run the provider's check, or only test the connection. The result names its package."""
        self._access_token.expire()  # a token stays valid after its secret was deleted
        result = await super().probe()
        if isinstance(result, Refused):
            return result
        is_tested = self._check_status is not None or self._has_login
        detail = result.detail if is_tested else "It responds, but has no `check` of its credentials"
        return replace(result, detail=f"{detail} ({self._package})" if self._package else detail)

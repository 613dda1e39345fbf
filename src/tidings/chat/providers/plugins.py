"""Connects the chat channel with the providers that are written with `tidings.providers`."""

from dataclasses import dataclass, replace
from typing import Annotated, Any, Final
from urllib.parse import quote_plus
from uuid import uuid5

import msgspec
from msgspec import Meta
from yarl import URL

from tidings import providers
from tidings.chat.providers.http import (
    ChatProvider,
    ChatRequest,
    OutboundChat,
    Verdict,
    redact_text,
)
from tidings.chat.providers.texts import Draft, with_fact_lines
from tidings.chat.targets import OpenDestination, Pace
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import ProbeResult
from tidings.delivery.outcome import Evidence, Refused
from tidings.delivery.providers.http import AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.providers.plugins import calls
from tidings.delivery.providers.plugins.config import AnyProvider, configure_plugin, has_secret_settings
from tidings.delivery.providers_file import ProviderConfig
from tidings.kit.security.outbound import Outbound
from tidings.kit.settings import SettingsError

_PACE: Final = tuple[Annotated[int, Meta(ge=1)], Annotated[float, Meta(gt=0, le=86_400)]]


class ChatPluginFields(ProviderConfig, frozen=True, kw_only=True):
    """The base of the configs of a `Provider[Chat]`."""

    @classmethod
    def add_defaults(cls, table: dict[str, Any]) -> dict[str, Any]:
        if "seconds" in table:
            raise ValueError("remove `seconds`: TIDINGS_CHAT_SECONDS limits the requests of all providers")
        return table


@dataclass(frozen=True, slots=True, repr=False)
class ChatPlugin:
    """A `Provider[Chat]` with its settings. If it has an `origin`, its requests may go nowhere else."""

    kind: str
    config: ProviderConfig
    provider: AnyProvider
    secrets: tuple[str, ...]
    pace: Pace
    origin: str | None


def configure_chat_plugin(config: ProviderConfig) -> ChatPlugin:
    """Create the provider of a config from `build_config`.

    Raises:
        SettingsError: the provider rejects its settings, or breaks a rule of the chat channel.
    """
    kind = str(config.__struct_config__.tag)
    plugin = configure_plugin(kind, config)
    try:
        _reject_login(plugin.provider)
        pace = _read_pace(plugin.provider)
        origin = _find_own_origin(config)
    except ValueError as error:
        raise SettingsError(
            f"The provider `{kind}` of the package {config.plugin_package} cannot be used. {error}"
        ) from error
    return ChatPlugin(kind, config, plugin.provider, plugin.secrets, pace, origin)


class ChatPluginProvider(ChatProvider):
    """Runs a `Provider[Chat]`. Whatever cause it gives, an error only concerns its destination."""

    # Otherwise, each new plug-in would change the timelines of other chat messages.
    is_listed_as_skipped = False

    def __init__(self, outbound: Outbound, seconds: float, plugin: ChatPlugin) -> None:
        super().__init__(outbound, seconds)
        self.name = plugin.kind
        self._plugin = plugin
        self._provider = plugin.provider
        self._secrets = (*plugin.secrets, *map(quote_plus, plugin.secrets))  # some are in a URL or a form

    def paces(self, _target: OpenDestination) -> list[Pace]:
        return [self._plugin.pace]

    async def probe(self) -> ProbeResult | Refused:
        """Run the provider's check, if it has one. The result names its package."""
        package = self._plugin.config.plugin_package
        if package is None:
            return await super().probe()
        result = await self._run_check()
        return result if isinstance(result, Refused) else ProbeResult(f"{result} ({package})")

    async def _run_check(self) -> str | Refused:
        try:
            check = self._provider.check()
            if check is None:
                return "It is loaded, but has no `check` of its credentials"
            request = self._convert_request(calls.convert_request(check[0]))
            status = int(check[1])
        except Exception as error:  # noqa: BLE001 - the code of another package
            bug = calls.describe_bug(self._provider, "check", error)
            return Refused(self.name, ErrorOwner.CONTENT, redact_text(bug, *self._secrets))
        if isinstance(request, Refused):
            return request
        reply = await self._send_request(request)
        if isinstance(reply, Refused):
            return reply
        return (
            "The key is valid"
            if reply.status == status
            else self._build_refusal(reply, None, *request.secrets)
        )

    def _write_request(self, draft: Draft, outbound: OutboundChat) -> ChatRequest | Refused:
        message = _convert_message(outbound)
        address = outbound.target.address
        written = calls.write_request(self._provider, message)
        draft.changes |= {f"the {part} was shortened": None for part in sorted(message.shortened)}
        if isinstance(written, ApiRequest):
            return self._convert_request(written, address)
        if outbound.message.secrets:
            words = self._keep_fixed_words(written)
        else:
            words = redact_text(written.detail, address, *self._secrets)
        refused = self._refuse_without_response(written.owner, words)
        return replace(refused, retry_after=written.wait, dead=written.dead)

    def _convert_request(self, request: ApiRequest, *secrets: str) -> ChatRequest | Refused:
        """Anyone who adds a destination chooses its URL, so secret settings only go to the setting `url`."""
        origin = self._plugin.origin
        if origin is not None and _format_origin(request.url) != origin:
            detail = f"The provider has secret settings, so its requests may only go to its `url`, {origin}"
            return self._refuse_without_response(ErrorOwner.RECIPIENT, detail)
        secrets = (*secrets, *self._secrets, calls.find_credentials(request))
        return ChatRequest(str(request.url), request.headers, request.body, secrets, request.method)

    def _read_outcome(self, reply: ApiReply, request: ChatRequest, outbound: OutboundChat) -> Verdict:
        verdict = calls.read_outcome(self._provider, reply, _convert_message(outbound))
        if not isinstance(verdict, AcceptedMessage):
            return verdict and replace(verdict, evidence=Evidence.RECIPIENT)
        words = "" if outbound.message.secrets else redact_text(verdict.detail, *request.secrets)
        return AcceptedMessage(verdict.ref, words and f": {words}")

    def _keep_fixed_words(self, rejected: RejectedMessage) -> str:
        words = super()._keep_fixed_words(rejected)
        return f"{rejected.summary}. {words}" if isinstance(rejected, calls.ProviderBug) else words


def _convert_message(outbound: OutboundChat) -> providers.Chat:
    content = outbound.content
    return providers.Chat(
        id=str(uuid5(outbound.message.notification_id, str(outbound.target.id))),
        to=outbound.target.address,
        title=content.title,
        body=with_fact_lines(content.body, Draft(content).facts),
        link=content.link,
        actions=[(one.title, one.link) for one in content.actions],
    )


def _reject_login(provider: AnyProvider) -> None:
    if type(provider).login is not providers.Provider.login:
        raise ValueError("Chat does not support `login`. Use a lasting token as a `Secret` setting")


def _read_pace(provider: AnyProvider) -> Pace:
    try:
        return Pace(*msgspec.convert(provider.pace, _PACE))
    except msgspec.ValidationError as error:
        raise ValueError(f"Its `pace` must be messages and seconds, such as (5, 2.0): {error}") from error


def _find_own_origin(config: ProviderConfig) -> str | None:
    """The origin of the setting `url`, if the provider has secret settings."""
    if not has_secret_settings(config):
        return None
    url = URL(getattr(config, "url", None) or "")
    if not url.raw_host:
        raise ValueError(
            "It has a `Secret` setting, so it needs a setting `url` with the address of its server"
        )
    return _format_origin(url)


def _format_origin(url: URL) -> str:
    return f"{url.scheme}://{url.host_subcomponent}:{url.port}"

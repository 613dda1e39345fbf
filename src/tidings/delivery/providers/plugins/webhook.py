"""The webhook of a provider. It reads a request only if the provider finds it authentic."""

from collections.abc import Callable, Sequence

import msgspec

from tidings import providers
from tidings.delivery.providers.http import sanitise_text
from tidings.delivery.providers.plugins.calls import describe_bug
from tidings.delivery.providers.plugins.config import Plugin, configure_plugin
from tidings.delivery.providers_file import ProviderConfig
from tidings.delivery.receipts.webhook import Forged, ReadEvent, Unreadable, WebhookRequest, WebhookResponse
from tidings.kit.errors import Malformed
from tidings.providers.checks import check_receipt

Interpret = Callable[[providers.Receipt], Sequence[ReadEvent]]
"""Converts a receipt to its effects in a channel."""


class PluginWebhook:
    """`url` is the public address of the webhook, which some providers sign."""

    def __init__(self, plugin: Plugin, url: str, interpret: Interpret) -> None:
        self._provider = plugin.provider
        self._secrets = plugin.secrets
        self._url = url
        self._interpret = interpret

    async def read(self, request: WebhookRequest) -> Sequence[ReadEvent]:
        """After a bug in `receipts`, the request is rejected, so that the provider sends it again."""
        converted = self._convert_request(request)
        self._verify(converted)
        try:
            receipts = list(self._provider.receipts(converted) or ())
        except Malformed:
            raise
        except Exception as error:  # noqa: BLE001 - the code of another package
            raise self._build_error("receipts", error) from None
        return [event for receipt in receipts for event in self._read_receipt(receipt)] or [None]

    def response_to(self, request: WebhookRequest) -> WebhookResponse:
        try:
            body = self._provider.acknowledgement(self._convert_request(request)) or ""
            if isinstance(body, str):
                return WebhookResponse(body)
            return WebhookResponse(msgspec.json.encode(dict(body)).decode(), "application/json")
        except Exception as error:  # noqa: BLE001 - the code of another package
            raise self._build_error("acknowledgement", error) from None

    def _convert_request(self, request: WebhookRequest) -> providers.Request:
        url = f"{self._url}?{request.query}" if request.query else self._url
        return providers.Request(url, request.headers, body=request.body)

    def _verify(self, request: providers.Request) -> None:
        try:
            is_authentic = self._provider.is_authentic(request)
        except Forged, Malformed:  # our own providers name the cause
            raise
        except Exception as error:  # noqa: BLE001 - the code of another package
            # Anyone can read this error, so it leaves out the exception's text.
            raise Forged(f"The provider's `is_authentic` failed with {type(error).__name__}") from None
        if is_authentic is not True:
            raise Forged(
                "The request does not prove that it is from the provider: compare the webhook's secret"
            )

    def _read_receipt(self, receipt: providers.Receipt) -> Sequence[ReadEvent]:
        try:
            return self._interpret(check_receipt(receipt))
        except (TypeError, ValueError) as error:
            return [Unreadable(self._hide_secrets(f"A result of `receipts` cannot be used. {error}"))]

    def _build_error(self, method: str, error: Exception) -> Malformed:
        detail = self._hide_secrets(describe_bug(self._provider, method, error))
        return Malformed(f"The webhook cannot be read. {detail}", code="malformed_webhook")

    def _hide_secrets(self, text: str) -> str:
        return sanitise_text(text, self._secrets)


def open_plugin_webhook(
    name: str, config: ProviderConfig, url: str, interpret: Interpret
) -> PluginWebhook | None:
    """The webhook, if the provider reads receipts and has its secret."""
    plugin = configure_plugin(name, config)
    return PluginWebhook(plugin, url, interpret) if plugin.has_webhook else None

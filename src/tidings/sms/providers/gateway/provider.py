"""Sends through a gateway whose API is described in the providers file."""

import re
from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from decimal import Decimal
from math import ceil
from typing import Any, Final
from urllib.parse import urlencode

import msgspec
from yarl import URL

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import BeforeBody, ProbeResult
from tidings.delivery.outcome import Evidence, ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.providers.http import JSON, AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.receipts.fields import as_text, listed
from tidings.kit.formats.gsm import encoded, length_of
from tidings.kit.ids import now
from tidings.kit.security.outbound import exact_url
from tidings.sms.composed_sms import OutboundSms
from tidings.sms.providers.config import origin_of
from tidings.sms.providers.gateway.conditions import SUCCESS, ResponseBody
from tidings.sms.providers.gateway.config import GatewayConfig
from tidings.sms.providers.gateway.references import References
from tidings.sms.providers.gateway.reports import report_url
from tidings.sms.providers.gateway.templates import filled, filled_url, placeholders
from tidings.sms.providers.http import HttpSmsProvider, accepted, seconds_left
from tidings.sms.providers.resources import SmsResources

LONGEST_SECONDS: Final = 72 * 3600
"""How long networks usually try to deliver a text message."""

SHORTEST_TTL: Final = 20
"""Vonage rejects fewer seconds."""

_FORM: Final = {"Content-Type": "application/x-www-form-urlencoded"}
_OWNERS: Final = {
    "opted_out": ErrorOwner.RECIPIENT,
    "wrong_number": ErrorOwner.RECIPIENT,
    "no_route": ErrorOwner.CONTENT,
    "wrong_text": ErrorOwner.CONTENT,
    "throttled": ErrorOwner.THROTTLE,
    "wrong_credentials": ErrorOwner.CREDENTIAL,
    "unavailable": ErrorOwner.OUTAGE,
    "unclear": ErrorOwner.AMBIGUOUS,
}
_WITH_CURRENCY: Final = re.compile(r"[A-Z]{3} [0-9.]{1,12}")
_SECRET: Final = re.compile(r"pass|pwd|secret|token|key|auth|sign", re.IGNORECASE)


class GatewayProvider(HttpSmsProvider):
    """Sends one request for each text message. The settings say what its response means."""

    def __init__(self, name: str, config: GatewayConfig, resources: SmsResources) -> None:
        login = f"{config.username or ''}:{config.password or ''}".encode()
        credentials = {"Authorization": f"Basic {b64encode(login).decode()}"} if login != b":" else {}
        self._headers = {**credentials, **config.headers}
        secrets = self._secrets_in(config)
        super().__init__(name, resources.session, config.url, config.seconds, secrets=secrets)
        self._config = config
        self._webhook_url = resources.webhook_url(name)
        by_reference = config.reports and config.reports.message_id
        self._references = References(resources.redis, name) if by_reference and resources.redis else None

    async def send(self, outbound: OutboundSms, before_body: BeforeBody) -> ProviderResponse:
        """Send the text message, and remember the gateway's id if its reports need it."""
        response = await super().send(outbound, before_body)
        if self._references and isinstance(response, ProviderAccepted) and response.provider_ref:
            await self._references.note(response.provider_ref, outbound.message.notification_id)
        return response

    def _write_request(self, outbound: OutboundSms) -> ApiRequest:
        config = self._config
        values = self._build_placeholder_values(outbound)
        url = filled_url(config.url, values)
        if query := urlencode(_convert_values_to_text(filled(config.query, values))):
            url = f"{url}{'&' if '?' in url else '?'}{query}"
        body = b""
        headers = self._headers
        if config.json is not None:
            body = msgspec.json.encode(filled(config.json, values))
            headers = {**JSON, **headers}
        elif config.form is not None:
            body = urlencode(_convert_values_to_text(filled(config.form, values))).encode()
            headers = {**_FORM, **headers}
        method = config.method or ("POST" if body else "GET")
        return ApiRequest(URL(str(exact_url(url)), encoded=True), headers, body, method)

    def _interpret_reply(
        self, reply: ApiReply, outbound: OutboundSms
    ) -> AcceptedMessage | RejectedMessage | None:
        response = ResponseBody(reply)
        config = self._config
        text = reply.text
        for meaning, owner in _OWNERS.items():
            if any(one.applies(response) for one in listed(getattr(config.rejected, meaning))):
                # The operator has described this error, which counts for more than its status.
                return RejectedMessage(
                    owner,
                    text,
                    elsewhere=meaning == "no_route",
                    opted_out=meaning == "opted_out",
                    evidence=Evidence.PROVIDER,
                )
        expected = reply.status in SUCCESS or config.accepted.status is not None
        if expected and config.accepted.applies(response):
            refs = config.message_id.find(response) if config.message_id else []
            prices = config.price.find(response) if config.price else []
            return accepted(outbound, next(iter(refs), None), _sum_prices(prices))
        if reply.status in SUCCESS:
            return RejectedMessage(ErrorOwner.AMBIGUOUS, f"This response is not `accepted`: {text}")
        return None

    def _ping_request(self) -> ApiRequest:
        if self._config.check_url is None:
            return ApiRequest(self._url.origin(), {}, method="GET")
        return ApiRequest(exact_url(self._config.check_url), self._headers, method="GET")

    def _is_ping_successful(self, reply: ApiReply) -> bool:
        # Without an address for this, any response shows that the gateway is there.
        return self._config.check_url is None or super()._is_ping_successful(reply)

    async def probe(self) -> ProbeResult | Refused:
        """Call `check_url`. Without it, only the connection is tested."""
        result = await super().probe()
        if isinstance(result, Refused) or self._config.check_url is not None:
            return result
        return replace(result, detail="It responds. To test the credentials too, set `check_url`")

    def _build_placeholder_values(self, outbound: OutboundSms) -> Mapping[str, str]:
        """The values of all placeholders."""
        config = self._config
        text = outbound.content.text
        notification_id = outbound.message.notification_id
        seconds = seconds_left(outbound, now(), minimum=1, maximum=LONGEST_SECONDS) or LONGEST_SECONDS
        values = {
            "to": outbound.target,
            "digits": outbound.target.removeprefix("+"),
            "from": origin_of(outbound, config) or "",
            "text": text,
            "hex": encoded(text).hex(),
            "id": str(notification_id),
            "seconds": str(seconds),
            "milliseconds": str(max(seconds, SHORTEST_TTL) * 1000),
            "minutes": str(ceil(seconds / 60)),
        }
        if config.coding is not None:
            values["coding"] = config.coding.unicode if length_of(text).costly else config.coding.gsm
        if config.reports is not None:
            secret = config.reports.secret
            values["report_url"] = report_url(self._webhook_url, secret, notification_id, outbound.target)
        return values

    def _secrets_in(self, config: GatewayConfig) -> Iterator[str]:
        """Values that must not appear in errors, although gateways may repeat them."""
        for header in self._headers.values():
            yield header
            if " " in header and ";" not in header:  # the key in `Bearer KEY`
                yield header.split(maxsplit=1)[-1]
        for table in (config.query, config.form or {}, config.json or {}):
            for name, value in table.items():
                if _SECRET.search(name) and isinstance(value, str) and not any(placeholders(value)):
                    yield value
        if config.password:
            yield config.password


def _sum_prices(prices: Sequence[str]) -> str | None:
    """The price of all parts; None if it is not known."""
    try:
        return f"{sum(map(Decimal, prices)):f}" if prices else None
    except ArithmeticError:
        return prices[0] if len(prices) == 1 and _WITH_CURRENCY.fullmatch(prices[0]) else None


def _convert_values_to_text(fields: Mapping[str, Any]) -> dict[str, str]:
    return {name: as_text(value) or "" for name, value in fields.items()}

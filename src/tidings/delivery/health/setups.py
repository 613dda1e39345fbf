"""Describes a provider's settings and tests its login, for `tidings providers verify` and the doctor."""

import asyncio
from collections.abc import Container, Iterable
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import urlsplit

from tidings.contracts.codes import Channel
from tidings.contracts.provider_tests import LOGIN_TIMEOUT, ProviderSetup
from tidings.delivery.health.diagnosis import CredentialsCheck
from tidings.delivery.providers_file import ProviderConfig, Providers
from tidings.delivery.routing.routes import Routes
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.errors import NotFound
from tidings.kit.ids import now
from tidings.kit.production import is_internet_host

_WITHOUT_WEBHOOK: Final = {
    Channel.EMAIL: ("later bounces and complaints", "docs/email.md#delivery-reports"),
    Channel.SMS: ("failed deliveries and replies such as STOP", "docs/sms.md#stop-and-start"),
}
"""The events that a channel misses without a webhook, and the page that explains its set-up."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProviderSetups:
    """The set-up of a channel's providers. `with_webhook` names those that have a webhook secret."""

    channel: Channel
    routes: Routes[Any, Any]
    file: Providers
    public_url: str
    with_webhook: Container[str]
    has_bounce_mailbox: bool

    async def read(self, name: str) -> ProviderSetup:
        """Describe a provider, and log in to it once.

        Raises:
            NotFound: `unknown_provider`.
        """
        config = self.file.configs.get(name)
        if config is None:
            raise NotFound(f"No {self.channel} provider has this name", code="unknown_provider")
        kind = str(config.__struct_config__.tag)
        path = name if self.channel is Channel.EMAIL else f"{self.channel}/{name}"
        return ProviderSetup(
            channel=self.channel,
            name=name,
            kind=kind,
            preset=getattr(config, "preset", None),
            checked_at=now(),
            login=await self._test_login(name),
            webhook_url=f"{self.public_url.rstrip('/')}/webhooks/{path}",
            has_webhook=name in self.with_webhook,
            can_reach_webhook=self._can_reach_webhook(config),
            has_bounce_mailbox=self.has_bounce_mailbox and getattr(config, "accepts_return_path", False),
            missing_report_field=getattr(config, "missing_report_field", None),
        )

    def with_delivery_reports(self) -> set[str]:
        """The providers that have a webhook, can reach it, and lack no setting for their reports."""
        return {
            name
            for name, config in self.file.configs.items()
            if name in self.with_webhook
            and self._can_reach_webhook(config)
            and not getattr(config, "missing_report_field", None)
        }

    def missing_webhooks_check(self) -> DiagnosticCheck:
        """A check that warns about each provider that could report to a webhook, but has none."""
        return DiagnosticCheck(Subject(Area.PROVIDERS, "reports"), self._find_missing_webhooks, quick=True)

    async def _find_missing_webhooks(self) -> Iterable[Finding]:
        if self.channel not in _WITHOUT_WEBHOOK:
            return []
        events, page = _WITHOUT_WEBHOOK[self.channel]
        return [
            Subject(Area.PROVIDERS, f"reports of {name}").warning(
                f"The providers file has no webhook for {name}, so Tidings does not learn of {events}",
                f"Set up the webhook ({_explain_set_up(config, page)}), and test it with "
                f"`tidings providers verify {name}`. "
                f"To send without reports, add `expect_reports = false` to `[providers.{name}]`",
            )
            for name, config in self.file.configs.items()
            if name not in self.with_webhook and _needs_webhook(config)
        ]

    def _can_reach_webhook(self, config: ProviderConfig) -> bool:
        return _is_local(config) or is_internet_host(urlsplit(self.public_url).hostname or "")

    async def _test_login(self, name: str) -> Finding:
        """Run the doctor's check without its cached result, because the account may just have been fixed."""
        try:
            async with asyncio.timeout(LOGIN_TIMEOUT):
                login, *_ = await CredentialsCheck(self.channel, self.routes.by_name[name]).examine()
        except TimeoutError:
            return Subject(Area.PROVIDERS, name).error(
                f"The provider did not respond within {LOGIN_TIMEOUT:g} s",
                "Check its address and port, and that this machine may connect to it",
            )
        return login


def _explain_set_up(config: Any, page: str) -> str:  # noqa: ANN401 - the config of a plug-in has more fields
    """Our manual does not describe the webhook of a plug-in, so its missing secret is named instead."""
    return f"its secret is `{config.missing_report_field}`" if config.plugin_package else page


def _needs_webhook(config: ProviderConfig) -> bool:
    is_console = config.__struct_config__.tag == "console"
    return config.expect_reports and not is_console and getattr(config, "reports_by_webhook", True)


def _is_local(config: ProviderConfig) -> bool:
    """Whether the settings name a server in your own network, such as the simulator."""
    host = getattr(config, "host", None) or urlsplit(config.address or "").hostname
    return host is not None and not is_internet_host(host)

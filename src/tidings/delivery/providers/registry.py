"""The kinds of providers that a channel has, and how its providers file becomes providers and webhooks."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import reduce
from operator import or_
from typing import Any

from tidings.delivery.channel import Provider
from tidings.delivery.providers_file import ProviderConfig
from tidings.delivery.receipts.webhook import Webhook
from tidings.kit.settings import SettingsError


@dataclass(frozen=True, slots=True)
class Kind[Resources]:
    """A type of provider, such as `smtp`: its config class, and factories for the provider and its webhook.

    `provider` and `webhook` get the provider's name, its config and the channel's resources. `webhook`
    returns None if the config has no secret for one, and raises `ValueError` if the secret is not valid.
    """

    config: type[ProviderConfig]
    provider: Callable[[str, Any, Resources], Provider[Any, Any]]
    webhook: Callable[[str, Any, Resources], Webhook | None] | None = None


class Registry[Resources]:
    """The types of providers that a channel supports. `config_type` is the union of their configs.

    `plugins` is the kind of all providers from other packages.
    """

    def __init__(self, *kinds: Kind[Resources], plugins: Kind[Resources] | None = None) -> None:
        self.by_config = {kind.config: kind for kind in kinds}
        self.config_type: Any = reduce(or_, self.by_config)
        self._plugins = plugins

    def providers(
        self, configs: Mapping[str, ProviderConfig], resources: Resources
    ) -> list[Provider[Any, Any]]:
        """The providers with these names and configs, in the same order.

        Raises:
            SettingsError: a provider lacks a setting that its kind needs.
        """
        return [self._find_kind(config).provider(name, config, resources) for name, config in configs.items()]

    def webhooks(self, configs: Mapping[str, ProviderConfig], resources: Resources) -> dict[str, Webhook]:
        """The webhooks of all providers that have a secret for one, by name.

        Raises:
            SettingsError: a secret is not valid; the error names the provider.
        """
        found = {}
        for name, config in configs.items():
            open_webhook = self._find_kind(config).webhook
            try:
                if open_webhook and (webhook := open_webhook(name, config, resources)):
                    found[name] = webhook
            except ValueError as error:
                detail = f"The webhook secret of the provider `{name}` cannot be used: {error}"
                raise SettingsError(detail) from error
        return found

    def _find_kind(self, config: ProviderConfig) -> Kind[Resources]:
        return self._plugins if self._plugins and config.plugin_package else self.by_config[type(config)]

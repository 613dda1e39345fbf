"""Settings of the push service."""

from collections.abc import Mapping
from pathlib import Path
from typing import Annotated
from urllib.parse import urlsplit

from msgspec import structs

from tidings.delivery.providers_file import (
    ProviderConfig,
    Providers,
    providers_in_order,
    read_providers,
    simulator_concerns,
)
from tidings.delivery.settings import ChannelSettings
from tidings.kit.memory_files import find_source
from tidings.kit.production import is_reserved
from tidings.kit.settings import CannotStart, Port, about
from tidings.push.providers.fcm.provider import FcmConfig
from tidings.push.providers.registry import PUSH_KINDS
from tidings.push.providers.webpush.provider import WebPushConfig


class PushSettings(ChannelSettings, frozen=True, kw_only=True):
    """Settings for sending push notifications. One FCM project and one VAPID key need no providers file."""

    port: Port = 8004
    providers_file: Annotated[
        str | None,
        about(
            "TOML file with further providers; one of the kind `fcm` or `webpush` replaces the built-in one",
            "/etc/tidings/push-providers.toml",
        ),
    ] = None
    fcm_credentials_file: Annotated[
        str | None, about("key of a Firebase service account (JSON)", "/run/secrets/fcm-service-account.json")
    ] = None
    fcm_url: Annotated[str, about("address of the FCM HTTP v1 API", "https://fcm.googleapis.com")] = (
        "https://fcm.googleapis.com"
    )
    fcm_seconds: Annotated[
        float, about("time limit for a request to FCM; Google recommends 10 or more", "10", ge=10)
    ] = 10.0
    vapid_private_key: Annotated[
        str | None,
        about(
            "turns on Web Push; the private key from `tidings push keys`", "the output of: tidings push keys"
        ),
    ] = None
    vapid_subject: Annotated[
        str | None,
        about("address to which push services report problems with Web Push", "mailto:ops@example.com"),
    ] = None
    webpush_hosts: Annotated[
        tuple[str, ...],
        about(
            "`host:port` of internal push services that subscriptions may use; the "
            "public Internet is always allowed",
            "push.internal:8443",
        ),
    ] = ()

    receipt_seconds: Annotated[
        float,
        about(
            "how long after a push notification its receipt is requested from Expo, "
            "which recommends 15 minutes",
            "900",
            ge=0,
            le=43_200,
        ),
    ] = 900.0

    def concerns(self) -> dict[str, str]:
        providers = self.providers()
        subjects = [one.subject for one in providers.configs.values() if isinstance(one, WebPushConfig)]
        domains = [urlsplit(one).hostname or one.rpartition("@")[2] for one in subjects]
        concerns = {**super().concerns(), **simulator_concerns(providers)}
        if any(map(is_reserved, domains)):
            concerns["vapid_subject"] = (
                "it is an example, and push services may refuse it. Set TIDINGS_PUSH_VAPID_SUBJECT to an "
                "address where you are reached. By default, `tidings serve` takes TIDINGS_EMAIL_SENDER"
            )
        return concerns

    def remedy(self, kind: str) -> str:
        """The settings that an operator needs for a provider of this kind, for people."""
        if self.providers_file is not None:
            place = find_source(self.providers_file) or "push_providers.toml (TIDINGS_PUSH_PROVIDERS_FILE)"
            return f'add a table with kind = "{kind}" to {place}'
        if kind in _VARIABLES:
            return f"set {_VARIABLES[kind]}"
        return f'name one with kind = "{kind}" in TIDINGS_PUSH_PROVIDERS or push_providers.toml'

    def providers(self) -> Providers:
        """The providers from the providers file, and FCM and Web Push if they have keys and no table there.

        Raises:
            SettingsError: there is no provider, or the file is malformed.
        """
        configs: dict[str, ProviderConfig] = {}
        if self.fcm_credentials_file is not None:
            configs["fcm"] = FcmConfig(
                credentials_file=self.fcm_credentials_file, url=self.fcm_url, seconds=self.fcm_seconds
            )
        if self.vapid_private_key is not None and self.vapid_subject is not None:
            configs["webpush"] = WebPushConfig(subject=self.vapid_subject, private_key=self.vapid_private_key)
        if self.providers_file is not None:
            return _add_built_in(read_providers(Path(self.providers_file), PUSH_KINDS.config_type), configs)
        if self.vapid_private_key is not None and self.vapid_subject is None:
            raise CannotStart(
                "push",
                "TIDINGS_PUSH_VAPID_SUBJECT is not set: where a push "
                "service complains, for example mailto:ops@example.com",
            )
        if not configs:
            raise CannotStart(
                "push",
                "TIDINGS_PUSH_FCM_CREDENTIALS_FILE is not set: a Firebase "
                "service account's key, or push_fcm_credentials.json in the secrets folder. For Web Push, "
                "save push_vapid_private_key there (TIDINGS_PUSH_VAPID_PRIVATE_KEY). For other providers, "
                "save push_providers.toml (TIDINGS_PUSH_PROVIDERS_FILE)",
            )
        return providers_in_order(configs)


def _add_built_in(providers: Providers, built_in: Mapping[str, ProviderConfig]) -> Providers:
    """Add the providers of kinds that the file lacks, at the end of each lane."""
    kinds = {type(config) for config in providers.configs.values()}
    added = {name: config for name, config in built_in.items() if type(config) not in kinds}
    steps = providers_in_order(added).lanes
    lanes = {priority: lane + steps[priority] for priority, lane in providers.lanes.items()}
    return structs.replace(providers, configs={**added, **providers.configs}, lanes=lanes)


_VARIABLES = {
    "fcm": "TIDINGS_PUSH_FCM_CREDENTIALS_FILE",
    "webpush": "TIDINGS_PUSH_VAPID_PRIVATE_KEY and TIDINGS_PUSH_VAPID_SUBJECT",
}

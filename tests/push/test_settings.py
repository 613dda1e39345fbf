"""The push service's providers: one FCM project from the environment, or a file with several."""

from pathlib import Path

import pytest

from support.servers import SERVICE_SECRET
from tidings.contracts.codes import Priority
from tidings.delivery.providers.console import ConsoleConfig
from tidings.kit.settings import SettingsError
from tidings.push.providers.apns.provider import ApnsConfig
from tidings.push.providers.expo.provider import ExpoConfig
from tidings.push.providers.fcm.provider import FcmConfig
from tidings.push.providers.onesignal import OneSignalConfig
from tidings.push.providers.webpush.provider import WebPushConfig
from tidings.push.settings import PushSettings

FILE = """
[providers.firebase]
kind = "fcm"
credentials_file = "/run/secrets/fcm.json"
per_second = 500

[providers.browsers]
kind = "webpush"
subject = "mailto:ops@example.com"
private_key = "AAAA"

[providers.apple]
kind = "apns"
key_file = "/run/secrets/apns.p8"
key_id = "ABCDEFGHIJ"
team_id = "0123456789"
topic = "com.example.app"
environment = "development"

[providers.onesignal]
kind = "onesignal"
app_id = "1"
api_key = "key"

[providers.expo]
kind = "expo"

[providers.dry]
kind = "console"

[lanes]
normal = ["firebase", "browsers", "apple", "onesignal", "expo"]
"""


def settings_with(**given: str) -> PushSettings:
    return PushSettings(
        port=0,
        service_secret=SERVICE_SECRET,
        broker_url="postgresql://unused",
        cache_url="redis://unused",
        users_url="http://unused",
        templates_url="http://unused",
        **given,
    )


def test_push_settings_with_one_fcm_project() -> None:
    """Without a file, the key of one FCM project is enough."""
    providers = settings_with(fcm_credentials_file="/fcm.json").providers()
    (config,) = providers.configs.values()
    assert isinstance(config, FcmConfig)
    assert (config.credentials_file, list(providers.configs)) == ("/fcm.json", ["fcm"])


def test_push_settings_with_providers_file(tmp_path: Path) -> None:
    """The file may contain every kind of provider, and lanes."""
    file = tmp_path / "push.toml"
    file.write_text(FILE)
    providers = settings_with(providers_file=str(file)).providers()
    assert [type(config) for config in providers.configs.values()] == [
        FcmConfig,
        WebPushConfig,
        ApnsConfig,
        OneSignalConfig,
        ExpoConfig,
        ConsoleConfig,
    ]
    assert providers.configs["firebase"].per_second == 500
    assert "dry" not in {name for step in providers.lanes[Priority.NORMAL] for name, _ in step}


def test_push_settings_without_provider() -> None:
    """The error names both variables."""
    with pytest.raises(SettingsError, match=r"FCM_CREDENTIALS_FILE is not set(.|\n)*PUSH_PROVIDERS_FILE"):
        settings_with().providers()


@pytest.mark.parametrize(
    ("old", "new", "word"),
    [
        ('kind = "expo"', 'kind = "pigeon"', "pigeon"),
        ('subject = "mailto:ops@example.com"', 'subject = "ops@example.com"', "subject"),
        ('key_id = "ABCDEFGHIJ"', 'key_id = "short"', "key_id"),
        ('environment = "development"', 'environment = "sandbox"', "environment"),
        ('app_id = "1"', 'app_id = "1"\ncolour = "red"', "colour"),
    ],
)
def test_push_settings_with_invalid_file(tmp_path: Path, old: str, new: str, word: str) -> None:
    """The error names the invalid value and the file."""
    file = tmp_path / "push.toml"
    file.write_text(FILE.replace(old, new))
    with pytest.raises(SettingsError, match=word):
        settings_with(providers_file=str(file)).providers()

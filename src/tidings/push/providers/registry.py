"""The kinds of push providers. A new one is a folder or a file beside this one, and a line below."""

from tidings.delivery.providers.console import ConsoleConfig
from tidings.delivery.providers.registry import Kind, Registry
from tidings.push.providers.apns.provider import ApnsConfig, ApnsProvider
from tidings.push.providers.console import PushConsoleProvider
from tidings.push.providers.expo.provider import ExpoConfig, ExpoProvider
from tidings.push.providers.fcm.provider import FcmConfig, FcmProvider
from tidings.push.providers.onesignal import OneSignalConfig, OneSignalProvider
from tidings.push.providers.resources import PushResources
from tidings.push.providers.webpush.provider import WebPushConfig, WebPushProvider

PUSH_KINDS = Registry[PushResources](
    Kind(FcmConfig, FcmProvider),
    Kind(WebPushConfig, WebPushProvider),
    Kind(ApnsConfig, ApnsProvider),
    Kind(OneSignalConfig, OneSignalProvider),
    Kind(ExpoConfig, ExpoProvider),
    Kind(ConsoleConfig, PushConsoleProvider),
)

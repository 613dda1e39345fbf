"""Puts the chat providers together. A new one is a file beside this one, and an entry below."""

from tidings.chat.providers.discord import DiscordProvider
from tidings.chat.providers.http import ChatProvider
from tidings.chat.providers.slack import SlackProvider
from tidings.chat.providers.teams import TeamsProvider
from tidings.chat.providers.telegram import Moved, TelegramProvider
from tidings.chat.providers.webhook import WebhookProvider
from tidings.chat.targets import Pace
from tidings.kit.security.outbound import Outbound


def build_providers(
    outbound: Outbound,
    *,
    seconds: float,
    webhook_pace: Pace,
    telegram_token: str | None,
    telegram_url: str,
    moved: Moved,
) -> dict[str, ChatProvider]:
    """The providers by name; Telegram only with a token. `seconds` limits one request."""
    providers = [
        SlackProvider(outbound, seconds),
        TeamsProvider(outbound, seconds),
        DiscordProvider(outbound, seconds),
        WebhookProvider(outbound, seconds, webhook_pace),
    ]
    if telegram_token:
        providers.append(
            TelegramProvider(outbound, seconds, token=telegram_token, url=telegram_url, moved=moved)
        )
    return {provider.name: provider for provider in providers}

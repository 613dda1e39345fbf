"""A provider for development that prints notifications and sends nothing."""

from tidings.contracts.push import RenderedPush
from tidings.contracts.users import PushToken
from tidings.delivery.providers.console import ConsoleProvider
from tidings.push.outbound_message import OutboundPush


class PushConsoleProvider(ConsoleProvider[RenderedPush, PushToken]):
    """Prints each push with only the start of its token, because a token allows sending to the device."""

    def _select_fields(self, outbound: OutboundPush) -> dict[str, object]:
        return {
            "user_id": outbound.message.user_id,
            "device": f"{outbound.target.provider}:{outbound.target.token[:8]}…",
            "push": outbound.content,
        }

"""Expo in the tests of the push service: settings for receipts, devices, and reported steps."""

from pathlib import Path
from uuid import uuid4

import msgspec

from push.ways import Outside
from support.polling import eventually
from support.ports import free_port
from support.reports import Reports
from support.world import World
from tidings.contracts.messages import DeliveryMessage, StatusEvent
from tidings.push.settings import PushSettings


def asking_at_once(settings: PushSettings, outside: Outside, folder: Path) -> PushSettings:
    """A push service with FCM and Expo, which requests receipts immediately."""
    file = folder / "push.toml"
    file.write_text(
        f"""
        [providers.firebase]
        kind = "fcm"
        credentials_file = "{outside.simulator.account_file}"
        url = "{outside.url}/fcm"

        [providers.expo]
        kind = "expo"
        url = "{outside.url}/expo"
        """
    )
    return msgspec.structs.replace(
        settings, port=free_port(), fcm_credentials_file=None, providers_file=str(file), receipt_seconds=0
    )


async def add_expo(world: World, user_id: str, inside: str) -> str:
    """Register an Expo device.

    The text in brackets selects the simulator's response. Returns the registration's id.
    """
    device = {"provider": "expo", "token": f"ExponentPushToken[{inside}-{uuid4()}]"}
    return await world.users.add(f"/users/{user_id}/tokens", device)


async def receipts(reports: Reports, message: DeliveryMessage, count: int = 1) -> list[StatusEvent]:
    """The steps from receipts, which have no attempt, once there are this many."""

    def reported() -> list[StatusEvent]:
        # A receipt may be requested twice, and the timeline ignores the repeated step.
        events = [event for event in reports.of(message.notification_id) if event.attempt == 0]
        return list({(event.status, event.reason, event.target): event for event in events}.values())

    await eventually(lambda: len(reported()) >= count)
    return reported()

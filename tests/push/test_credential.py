"""The push service without its key."""

from pathlib import Path
from typing import Any

import httpx
import msgspec

from push.outside import end_of, publish, pushes_to
from simulator.running import Simulator
from support.polling import eventually
from support.reports import Reports
from support.servers import client_of
from tidings.contracts.codes import Reason, Status
from tidings.kit.broker.port import Broker
from tidings.push.app import open_app
from tidings.push.settings import PushSettings


async def test_messages_are_parked_without_key_file(
    settings: PushSettings, broker: Broker, reports: Reports, user_id: str, tmp_path: Path
) -> None:
    """The detail of a parked message names the missing file."""
    missing = tmp_path / "no-such-key.json"
    blind = msgspec.structs.replace(settings, fcm_credentials_file=str(missing))
    async with open_app(blind):
        message = await publish(broker, user_id)
        parked = await reports.next_of(message.notification_id)
    assert (parked.status, parked.reason, parked.attempt) == (Status.PARKED, Reason.CREDENTIAL_REFUSED, 1)
    assert str(missing) in (parked.detail or "")
    assert "FCM waits for its key" in (parked.detail or "")


async def test_later_key_file_is_found(
    *,
    settings: PushSettings,
    broker: Broker,
    reports: Reports,
    simulator: Simulator,
    user_id: str,
    token: str,
    tmp_path: Path,
) -> None:
    """Until the file exists, the health check says what is missing. Then pushes are sent."""
    key = tmp_path / "key.json"
    blind = msgspec.structs.replace(settings, fcm_credentials_file=str(key))
    async with open_app(blind) as app, client_of(app) as http:
        # A check has two seconds, and a machine that stops for a moment could miss that.
        before = await _once_answered(http, "broker")
        key.write_bytes(simulator.account_file.read_bytes())
        await _once_answered(http, "fcm")
        end = await end_of(reports, await publish(broker, user_id))
    waiting = before["checks"]["fcm"]
    assert (before["status"], waiting["status"]) == ("warn", "warn")
    assert waiting["detail"].startswith(f"FCM waits for its key: {key} cannot be read")
    assert end.status is Status.SENT
    assert len(await pushes_to(simulator, token)) == 1


async def _once_answered(http: httpx.AsyncClient, check: str) -> dict[str, Any]:
    """The health of the service, as soon as it passes this check."""
    health: dict[str, Any] = {}

    async def passes() -> bool:
        health.update((await http.get("/health/ready")).json())
        return bool(health["checks"][check]["status"] == "pass")

    await eventually(passes)
    return health

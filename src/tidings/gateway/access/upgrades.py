"""Checks the release of the SMTP intake, which may have no Redis for the upgrade gate's reports."""

from contextlib import suppress
from dataclasses import dataclass

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.kit.diagnosis.releases import UpgradeGate, upgrade_in_progress
from tidings.kit.http.monitoring import FORMAT_HEADER


@dataclass(frozen=True, slots=True)
class IntakeGate:
    """Blocks a feature during an upgrade, until the SMTP intake and all other services run this release."""

    gate: UpgradeGate
    intake: ServiceHttp | None

    async def require(self, feature: str) -> None:
        """Raise `Unavailable` for a new `feature` while a service still runs an earlier release.

        The SMTP intake, the service that accepts emails over SMTP, is asked directly, and ignored if it is
        down.
        """
        self.gate.require(feature)
        with suppress(RemoteUnavailable, RemoteProblem):
            if self.intake and FORMAT_HEADER not in (await self.intake.call("GET", "/health/live")).headers:
                raise upgrade_in_progress(feature)

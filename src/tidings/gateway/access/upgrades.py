"""Checks the release of the SMTP intake, which may have no Redis for the upgrade gate's reports."""

from contextlib import suppress
from dataclasses import dataclass

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.kit.diagnosis.releases import FORMAT_OF_1_0, UpgradeGate, upgrade_in_progress
from tidings.kit.http.monitoring import FORMAT_HEADER


@dataclass(frozen=True, slots=True)
class IntakeGate:
    """Blocks a feature of release 1.0 until the SMTP intake and all other services have it."""

    gate: UpgradeGate
    intake: ServiceHttp | None

    async def require(self, feature: str) -> None:
        """Raise `Unavailable` for a `feature` while a service still runs a release before 1.0.

        The SMTP intake, the service that accepts emails over SMTP, is asked directly, and ignored if it is
        down.
        """
        self.gate.require(feature, since=FORMAT_OF_1_0)
        with suppress(RemoteUnavailable, RemoteProblem):
            if self.intake and FORMAT_HEADER not in (await self.intake.call("GET", "/health/live")).headers:
                raise upgrade_in_progress(feature)

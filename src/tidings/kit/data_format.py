"""The format of stored data and messages. Processes with different formats must not run together."""

from collections.abc import Sequence
from typing import Final

from tidings.kit.telemetry.outage_logger import OutageLogger

DATA_FORMAT: Final = 8
"""Raise it if a release cannot run beside the previous one. Its upgrade is then a stop and a start."""
STOP_OUTDATED: Final = (
    "Stop the processes of 1.x, which cannot run beside this release. The steps are in docs/upgrading.md"
)


class OutdatedLogger(OutageLogger):
    """Logs that a start or a migration waits for processes with an older format."""

    def __init__(self) -> None:
        super().__init__("outdated_release_runs")

    def log_processes(self, names: Sequence[str]) -> None:
        self.log_failure(processes=names, hint=f"{STOP_OUTDATED}. This process waits until then")

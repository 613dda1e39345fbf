"""The format of stored data and messages. Processes with different formats must not run together.

To upgrade to a new major version, you must stop Tidings first. However, Helm and hosting platforms start new
processes while the old ones still run. So each process reports its data format in Redis, and a new process
waits until none reports an older format.

The data format changes only with the major version. To raise it:

1. Raise `DATA_FORMAT` (`kit/data_format.py`).
2. Make sure that the previous release cannot start on the new schemas. `kit/postgres/ledger.py` shows how
   this is done for 1.x.
3. In `tests/upgrades/test_stop.py`, test that the two releases never run together, whichever starts first.
   Announce the new format in CHANGELOG.md.
"""

from collections.abc import Sequence
from typing import Final

from tidings.kit.telemetry.outage_logger import OutageLogger

DATA_FORMAT: Final = 8
"""The format of all releases with this major version. The scripts in `deploy` only compare versions."""
STOP_OUTDATED: Final = (
    "Stop the processes of 1.x, which cannot run beside this release. The steps are in docs/upgrading.md"
)


class OutdatedLogger(OutageLogger):
    """Logs that a start or a migration waits for processes with an older format."""

    def __init__(self) -> None:
        super().__init__("outdated_release_runs")

    def log_processes(self, names: Sequence[str]) -> None:
        self.log_failure(processes=names, hint=f"{STOP_OUTDATED}. This process waits until then")

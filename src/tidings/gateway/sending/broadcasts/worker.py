"""Works on broadcasts. Any gateway can do the work that is due."""

from dataclasses import dataclass, field
from typing import Final

from tidings.gateway.sending.broadcasts.corrections.replacing import RevisionReplacer
from tidings.gateway.sending.broadcasts.corrections.retrying import BroadcastRetrier
from tidings.gateway.sending.broadcasts.dry_runs.complete import CompleteDryRuns
from tidings.gateway.sending.broadcasts.listing.lister import AudienceLister
from tidings.gateway.sending.broadcasts.listing.receivers import ReceiverCopier
from tidings.gateway.sending.broadcasts.running.halting import BroadcastHalter
from tidings.gateway.sending.broadcasts.running.sender import BroadcastSender
from tidings.kit.jobs import Wakeup

NEXT_LISTING: Final = """
select min(listing_at) from broadcasts
where status in ('scheduled', 'running') or status = 'paused' and started_at is not null
"""
NEXT_SENDING: Final = "select min(due_at) from broadcasts where status = 'running'"
NEXT_HALTING: Final = "select min(due_at) from broadcasts where status in ('paused', 'stopped')"
WHILE_RUNNING: Final = """
select now() from broadcasts where status = 'running' and due_at is not null order by due_at limit 1
"""


@dataclass(frozen=True, slots=True)
class BroadcastWorkers:
    """They read audiences, create notifications, cancel them, retry those that failed, and do dry runs."""

    lister: AudienceLister
    sender: BroadcastSender
    halter: BroadcastHalter
    dry_runs: CompleteDryRuns
    replacer: RevisionReplacer
    retrier: BroadcastRetrier
    receivers: ReceiverCopier
    listing: Wakeup = field(default_factory=Wakeup)
    sending: Wakeup = field(default_factory=Wakeup)
    halting: Wakeup = field(default_factory=Wakeup)
    replacing: Wakeup = field(default_factory=Wakeup)
    retrying: Wakeup = field(default_factory=Wakeup)

    def wake(self) -> None:
        """Look for new work immediately."""
        for wakeup in (self.listing, self.sending, self.halting, self.replacing, self.retrying):
            wakeup.wake()

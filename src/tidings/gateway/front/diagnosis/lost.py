"""Reports notifications that wait for a message which no queue holds, as after a change of broker."""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from tidings.gateway.notifications.dispatch.losses import Inconclusive, QueueInspector
from tidings.gateway.notifications.dispatch.overdue_store import OverdueStore
from tidings.kit.broker.port import BrokerUnavailable
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject

_SUBJECT: Final = Subject(Area.BROKER, "lost messages")
_AUTOMATIC: Final = (
    "While workers and Redis run, Tidings requeues each notification about two minutes after it is due. To "
    "requeue all now, run `tidings requeue` with the gateway's settings"
)
_MANUAL: Final = (
    "Run `tidings requeue` with the gateway's settings. Some of the notifications are too old to be requeued "
    "automatically, or come from a backup"
)


def lost_messages_check(store: OverdueStore, inspector: QueueInspector) -> DiagnosticCheck:
    """The diagnostic check that reports waiting notifications whose messages the broker has lost."""

    async def examine() -> Iterable[Finding]:
        try:
            return [await _compare_with_queues(store, inspector)]
        except BrokerUnavailable:
            return [_SUBJECT.unknown("The broker is not responding")]

    return DiagnosticCheck(_SUBJECT, examine)


async def _compare_with_queues(store: OverdueStore, inspector: QueueInspector) -> Finding:
    """Report whether notifications wait for messages that are in no queue."""
    overdue: Counter[str] = Counter()
    later: Counter[str] = Counter()
    doubt = None
    remedy = _AUTOMATIC
    for expected in await store.count_by_queue():
        queue = expected.queue
        found = await inspector.inspect(expected)
        if isinstance(found, Inconclusive):
            doubt = found.reason if expected.overdue else doubt
            continue
        overdue[queue], manual = await store.count_lost(found)
        later[queue] = 0 if found.has_delayed else expected.later
        if manual:
            remedy = _MANUAL
        if overdue[queue] < expected.overdue:
            doubt = f"the workers of {queue} still hold or delay messages"
    if lost := overdue + later:
        message = (
            f"Notifications are waiting, but no queue holds them: at least {lost.total():,} "
            f"for {', '.join(sorted(lost))}. The broker was changed, or has lost messages"
        )
        judge = _SUBJECT.error if overdue.total() else _SUBJECT.warning
        return judge(message, remedy)
    if doubt:
        return _SUBJECT.unknown(f"Cannot tell whether overdue notifications are lost, because {doubt}")
    return _SUBJECT.ok("No notification waits for a message that the broker does not have")

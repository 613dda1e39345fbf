"""Checks the queues, with the data that every broker provides."""

from collections.abc import Iterable

from tidings.kit.broker.port import Broker, BrokerTopology, BrokerUnavailable, QueueCounts
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.postgres.connection_limit import MORE_CONNECTIONS, find_shortage
from tidings.kit.settings import name_variable

_LONG = 0.5
_FULL = 0.9


def broker_connection_check(broker: Broker) -> DiagnosticCheck:
    subject = Subject(Area.BROKER, "connection")

    async def examine() -> Iterable[Finding]:
        try:
            await broker.ping()
        except BrokerUnavailable as error:
            if find_shortage():
                return [subject.error(f"The broker is not usable: {error}", MORE_CONNECTIONS)]
            remedy = (
                "Check whether the broker runs, and the address, login and virtual host in "
                f"{name_variable('TIDINGS_BROKER_URL')}. Accepted notifications wait until then"
            )
            return [subject.error(f"The broker is not usable: {error}", remedy)]
        return [subject.ok("The broker responds")]

    return DiagnosticCheck(subject, examine, quick=True, asks_server=True)


def queues_check(broker: Broker, topology: BrokerTopology) -> DiagnosticCheck:
    """A check of the length and the consumers of each queue."""
    subject = Subject(Area.BROKER, "queues")

    async def examine() -> Iterable[Finding]:
        services = {queue.name: queue.service for queue in topology.queues} | {
            topology.failed_queue: "gateway"
        }
        try:
            found = [
                _check_queue_counts(name, service, await broker.counts(name))
                for name, service in services.items()
            ]
        except BrokerUnavailable as error:
            return [subject.unknown(f"The broker is not responding: {error}")]
        return [one for one in found if one] or [subject.ok("All queues exist, and no messages pile up")]

    return DiagnosticCheck(subject, examine)


def _check_queue_counts(name: str, service: str, counts: QueueCounts) -> Finding | None:
    subject = Subject(Area.BROKER, name)
    waiting = counts.waiting
    if waiting and counts.consumers == 0:
        remedy = f"Read the log of the process that should run the {service} service, and restart it"
        return subject.error(
            f"The queue has no consumers. Waiting messages: {waiting:,}",
            MORE_CONNECTIONS if find_shortage() else remedy,
        )
    share = waiting / counts.most if counts.most else 0.0
    if share < _LONG:
        return None
    message = f"{waiting:,} messages are waiting, and the queue accepts {counts.most:,} at most"
    remedy = "Check whether a provider is slow or down. If none is, run more processes or containers"
    return (subject.error if share >= _FULL else subject.warning)(message, remedy)

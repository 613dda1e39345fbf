"""Compares three records: the responses to callers, the states in the API, and the messages that arrived."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from statistics import median
from uuid import UUID

import msgspec

from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.notifications import Notification
from tidings.lab.prove.callers import AcceptedRequest
from tidings.lab.prove.digests import Digests
from tidings.lab.prove.kills import Kill
from tidings.lab.prove.mailboxes import Mailboxes
from tidings.lab.prove.network.disruptions import Disruptions
from tidings.lab.prove.network.verdict import NetworkFindings, Promises
from tidings.lab.prove.orders import Orders

DIED = "worker died while sending"
SILENT = "never answered an earlier attempt"
"""Text in the timeline of a message that was sent again."""
WRITTEN_SECONDS = 3.0
"""Time after which Valkey does not lose the record of a send. On a slow disk, it writes up to 2 s later."""
RESTORED_SECONDS = 1.0
"""Time after which the channel's service has written lost records again, once Valkey is back."""
ACKNOWLEDGED_SECONDS = 3.0
"""Time after which a worker has acknowledged a message that it sent, so that no other worker gets it."""


class Missing(msgspec.Struct, frozen=True, kw_only=True):
    """An accepted notification that never arrived, or has no final state.

    `status` is its state in the API; None if it is unknown there.
    """

    id: UUID
    status: str | None


class SentTwice(msgspec.Struct, frozen=True, kw_only=True):
    """A message that arrived more than once. `why` is None if its timeline does not explain it.

    `at`: time of the first arrival. `seconds_apart`: time between the first and the last. `killed_after`:
    time from the first to the nearest kill of the service that sent it.
    """

    id: UUID
    times: int
    why: str | None
    at: float
    seconds_apart: float
    killed_after: float | None


class RecoveryTime(msgspec.Struct, frozen=True, kw_only=True):
    """The seconds that a component took to work again after SIGKILL."""

    component: str
    kills: int
    median: float
    longest: float


class Reconciliation(msgspec.Struct, frozen=True, kw_only=True):
    """The result of the comparison.

    `repeated` requests got no response at first; `taken_before` of them had been accepted anyway. `doubled`
    requests, or recipients of a broadcast, have more than one notification. `settled_twice` notifications
    have two final states in their timelines. `mailboxes` is only set for a broadcast, `digests` for
    events, `orders` for an outbox, and `network` for network faults.
    """

    requested: int
    accepted: int
    settled: int
    arrived: int
    states: dict[str, int]
    missing: list[Missing]
    unsettled: list[Missing]
    duplicates: list[SentTwice]
    repeated: int
    taken_before: int
    doubled: int
    settled_twice: int
    recoveries: list[RecoveryTime]
    mailboxes: Mailboxes | None = None
    digests: Digests | None = None
    orders: Orders | None = None
    network: NetworkFindings | None = None

    @property
    def unexplained(self) -> int:
        """The number of messages that arrived twice without an explanation in their timelines."""
        return sum(duplicate.why is None for duplicate in self.duplicates)

    @property
    def faults(self) -> list[str]:
        """The ways in which the promise was broken; empty if it was kept."""
        counts = {
            "{} never arrived": len(self.missing),
            "{} arrived twice without a known reason": self.unexplained,
            "{} never finished": self.accepted - self.settled,
            "{} became more than one notification": self.doubled,
            "{} finished twice": self.settled_twice,
            **(self.mailboxes.faults if self.mailboxes else {}),
            **(self.digests.faults if self.digests else {}),
            **(self.orders.faults if self.orders else {}),
            **(self.network.faults if self.network else {}),
        }
        return [pattern.format(f"{count:,}") for pattern, count in counts.items() if count]


def compare(
    requested: int,
    responses: Mapping[str, AcceptedRequest],
    recorded: Mapping[UUID, Notification],
    arrivals: Mapping[str, Sequence[float]],
    kills: Sequence[Kill],
    *,
    promises: Promises | None = None,
    disruptions: Disruptions | None = None,
) -> Reconciliation:
    """Compare the three records. Only a run with network faults has `promises` and `disruptions`."""
    ids = [one.id for one in responses.values()]
    known = [recorded[one] for one in ids if one in recorded]
    by_request = Counter((one.broadcast_id or one.request_id, one.user_id) for one in recorded.values())
    return Reconciliation(
        requested=requested,
        accepted=len(ids),
        settled=sum(notification.settled for notification in known),
        arrived=sum(str(one) in arrivals for one in ids),
        states=dict(Counter(Reason.DIGESTED.value if one.digest_id else one.status.value for one in known)),
        unsettled=[Missing(id=one.id, status=one.status) for one in known if not one.settled],
        missing=[
            Missing(id=one, status=recorded[one].status if one in recorded else None)
            for one in ids
            if str(one) not in arrivals
            and not (promises and disruptions and promises.excuses(recorded.get(one), disruptions))
        ],
        duplicates=list(_find_duplicates(recorded, arrivals, kills, disruptions)),
        repeated=sum(one.repeats > 0 for one in responses.values()),
        taken_before=sum(one.taken_before for one in responses.values()),
        doubled=sum(count > 1 for count in by_request.values()),
        settled_twice=sum(_count_final_steps(notification) > 1 for notification in recorded.values()),
        recoveries=list(_summarise_recoveries(kills)),
    )


def _find_duplicates(
    recorded: Mapping[UUID, Notification],
    arrivals: Mapping[str, Sequence[float]],
    kills: Sequence[Kill],
    disruptions: Disruptions | None,
) -> Iterator[SentTwice]:
    for name, all_of_one in arrivals.items():
        if len(all_of_one) > 1:
            first = all_of_one[0]
            notification = recorded.get(UUID(name))
            worker = notification.channel if notification else Channel.EMAIL
            if disruptions is None:
                why = _find_resend_reason(notification) or _why_forgotten(first, worker, kills)
            elif disruptions.may_cause_copies(worker, all_of_one):
                why = _find_resend_reason(notification) or _why_flushed(
                    all_of_one, worker, kills, disruptions.flushes
                )
            else:
                why = None
            yield SentTwice(
                id=UUID(name),
                times=len(all_of_one),
                why=why,
                seconds_apart=round(all_of_one[-1] - first, 3),
                at=first,
                killed_after=min(
                    (round(kill.at - first, 4) for kill in kills if kill.component == worker),
                    key=abs,
                    default=None,
                ),
            )


def _find_resend_reason(notification: Notification | None) -> str | None:
    """The reason in the timeline for sending a message again."""
    steps = notification.timeline if notification else []
    if any(DIED in (step.detail or "") for step in steps):
        return "the worker died after the last byte of the message, before it recorded the outcome"
    unknown = any(step.reason is Reason.OUTCOME_UNKNOWN and step.status is Status.RETRYING for step in steps)
    if unknown or any(SILENT in (step.detail or "") for step in steps):
        return "the server accepted the message and did not respond"
    return None


def _why_forgotten(sent_at: float, worker: Channel, kills: Sequence[Kill]) -> str | None:
    """The reason why no process could know of the first send, if it was lost with Valkey and its worker."""
    for valkey in kills:
        back = valkey.at + (valkey.seconds or 0.0) + RESTORED_SECONDS
        is_lost = valkey.component.startswith("valkey") and valkey.at - WRITTEN_SECONDS <= sent_at <= back
        if is_lost and any(kill.component == worker and sent_at <= kill.at <= back for kill in kills):
            return "Valkey and the worker were killed just after the send, before its record was safe"
    return None


def _why_flushed(
    arrivals: Sequence[float], worker: Channel, kills: Sequence[Kill], flushes: Sequence[float]
) -> str | None:
    """The same reason if Valkey was emptied. It explains only one copy, which came after the kill."""
    first, *copies = arrivals
    for kill in kills:
        is_lost = kill.component == worker and any(abs(at - kill.at) <= RESTORED_SECONDS for at in flushes)
        if (
            is_lost
            and abs(kill.at - first) <= ACKNOWLEDGED_SECONDS
            and len(copies) == 1
            and copies[0] > kill.at
        ):
            return "the worker was killed just after the send, and Valkey was emptied at the same time"
    return None


def _count_final_steps(notification: Notification) -> int:
    return sum(step.target is None and step.status.settled for step in notification.timeline)


def _summarise_recoveries(kills: Sequence[Kill]) -> Iterator[RecoveryTime]:
    seconds = defaultdict(list)
    for kill in kills:
        if kill.seconds is not None:
            seconds[kill.component].append(kill.seconds)
    for component, all_of_one in seconds.items():
        yield RecoveryTime(
            component=component,
            kills=len(all_of_one),
            median=round(median(all_of_one), 2),
            longest=round(max(all_of_one), 2),
        )

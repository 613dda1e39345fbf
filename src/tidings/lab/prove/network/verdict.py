"""Judges what only a run with network faults checks: cancels, `give_up`, and the recovery from each fault."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from uuid import UUID

import msgspec

from tidings.contracts.codes import Reason, Status
from tidings.contracts.notifications import Notification
from tidings.lab.prove.network.disruptions import Disruptions

RESUME_TIMEOUT = 60.0


class NeverRecovered(Exception):
    """The API stays unavailable after the faults. The proof has failed, and there is nothing to compare."""


@dataclass(frozen=True, slots=True)
class Promises:
    """The notifications with other rules than "at least once".

    The cancels of `cancelled` got a 200, and those of `cancelled_late` a 409.
    """

    give_up: set[UUID] = field(default_factory=set)
    cancelled: set[UUID] = field(default_factory=set)
    cancelled_late: set[UUID] = field(default_factory=set)

    def is_cancelled(self, notification: Notification | None) -> bool:
        """Whether a caller's cancel has ended the notification.

        That can also follow a 409: the cancel then bars the next attempt, if the claimed one sends nothing.
        """
        if notification is None or notification.status is not Status.CANCELLED:
            return False
        return notification.id in self.cancelled or notification.id in self.cancelled_late

    def excuses(self, notification: Notification | None, disruptions: Disruptions) -> bool:
        """Whether a notification need not arrive: it was cancelled, or rightly given up."""
        if notification is None:
            return False
        if notification.id in self.cancelled or notification.status is Status.CANCELLED:
            return self.is_cancelled(notification)
        has_failed = notification.status in {Status.FAILED, Status.DEAD_LETTERED}
        if not has_failed or notification.reason is not Reason.OUTCOME_UNKNOWN:
            return False
        if notification.id in self.cancelled_late:
            return disruptions.may_hide_outcome(notification) or disruptions.may_hide_worker(notification)
        return notification.id in self.give_up and disruptions.may_hide_outcome(notification)


class Outage(msgspec.Struct, frozen=True, kw_only=True):
    """A network fault that began `at` seconds after the start of the run.

    Two times count from its end, and are None if the wait was in vain. `resumed_after`: until a new
    notification had arrived on each channel. `finished_after`: until all notifications were finished.
    `missed_step` says why the fault did not create the situation that it is meant to test.
    `unconfirmed` counts the requests that only the old primary of a failover had stored.
    """

    what: str
    at: float
    seconds: float
    resumed_after: float | None
    finished_after: float | None
    missed_step: str | None = None
    unconfirmed: int = 0

    @property
    def has_resumed(self) -> bool:
        return self.resumed_after is not None and self.resumed_after <= RESUME_TIMEOUT


class NetworkFindings(msgspec.Struct, frozen=True, kw_only=True):
    """The result for the network faults.

    `given_up` notifications did not arrive, and failed with an unknown outcome as their callers had chosen.
    `unaccepted` messages arrived with an id that no caller got. `server_errors` describes each 500.
    """

    cancelled: int
    cancelled_arrived: list[UUID]
    give_up: int
    give_up_twice: list[UUID]
    given_up: list[UUID]
    unaccepted: list[str]
    server_errors: list[str]
    outages: list[Outage]

    @property
    def unconfirmed(self) -> int:
        return sum(one.unconfirmed for one in self.outages)

    @property
    def faults(self) -> dict[str, int]:
        """The number of each fault, by its description."""
        late = sum(not one.has_resumed for one in self.outages)
        stalled = sum(one.finished_after is None for one in self.outages)
        missed = sum(one.missed_step is not None for one in self.outages)
        return {
            "{} arrived although cancelled": len(self.cancelled_arrived),
            "{} arrived twice in spite of give_up": len(self.give_up_twice),
            "{} arrived without a 202": len(self.unaccepted),
            "{} of the responses had the status 500": len(self.server_errors),
            f"delivery did not resume within {RESUME_TIMEOUT:.0f} s after {{}} of the faults": late,
            "notifications were stuck after {} of the faults": stalled,
            "{} of the faults missed a step": missed,
        }

    @property
    def wrong_messages(self) -> list[tuple[str, str]]:
        """The id of each message that should not have arrived, with the reason."""
        return [
            *((str(one), "its cancel got a 200") for one in self.cancelled_arrived),
            *((str(one), "it arrived twice in spite of give_up") for one in self.give_up_twice),
            *((one, "no caller got its id") for one in self.unaccepted),
        ]


def judge_network(
    promises: Promises,
    accepted: Collection[UUID],
    recorded: Mapping[UUID, Notification],
    arrivals: Mapping[str, Sequence[float]],
    outages: Sequence[Outage],
    *,
    disruptions: Disruptions,
    server_errors: Sequence[str] = (),
) -> NetworkFindings:
    """Compare the promises to callers with the messages that arrived."""
    absent = {one for one in accepted if str(one) not in arrivals}
    cancelled = promises.cancelled | {one for one in absent if promises.is_cancelled(recorded.get(one))}
    return NetworkFindings(
        cancelled=len(cancelled),
        cancelled_arrived=sorted(promises.cancelled - absent),
        give_up=len(promises.give_up),
        give_up_twice=sorted(one for one in promises.give_up - absent if len(arrivals[str(one)]) > 1),
        given_up=sorted(
            one for one in absent - cancelled if promises.excuses(recorded.get(one), disruptions)
        ),
        unaccepted=sorted(arrivals.keys() - set(map(str, accepted))),
        server_errors=list(server_errors),
        outages=list(outages),
    )

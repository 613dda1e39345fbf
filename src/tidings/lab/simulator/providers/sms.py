"""The common part of the APIs for text messages: faults, the phones, and events such as delivery reports."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from litestar import Request, Response
from litestar.background_tasks import BackgroundTask

from tidings.lab.simulator.faults import Faults, SmsFault
from tidings.lab.simulator.phones.messages import ArrivedSms, SmsJournal, SmsProvider, outcome_of
from tidings.lab.simulator.providers.events import EventPosting, EventTarget
from tidings.lab.simulator.providers.http import Reply, respond


@dataclass(frozen=True, slots=True, kw_only=True)
class SmsEvent:
    """An event about a text message of `phone`. `reference` is the provider's id for the message.

    `prepare` gets the receiver of the provider's events, if there is one. It returns the address and the
    signed request for each attempt, or None if there is nothing to send.
    """

    provider: SmsProvider
    kind: str
    phone: str
    reference: str
    prepare: Callable[[EventTarget | None], tuple[str, EventPosting] | None]


class SmsReporter(Protocol):
    """Sends events."""

    def receiver(self, event: SmsEvent) -> str | None:
        """The address to which an event goes, if there is one."""

    async def report(self, events: Sequence[SmsEvent]) -> None:
        """Send these events in order, each until it is accepted or its attempts are used up."""

    def report_later(self, events: Sequence[SmsEvent]) -> None:
        """Do the same in the background."""


class SmsResponder:
    """Accepts text messages for every API, and reports their events."""

    def __init__(self, messages: SmsJournal, faults: Faults, reporter: SmsReporter) -> None:
        self._messages = messages
        self._faults = faults
        self._reporter = reporter

    async def serve[F: SmsFault](
        self,
        request: Request[Any, Any, Any],
        kind: type[F],
        sms: ArrivedSms,
        *,
        refuse: Callable[[F, int], Exception],
        take: Callable[[], Reply],
        events: Callable[[], Sequence[SmsEvent]],
        is_blocked: bool = False,
    ) -> Response[bytes]:
        """Respond to a valid request, and deliver the message. Its `events` follow after the response.

        `refuse` creates the provider's error for a fault and its status. `take` returns the response to an
        accepted message. A message that `is_blocked` is accepted, but not delivered.

        Raises:
            Exception: the error of the fault.
        """
        fault = self._faults.strike(kind, [sms.to])
        is_lost = fault is not None and fault.lost
        taken: list[SmsEvent] = []

        def accept() -> Reply:
            if not (is_lost or is_blocked) and outcome_of(sms.to) == "delivered":
                self._messages.add(sms)
            reply = take()
            taken.extend([] if is_lost else events())
            return reply

        response = await respond(request, fault, refuse=refuse, take=accept)
        match fault.reports if fault else None:
            case "early":
                await self._reporter.report(taken)
            case "twice":
                twice = [event for event in taken for _ in range(2)]
                response.background = BackgroundTask(self._reporter.report_later, twice)
            case None:
                response.background = BackgroundTask(self._reporter.report_later, taken)
        return response

    def receive(self, event: SmsEvent) -> str | None:
        """Report a message from a phone in the background. Returns the address of its receiver."""
        self._reporter.report_later([event])
        return self._reporter.receiver(event)

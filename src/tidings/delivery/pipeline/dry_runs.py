"""Dry runs: the pipeline up to the claim. Nothing is sent or counted.

A dry run bypasses the queue, where it would wait behind a backlog. A rejection is a part of its result,
because an error would hide the steps before it.

Each delivery step adds its decision to a trace, without personal data. `tidings explain` shows that trace. A
dry run uses the same code as a real send, and stops just before the claim. A separate implementation would
soon behave differently.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta

from tidings.contracts.codes import Reason, WhenAmbiguous
from tidings.contracts.explaining import ChannelDryRun, Would
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.tracing import Trace
from tidings.contracts.users import Contact
from tidings.delivery.outcome import Expired, Held, Outcome, Retry
from tidings.delivery.pipeline.provider_outcomes import (
    as_parked_retry,
    combine_outcomes,
    outcome_of_rejection,
)
from tidings.delivery.preparation.preparer import MessagePreparer, PreparedSends
from tidings.delivery.routing.failover import FailoverRouter


@dataclass(eq=False, repr=False)
class ChannelDryRuns[Content, Target]:
    """Runs messages through the pipeline up to the first provider."""

    preparation: MessagePreparer[Content, Target]
    router: FailoverRouter[Content, Target]

    async def predict(
        self, message: DeliveryMessage, at: datetime, contact: Contact | None = None
    ) -> ChannelDryRun:
        """Predict the message's first attempt `at` that time.

        If `contact` is given, no contact is looked up.
        """
        trace = Trace()
        prepared = await self.preparation.prepare(message, trace, at=at, counts=False, contact=contact)
        if isinstance(prepared, PreparedSends):
            outcome = await self._predict_routing(prepared, trace)
        else:
            outcome = prepared
        return _build_prediction(outcome, trace, at)

    async def _predict_routing(
        self, prepared: PreparedSends[Content, Target], trace: Trace
    ) -> Outcome | None:
        """Predict whether routing would delay or reject a message before any provider is called.

        Returns that outcome, or None if a provider would be called for at least one address or device.
        """
        outcomes: list[Outcome] = []
        for outbound in prepared.outbound_messages.values():
            target_trace = Trace()
            response = await self.router.dry_run(outbound, target_trace)
            if isinstance(response, Held):
                outcomes.append(as_parked_retry(response))
            elif response:
                outcomes.append(outcome_of_rejection(response, WhenAmbiguous.RETRY))
            trace.take_in(target_trace)
        return combine_outcomes(outcomes) if len(outcomes) == len(prepared.outbound_messages) else None


def _build_prediction(outcome: Outcome | None, trace: Trace, at: datetime) -> ChannelDryRun:
    """The result of a dry run: whether the message would be sent, wait or not be sent, and why."""
    reason = getattr(outcome, "reason", None)
    detail = getattr(outcome, "detail", None)
    if isinstance(outcome, Expired):
        reason = Reason.EXPIRED
    would = Would.SEND if outcome is None else Would.NOT_SEND
    until = None
    if isinstance(outcome, Retry):
        would = Would.WAIT
        until = at + timedelta(seconds=outcome.after or 0)
    return ChannelDryRun(would=would, reason=reason, detail=detail, until=until, decisions=trace.decisions)

"""Turns the records of a notification into one ordered list of decisions."""

from collections.abc import Iterator
from datetime import datetime

from msgspec.structs import replace

from tidings.contracts.codes import Reason, Status, Step, Verdict
from tidings.contracts.contents import INLINE_VERSION
from tidings.contracts.explaining import ExplainedStep, Explanation
from tidings.contracts.messages import Decision
from tidings.contracts.notifications import Notification, TimelineEvent
from tidings.contracts.secrets import HIDDEN
from tidings.contracts.stored_details import describe_template
from tidings.gateway.history.explain.advice import advice
from tidings.gateway.history.explain.store import ExplanationFacts
from tidings.gateway.history.explain.summary import UNHINDERED, WaitingConditions, describe_wait, summary

INLINE = "there is none: the content came with the request"
_GOOD = {Status.SENT, Status.DELIVERED}


def explanation(
    found: Notification, facts: ExplanationFacts, conditions: WaitingConditions = UNHINDERED
) -> Explanation:
    """Explain the state of a notification with its timeline."""
    outage = conditions.outage
    waits = describe_wait(found, facts, conditions)
    return Explanation(
        id=found.id,
        status=found.status,
        settled=found.settled,
        reason=outage.reason if outage else found.reason,
        summary=summary(found, waits),
        advice=(outage and outage.remedy) or advice(found, outage.reason if outage else None),
        waits_for=waits.what if waits else None,
        until=waits.until if waits else None,
        dead_letter_id=facts.dead_letter_id,
        replay_of=found.replay_of,
        replays=facts.replays,
        group_id=facts.group_id,
        fallback_of=facts.fallback_of,
        fallback_id=facts.fallback_id,
        schedule_id=found.schedule_id,
        digest_id=found.digest_id,
        steps=list(_explain_timeline(found, facts)),
    )


def with_digest(event: Explanation, digest: Explanation) -> Explanation:
    """Extend the explanation of a notification that went into a digest with that digest's outcome."""
    outcome = f"The digest {digest.summary.removeprefix('It ')}"
    step = ExplainedStep(
        step=Step.DIGEST, verdict=_verdict_for_status(digest.status), detail=outcome, until=digest.until
    )
    return replace(
        event, summary=f"{event.summary} {outcome}", advice=digest.advice, steps=[*event.steps, step]
    )


def step_of(decision: Decision, *, at: datetime | None = None, attempt: int = 0) -> ExplainedStep:
    """Convert a worker's decision into a step. An unknown verdict of a newer worker is shown as unknown."""
    verdict = Verdict(decision.verdict) if decision.verdict in _VERDICTS else Verdict.UNKNOWN
    return ExplainedStep(step=decision.step, verdict=verdict, detail=decision.detail, at=at, attempt=attempt)


_VERDICTS = frozenset(Verdict)


def _explain_timeline(found: Notification, facts: ExplanationFacts) -> Iterator[ExplainedStep]:
    for event in found.timeline:
        if event.status is Status.ACCEPTED:
            yield from _explain_acceptance(found, facts, event)
        elif event.status is Status.QUEUED:
            detail = f"to the {found.channel} service, with the priority {found.priority}"
            yield ExplainedStep(step=Step.DISPATCH, verdict=Verdict.PASSED, at=event.at, detail=detail)
        elif event.status is Status.SCHEDULED:
            yield _explain_scheduling(facts, event)
        else:
            trace = [_as_in_timeline(one, found, event) for one in facts.trace_of(event)]
            yield from (step_of(one, at=event.at, attempt=event.attempt) for one in trace)
            yield _explain_status_event(event)
    if facts.dead_letter_id is not None:
        detail = f"kept as {facts.dead_letter_id}"
        yield ExplainedStep(step=Step.DEAD_LETTER, verdict=Verdict.PASSED, detail=detail)
    for replay in facts.replays:
        yield ExplainedStep(step=Step.REPLAY, verdict=Verdict.PASSED, detail=f"replayed as {replay}")


def _as_in_timeline(decision: Decision, found: Notification, event: TimelineEvent) -> Decision:
    """Two decisions repeat what the notification shows, where it may be hidden from this reader."""
    if decision.step == Step.SUBJECT and found.subject == HIDDEN:
        return replace(decision, detail=HIDDEN)
    if decision.step == Step.RENDER and event.reason is Reason.RENDER_FAILED:
        return replace(decision, detail=event.detail)
    return decision


def _explain_acceptance(
    found: Notification, facts: ExplanationFacts, event: TimelineEvent
) -> Iterator[ExplainedStep]:
    def step(name: Step, verdict: Verdict, detail: str) -> ExplainedStep:
        return ExplainedStep(step=name, verdict=verdict, at=event.at, detail=detail)

    sandbox = ", which is a test key" if found.sandbox else ""
    yield step(Step.ACCEPTED, Verdict.PASSED, f"from `{facts.caller}`{sandbox}")
    if found.template_version == INLINE_VERSION:
        yield step(Step.TEMPLATE, Verdict.SKIPPED, INLINE)
    elif found.template_version is not None:
        detail = describe_template(found.template_id, found.template_version)
        yield step(Step.TEMPLATE, Verdict.PASSED, detail)
    elif facts.event_count is None:  # a digest always uses the newest version, which the worker names
        yield step(Step.TEMPLATE, Verdict.UNKNOWN, f"{found.template_id} will be checked by the worker")
    if facts.event_count is not None:
        detail = f"a digest of {facts.event_count} events, which the filter `digest_id` finds"
        yield step(Step.DIGEST, Verdict.PASSED, detail)
    if found.replay_of is not None:
        note = f": {found.note}" if found.note else ""
        yield step(Step.REPLAY, Verdict.PASSED, f"sends {found.replay_of} again{note}")
    if facts.fallback_id is not None:
        yield step(Step.FALLBACK, Verdict.PASSED, f"the fallback is {facts.fallback_id}")


def _explain_scheduling(facts: ExplanationFacts, event: TimelineEvent) -> ExplainedStep:
    name = Step.DIGEST if facts.is_held else Step.SCHEDULE
    detail = None
    if facts.fallback_of is not None:
        name = Step.FALLBACK
        detail = f"unless {facts.fallback_condition} first"
    return ExplainedStep(
        step=name, verdict=Verdict.WAITS, at=event.at, until=event.next_attempt_at, detail=detail
    )


def _verdict_for_status(status: Status) -> Verdict:
    if status in _GOOD:
        return Verdict.PASSED
    return Verdict.STOPPED if status.settled else Verdict.WAITS


def _explain_status_event(event: TimelineEvent) -> ExplainedStep:
    return ExplainedStep(
        step=Step.STATUS,
        verdict=Verdict.PASSED if event.reason is Reason.DIGESTED else _verdict_for_status(event.status),
        at=event.at,
        attempt=event.attempt,
        status=event.status,
        reason=event.reason,
        detail=event.detail,
        provider=event.provider,
        until=event.next_attempt_at,
        target=event.target,
    )

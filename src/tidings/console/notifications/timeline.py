"""The timeline of a notification for people: important steps stand out, and a click shows the others."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from typing import Final
from uuid import UUID

from tidings.console.layout.words import SUPPRESSED, in_words, label_of, plural
from tidings.contracts.codes import Reason, Step, Verdict
from tidings.contracts.explaining import ExplainedStep, Explanation
from tidings.contracts.notifications import TimelineEvent
from tidings.contracts.stored_details import TAKEN, read_call, read_template_version
from tidings.contracts.users import SuppressionReason

NAMES: Final = {
    Step.TEMPLATE: "Template version",
    Step.SCHEDULE: "Scheduled",
    Step.DISPATCH: "Sent to the broker",
    Step.LEDGER: "Earlier attempts",
    Step.EXPIRY: "Expiry",
    Step.CONTACT: "User",
    Step.SUPPRESSION: "Suppression list",
    Step.CHANNEL_PREFERENCE: "Channel preference",
    Step.CATEGORY_PREFERENCE: "Category preference",
    Step.MUTING: "Muted topics",
    Step.QUIET_HOURS: "Quiet hours",
    Step.RENDER: "Template rendered",
    Step.SUBJECT: "Subject",
    Step.ADDRESS: "Address",
    Step.FREQUENCY_CAP: "Frequency cap",
    Step.PROVIDER: "Provider",
    Step.CLAIM: "Claimed by a worker",
}
MATTERS: Final = {Step.ACCEPTED, Step.SCHEDULE, Step.FALLBACK, Step.STATUS, Step.DEAD_LETTER, Step.REPLAY}
"""Steps that are always shown, whatever their result."""
_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_SUPPRESSED = re.compile(rf": ({'|'.join(SuppressionReason)})\b")
REMARKS: Final = {
    Reason.COMPLAINED: ("Reported as spam", "late"),
    Reason.DEFERRED: ("Delayed by their mail server", "late"),
    Reason.DISPLAYED: ("Displayed", "good"),
    Reason.CLICKED: ("Clicked", "good"),
}
"""Events that do not change the state, with their marks."""
_REASONS = frozenset(Reason)
_TONES = {Verdict.STOPPED: "off", Verdict.WAITS: "late", Verdict.UNKNOWN: "late"}


@dataclass(frozen=True, slots=True)
class TimelineRow:
    """One event, or `checks` that all passed between two events.

    `link` leads to the record that it mentions.
    """

    step: ExplainedStep
    name: str
    tone: str = ""
    detail: str = ""
    link: str | None = None
    link_words: str = ""
    checks: Sequence[tuple[str, ExplainedStep]] = ()


def without_codes(text: str, reason: Reason | None = None) -> str:
    """A text of the API in words. `reason` is left out, because the page shows it beside the text."""
    text = text.replace(f" ({reason})", "").replace(f": {reason}.", ".") if reason else text
    return _SUPPRESSED.sub(lambda found: f", because {SUPPRESSED[SuppressionReason(found[1])]}", text)


def version_used(found: Explanation) -> str | None:
    """The template version that the worker used last. Digests and some others have none before that."""
    passed = (
        one for one in reversed(found.steps) if (one.step, one.verdict) == (Step.TEMPLATE, Verdict.PASSED)
    )
    return next((read_template_version(one.detail) for one in passed), None)


def once_for_each_target[Entry: (ExplainedStep, TimelineEvent)](steps: Sequence[Entry]) -> list[Entry]:
    """The steps without the outcome of the whole notification, if it repeats that of one of its targets."""

    def said(step: Entry) -> tuple[object, ...]:
        return step.status, step.attempt, step.provider, step.detail

    of_targets = {said(step) for step in steps if step.target and step.status}
    return [step for step in steps if step.target or said(step) not in of_targets]


def story(found: Explanation, note: str | None = None) -> Iterator[TimelineRow]:
    """The steps in order. Unimportant ones are grouped. `note` is the reason for sending it again."""
    passed: list[tuple[str, ExplainedStep]] = []
    for step, following in zip_longest(found.steps, found.steps[1:]):
        if _is_quiet(step) or _says_the_same(step, following):
            passed.append((_name_step(step), step))
            continue
        yield from _taken_together(passed)
        passed = []
        link, text = _build_link(step, found.dead_letter_id)
        yield TimelineRow(step, _name_step(step), _choose_tone(step), _describe_step(step, note), link, text)
    yield from _taken_together(passed)


def _taken_together(passed: list[tuple[str, ExplainedStep]]) -> Iterator[TimelineRow]:
    if passed:
        yield TimelineRow(passed[-1][1], f"{plural(len(passed), 'check')} passed", checks=passed)


def _says_the_same(step: ExplainedStep, following: ExplainedStep | None) -> bool:
    """Whether a call of a provider is followed by its result, which names the provider and its response."""
    return (
        following is not None
        and (step.step, step.verdict) == (Step.PROVIDER, Verdict.TRIED)
        and read_call(step.detail)[0] == following.provider
    )


def _is_quiet(step: ExplainedStep) -> bool:
    went_on = step.verdict in {Verdict.PASSED, Verdict.SKIPPED}
    taken = step.verdict is Verdict.TRIED and read_call(step.detail)[1] == TAKEN
    return step.step not in MATTERS and (went_on or taken)


def _is_resend(step: ExplainedStep) -> bool:
    """Whether a step `replay` names the original. Those that name later resends have no time."""
    return step.at is not None


def _name_step(step: ExplainedStep) -> str:
    match step.step:
        case Step.STATUS if step.reason in REMARKS:
            return REMARKS[step.reason][0]
        case Step.STATUS if step.status:
            return label_of(step.status, step.reason).word
        case Step.DIGEST if step.at and step.verdict is Verdict.WAITS:
            return "Held for a digest"
        case Step.REPLAY:
            return "Resends an earlier notification" if _is_resend(step) else "Sent again"
        case _:
            return NAMES.get(Step(step.step), "") if step.step in NAMES else in_words(step.step).capitalize()


def _choose_tone(step: ExplainedStep) -> str:
    if step.reason in REMARKS:
        return REMARKS[step.reason][1]
    return label_of(step.status, step.reason).tone if step.status else _TONES.get(step.verdict, "")


def _describe_step(step: ExplainedStep, note: str | None) -> str:
    """The text of a step. Ids that have a link are left out, and codes are written in words."""
    text = step.detail or ""
    match step.step:
        case Step.DEAD_LETTER:
            return "It is kept as a dead letter"
        case Step.REPLAY:
            return note if note and _is_resend(step) else ""
        case Step.SUPPRESSION if text in SUPPRESSED:
            return SUPPRESSED[SuppressionReason(text)].capitalize()
        case Step.FALLBACK:
            return _ID.sub("the other notification", text)
        case _:
            return in_words(text) if text in _REASONS else without_codes(text)


def _build_link(step: ExplainedStep, dead_letter_id: UUID | None) -> tuple[str | None, str]:
    if step.step == Step.DEAD_LETTER:
        return f"/dead-letters/{dead_letter_id}", "Open the dead letter"
    named = _ID.search(step.detail or "") if step.step in {Step.REPLAY, Step.FALLBACK} else None
    return (f"/notifications/{named[0]}", "Open the other notification") if named else (None, "")

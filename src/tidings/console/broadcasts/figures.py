"""The figures of a broadcast."""

import dataclasses
from typing import Final

from msgspec.structs import replace

from tidings.console.layout.words import plural
from tidings.console.results.measures import MEASURES, SKIPPED, TOTAL, Counted, Measure, Reading
from tidings.contracts.broadcasts import BroadcastOutcome, BroadcastProgress
from tidings.contracts.codes import Reason, Status
from tidings.contracts.results import COMPLAINT_LIMITS, ResultCounts, ResultGroup, ResultShares

LISTED: Final = [
    MEASURES[name] for name in ("sent", "bounced", "failed", "skipped", "complained", "unsubscribed")
]
"""The columns of the list of broadcasts."""
_BOUNCES: Final = {Reason.RECIPIENT_REFUSED, Reason.HARD_BOUNCE, Reason.SOFT_BOUNCE, Status.BOUNCED}


def listed_figures(progress: BroadcastProgress, results: Counted | None) -> list[Reading | None]:
    """The figure for each column of the list; None if it does not apply."""
    counted = _by_person(progress, results)
    return [one.read(counted, COMPLAINT_LIMITS) if one.applies(counted) else None for one in LISTED]


def all_figures(progress: BroadcastProgress, results: Counted | None) -> list[Reading]:
    """The figures that apply to a broadcast."""
    counted = _by_person(progress, results)
    return [
        _with_people(one, counted)
        for one in MEASURES.values()
        if one not in {TOTAL, SKIPPED} and one.applies(counted)
    ]


def _with_people(measure: Measure, counted: Counted) -> Reading:
    reading = measure.read(counted, COMPLAINT_LIMITS)
    return dataclasses.replace(reading, note=reading.note and plural(measure.count(counted), "user"))


def _by_person(progress: BroadcastProgress, results: Counted | None) -> ResultGroup:
    """The results, with the outcomes from the progress, which counts a person once even after a retry."""
    failures = (one for one in progress.reasons if one.outcome is BroadcastOutcome.FAILED)
    bounced = sum(one.count for one in failures if one.reason in _BOUNCES)
    outcomes = {
        "sent": progress.sent + progress.delivered,
        "delivered": progress.delivered,
        "bounced": bounced,
        "failed": progress.failed - bounced,
    }
    attempted = outcomes["sent"] + progress.failed
    shares = {name: count / attempted if attempted else None for name, count in outcomes.items()}
    return ResultGroup(
        name="",
        counts=replace(
            results.counts if results else ResultCounts(), waiting=0, skipped=progress.skipped, **outcomes
        ),
        shares=replace(results.shares if results else ResultShares(), **shares),
    )

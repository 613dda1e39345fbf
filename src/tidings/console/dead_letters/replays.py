"""Replays all matching dead letters: the preview, the start, and the page of the replay job."""

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath
from litestar.response import Redirect
from msgspec import UNSET, UnsetType

from tidings.console.dead_letters.filters import ChosenFilter, read_filter
from tidings.console.dead_letters.words import lasting, why_skipped
from tidings.console.layout.forms import Form
from tidings.console.layout.pages import redirect
from tidings.console.layout.people import names_of
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, optional, submit
from tidings.console.layout.words import title_of
from tidings.contracts.broadcasts import Broadcast
from tidings.contracts.codes import Status
from tidings.contracts.dead_letters import DEFAULT_RATE, NewReplayJob, ReplayItem, ReplayPlan
from tidings.kit.http.routes import Routes
from tidings.kit.ids import new_id

RATES: Final = (1, 10, 50, 200, 1_000)
"""Dead letters a second: from a rate for slow providers to the highest that a job can have."""
ITEMS: Final = 50
JOBS: Final = 20
NAMED: Final = 5
FAILED: Final = frozenset({Status.FAILED, Status.DEAD_LETTERED, Status.BOUNCED})
AGAIN: Final = ("already_replayed", "already_sent", "already_cancelled")
OVER: Final = "replay_over"
USED: Final = "idempotency_key_reused"

routes = Routes("/dead-letters/replays")


@dataclass(frozen=True, slots=True)
class ReplayChoices:
    """Options of a replay. `again` includes dead letters that were already replayed or delivered."""

    rate: float = DEFAULT_RATE
    again: bool = False
    expired: bool = False
    to_current_address: bool | UnsetType = UNSET

    @classmethod
    def typed(cls, form: Form) -> ReplayChoices:
        """The options in a form. An unknown rate becomes the default."""
        rates = {str(rate): float(rate) for rate in RATES}
        return cls(
            rate=rates.get(form.text("rate"), DEFAULT_RATE),
            again=bool(form.text("again")),
            expired=bool(form.text("expired")),
            to_current_address=form.choice("to_current_address"),
        )

    def job(self, chosen: ChosenFilter) -> NewReplayJob:
        """The replay job for these dead letters."""
        return NewReplayJob(
            filter=chosen.wanted,
            rate=self.rate,
            again=self.again,
            skip_expired=not self.expired,
            to_current_address=self.to_current_address,
        )


@dataclass(frozen=True, slots=True)
class Plan:
    """The preview of replaying the `chosen` dead letters. `key` prevents a second job after two clicks."""

    chosen: ChosenFilter
    terms: ReplayChoices
    counts: ReplayPlan
    key: str
    broadcasts: list[tuple[str, Broadcast | None]]

    @property
    def skipped(self) -> list[tuple[str, int, str]]:
        """The code, the number of dead letters, and the reason."""
        return why_skipped(self.counts.skipped)

    @property
    def rates(self) -> list[tuple[int, str]]:
        """Each rate, with the time that the replay would take."""
        return [(rate, lasting(self.counts.replayable, rate)) for rate in RATES]

    @property
    def warned(self) -> set[str]:
        """The codes of the plan's warnings."""
        return {one.code for one in self.counts.warnings}

    @property
    def may_go_again(self) -> int:
        """The number of dead letters that `again` would add."""
        return sum(self.counts.skipped.get(code, 0) for code in AGAIN)


async def titled(context: RequestContext, ids: Iterable[UUID]) -> list[tuple[str, Broadcast | None]]:
    """Broadcasts with their titles. If the reader cannot see a broadcast, its title is its id."""
    found = [(one, await optional(context.tidings.broadcasts.read(one), None)) for one in ids]
    return [(title_of(broadcast) if broadcast else str(one), broadcast) for one, broadcast in found]


async def plan_of(context: RequestContext, chosen: ChosenFilter, terms: ReplayChoices) -> Plan:
    """Preview a replay of the dead letters that exist now, without later ones."""
    frozen = chosen.frozen
    counts = await context.tidings.dead_letters.plan(terms.job(frozen))
    return Plan(frozen, terms, counts, str(new_id()), await titled(context, counts.broadcast_ids[-NAMED:]))


@routes.post()
async def start(context: SignedIn) -> Response[Any]:
    """Start a job, or preview it with other options. A form starts one job, however often it is sent."""
    form = context.form
    chosen = await read_filter(context, form.typed())
    terms = ReplayChoices.typed(form)
    if chosen.fault or form.text("do") != "replay":
        return await _plan_page(context, chosen, terms, chosen.fault)
    job = await submit(
        context.tidings.dead_letters.start(terms.job(chosen), key=form.text("key") or None), only={USED}
    )
    if isinstance(job, Rejection):
        fault = "This form has already started a replay. Submit it again to replay what is left."
        return await _plan_page(context, chosen, terms, fault)
    return redirect(f"/dead-letters/replays/{job.id}")


@routes.get()
async def replays(context: SignedIn) -> Response[str]:
    """All replay jobs, newest first."""
    page = await context.tidings.dead_letters.jobs().page(cursor=context.query.get("cursor"), limit=JOBS)
    return context.render("dead_letters/replays.html", page=page)


@routes.get("/{job_id:uuid}")
async def replay(job_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """The progress of a job, and the result for each dead letter."""
    letters = context.tidings.dead_letters
    asked = context.query
    outcome = asked.get("outcome") or None
    job, page = await asyncio.gather(
        letters.job(job_id),
        letters.items(job_id, outcome=outcome).page(cursor=asked.get("cursor"), limit=ITEMS),
    )
    return context.render(
        "dead_letters/replay.html",
        job=job,
        items=page.items,
        names=await names_of(context, (one.user_id for one in page.items if one.user_id)),
        next_cursor=page.next_cursor,
        outcome=outcome,
        skipped=why_skipped(job.skipped),
        why={code: why for code, _, why in why_skipped(job.skipped)},
        left=lasting(job.remaining, job.rate),
        in_vain=_fail_again(page.items),
    )


@routes.post("/{job_id:uuid}/stop")
async def stop(job_id: FromPath[UUID], context: SignedIn) -> Redirect:
    """Stop a job permanently. A finished job does not change."""
    await submit(context.tidings.dead_letters.cancel(job_id), only={OVER})
    return redirect(f"/dead-letters/replays/{job_id}")


def _fail_again(items: Sequence[ReplayItem]) -> bool:
    """Whether most replays failed again for the same reason, so the cause is probably not fixed."""
    over = [one.status for one in items if one.status is not None and one.status.settled]
    return 2 * sum(status in FAILED for status in over) > len(over)


async def _plan_page(
    context: RequestContext, chosen: ChosenFilter, terms: ReplayChoices, fault: str
) -> Response[str]:
    plan = await plan_of(context, chosen, terms)
    return context.render_form("dead_letters/plan.html", plan=plan, fault=fault)

"""Dead letters in groups and as a list, and actions on all that match a filter."""

import asyncio
from typing import Any, Final

from litestar import Response

from tidings.console.dead_letters.causes import causes_of
from tidings.console.dead_letters.filters import ChosenFilter, read_filter
from tidings.console.dead_letters.replays import ReplayChoices, plan_of
from tidings.console.dead_letters.words import CAUSES, cause_of
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.people import names_of
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.contracts.dead_letters import NewReplayJob, ReplayState
from tidings.kit.http.routes import Routes

GROUPS: Final = 50
LETTERS: Final = 50
WRITE: Final = "dead-letters:write"
WORD: Final = "discard"
"""The word to type before anything is deleted."""

routes = Routes("/dead-letters")


@routes.get()
async def dead_letters(context: SignedIn) -> Response[str]:
    """The dead letters that match the address, and what a replay of all of them would do."""
    asked = context.query
    chosen = await read_filter(context, asked)
    if chosen.fault:
        return _render_list_page(context, chosen)
    each = asked.get("view", "each" if chosen.wanted.group else "causes") == "each"
    letters = context.tidings.dead_letters
    groups, page, plan, jobs = await asyncio.gather(
        letters.groups(chosen.wanted, limit=GROUPS),
        letters.find(chosen.wanted).page(cursor=asked.get("cursor"), limit=LETTERS)
        if each
        else _skip_request(),
        plan_of(context, chosen, ReplayChoices()) if context.may(WRITE) else _skip_request(),
        letters.jobs().page(limit=1),
    )
    shown = [letter.user_id for letter in page.dead_letters if letter.user_id] if page else []
    running = [job for job in jobs.replays if job.state is ReplayState.RUNNING]
    return _render_list_page(
        context,
        chosen,
        groups=groups,
        causes=causes_of(groups.groups, chosen.typed, whole=not groups.more),
        page=page,
        names=await names_of(context, shown),
        plan=plan,
        running=running[0] if running else None,
        discarded=asked.get("discarded"),
        view=asked.get("view"),
    )


@routes.post()
async def filter_dead_letters(context: SignedIn) -> Response[Any]:
    """Open the list with the filter of a form. The address then names a person by their id."""
    form = context.form
    chosen = await read_filter(context, form.typed())
    if chosen.fault:
        return _render_list_page(context, chosen)
    return redirect(address_of("/dead-letters", **chosen.typed, view=form.text("view")))


@routes.get("/discard")
async def ask_before_discarding(context: SignedIn) -> Response[str]:
    """Ask for confirmation, with the number of dead letters that would be deleted."""
    return await _discard_page(context, (await read_filter(context, context.query)).frozen)


@routes.post("/discard")
async def discard(context: SignedIn) -> Response[Any]:
    """Delete all matching dead letters, if the word was typed."""
    form = context.form
    chosen = (await read_filter(context, form.typed())).frozen
    if chosen.fault or form.text("word").strip().lower() != WORD:
        return await _discard_page(context, chosen, fault=chosen.fault or f"Type “{WORD}” to confirm.")
    gone = await context.tidings.dead_letters.discard(chosen.wanted)
    return redirect(f"/dead-letters?discarded={gone.discarded}")


async def _discard_page(context: RequestContext, chosen: ChosenFilter, fault: str = "") -> Response[str]:
    plan = await context.tidings.dead_letters.plan(NewReplayJob(filter=chosen.wanted))
    return context.render_form(
        "dead_letters/discard.html", chosen=chosen, count=plan.matched, word=WORD, fault=fault
    )


def _render_list_page(context: RequestContext, chosen: ChosenFilter, **values: Any) -> Response[str]:  # noqa: ANN401 - what a template shows
    return context.render(
        "dead_letters/dead_letters.html",
        status=422 if chosen.fault else 200,
        chosen=chosen,
        reasons=[str(reason) for reason in CAUSES],
        channels=[str(channel) for channel in context.channels],
        cause_of=cause_of,
        **values,
    )


async def _skip_request() -> None:
    """Takes the place of a request whose result the page does not show."""

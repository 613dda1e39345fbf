"""The list of broadcasts, and the page of one."""

import asyncio
from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect

from tidings.console.broadcasts.words import (
    OUTCOMES,
    STATES,
    counts_of,
    done_of,
    held_words,
    title_of,
    wall_clock,
    why,
)
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.people import names_of
from tidings.console.layout.request_context import SignedIn
from tidings.console.layout.submitting import submit
from tidings.contracts.broadcasts import Broadcast, BroadcastOutcome, BroadcastStatus
from tidings.kit.http.routes import Routes

BROADCASTS: Final = 20
RECIPIENTS: Final = 50
ENDED: Final = "broadcast_ended"
OVER: Final = {BroadcastStatus.STOPPED, BroadcastStatus.FINISHED}

routes = Routes("/broadcasts")


@routes.get()
async def broadcasts(context: SignedIn, cursor: FromQuery[str] = "") -> Response[str]:
    """All broadcasts, newest first."""
    page = await context.tidings.broadcasts.find().page(cursor=cursor or None, limit=BROADCASTS)
    return context.render(
        "broadcasts/list.html",
        found=[_shown(one) for one in page.broadcasts],
        fresh=not cursor,
        older=page.next_cursor and address_of("/broadcasts", cursor=page.next_cursor),
    )


@routes.get("/{broadcast_id:uuid}")
async def show_broadcast(
    *,
    broadcast_id: FromPath[UUID],
    context: SignedIn,
    outcome: FromQuery[str] = "",
    reason: FromQuery[str] = "",
    cursor: FromQuery[str] = "",
) -> Response[str]:
    """The progress of a broadcast, and its recipients with an outcome."""
    wanted = BroadcastOutcome(outcome) if outcome in set(BroadcastOutcome) else None
    recipients = context.tidings.broadcasts.recipients(broadcast_id, outcome=wanted, reason=reason or None)
    broadcast, page = await asyncio.gather(
        context.tidings.broadcasts.read(broadcast_id),
        recipients.page(cursor=cursor or None, limit=RECIPIENTS),
    )
    path = f"/broadcasts/{broadcast_id}"
    more = address_of(path, outcome=wanted, reason=reason, cursor=page.next_cursor)
    return context.render(
        "broadcasts/one.html",
        **_shown(broadcast),
        path_of=path,
        counts=counts_of(broadcast.progress),
        on_hold=held_words(broadcast.progress),
        local=wall_clock(broadcast.send_at_local),
        outcome=wanted,
        reason=reason,
        why=why(reason),
        recipients=[
            {"one": one, "label": OUTCOMES[one.outcome]._asdict(), "why": why(one.reason)}
            for one in page.recipients
        ],
        names=await names_of(context, (one.user_id for one in page.recipients)),
        more=more if page.next_cursor else "",
    )


@routes.post("/{broadcast_id:uuid}/{action:str}")
async def change_broadcast(
    broadcast_id: FromPath[UUID], action: FromPath[str], context: SignedIn
) -> Redirect:
    """Pause, resume or stop a broadcast. One that has ended does not change."""
    client = context.tidings.broadcasts
    actions = {"pause": client.pause, "resume": client.resume, "stop": client.stop}
    if action not in actions:
        raise NotFoundException
    await submit(actions[action](broadcast_id), only={ENDED})
    return redirect(f"/broadcasts/{broadcast_id}")


def _shown(broadcast: Broadcast) -> dict[str, Any]:
    return {
        "broadcast": broadcast,
        "title": title_of(broadcast),
        "state": STATES[broadcast.status]._asdict(),
        "done": done_of(broadcast.progress),
        "over": broadcast.status in OVER,
    }

"""The refusal of a deletion, with links to the scheduled work that it names."""

import asyncio
import re
from typing import Final, NamedTuple
from uuid import UUID

from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import optional
from tidings.console.layout.words import title_of

_PAGES: Final = {"broadcast": "/broadcasts", "schedule": "/schedules", "notification": "/notifications"}
_WORK: Final = re.compile(
    rf"(?P<kind>{'|'.join(_PAGES)})(?:s such as)? "
    r"(?P<work>(?P<id>[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})(?: “.*?”(?=, |\. | and more))?)"
)


class RefusalPart(NamedTuple):
    """Some words of a refusal, and the page that they lead to, if any."""

    words: str
    href: str = ""


async def link_work(context: RequestContext, refusal: str) -> list[RefusalPart]:
    """Split the API's refusal into text, and links to broadcasts, schedules and notifications."""
    named = list(_WORK.finditer(refusal))
    links = await asyncio.gather(*(_build_link(context, one) for one in named))
    parts = []
    start = 0
    for one, link in zip(named, links, strict=True):
        parts += [RefusalPart(refusal[start : one.start("work")]), link]
        start = one.end()
    return [*parts, RefusalPart(refusal[start:])]


async def _build_link(context: RequestContext, named: re.Match[str]) -> RefusalPart:
    """A broadcast goes by its title. If the person cannot read it, it gets no link."""
    href = f"{_PAGES[named['kind']]}/{named['id']}"
    if named["kind"] != "broadcast":
        return RefusalPart(named["id"], href)
    broadcast = await optional(context.tidings.broadcasts.read(UUID(named["id"])), None)
    return RefusalPart(f"“{title_of(broadcast)}”", href) if broadcast else RefusalPart(named["work"])

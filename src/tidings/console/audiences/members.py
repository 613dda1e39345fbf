"""Changes the people in a list, who are named by their email addresses or ids."""

import asyncio
from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from tidings.console.layout.people import SEVERAL
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import or_none
from tidings.contracts.audiences import MAX_CHANGES, ChangedMembers

AT_ONCE: Final = 10
"""How many addresses are looked up at the same time."""


async def change_list(
    context: RequestContext, audience_id: str, named: Sequence[str], *, removing: bool
) -> ChangedMembers:
    """Add people to a list, or remove them. An address stands for everyone who has it.

    Raises:
        RemoteProblem: rejected.
        RemoteUnavailable: no response.
    """

    async def change(names: Sequence[str]) -> ChangedMembers:
        changes = {"remove" if removing else "add": names}
        return await context.tidings.audiences.change_members(audience_id, **changes)

    # An address can also be an external id, so the API has to look first.
    done = await change(named)
    people = await _people_at(context, (one for one in done.unknown if "@" in one))
    ids = list(dict.fromkeys(one for found in people.values() for one in found))
    added, removed = done.added, done.removed
    for start in range(0, len(ids), MAX_CHANGES):
        more = await change(ids[start : start + MAX_CHANGES])
        added, removed = added + more.added, removed + more.removed
    unknown = [one for one in done.unknown if not people.get(one)]
    return msgspec.structs.replace(done, added=added, removed=removed, unknown=unknown)


async def _people_at(context: RequestContext, addresses: Iterable[str]) -> dict[str, list[str]]:
    """The ids of the people with each address."""
    free = asyncio.Semaphore(AT_ONCE)

    async def find(address: str) -> tuple[str, list[str]]:
        async with free:
            page = await or_none(context.tidings.users.find(email=address).page(limit=SEVERAL))
        return address, [str(user.id) for user in page.users] if page else []  # none for an invalid address

    return dict(await asyncio.gather(*map(find, addresses)))

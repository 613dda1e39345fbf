"""Finds people by their address, phone number or id, and the names for lists of ids."""

import asyncio
from collections.abc import Iterable
from http import HTTPStatus
from uuid import UUID

from tidings.client.sdk import Tidings
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import optional, or_none
from tidings.contracts.scopes import Scope
from tidings.contracts.users import User, Users
from tidings.kit.formats.phone_numbers import is_phone
from tidings.kit.ids import uuid_of

SEVERAL = 10
"""How many people with the same address are offered."""
NOT_FOUND = {HTTPStatus.NOT_FOUND, HTTPStatus.GONE, HTTPStatus.UNPROCESSABLE_ENTITY}
"""Responses to an unknown id, an invalid address or an id that is too long."""


async def people_with(context: RequestContext, user_ids: Iterable[str]) -> dict[str, User]:
    """The people with these ids. People who are not stored, or whose look-up fails, are left out."""
    wanted = {user_id: UUID(user_id) for user_id in set(user_ids) if is_id(user_id)}
    if not wanted or not context.may(Scope.USERS_READ):
        return {}
    page = await optional(
        context.tidings.users.find(ids=wanted.values()).page(limit=len(wanted)), Users(users=[])
    )
    found = {own: user for user in page.users for own in (user.id, *(user.merged_ids or ()))}
    return {user_id: found[own] for user_id, own in wanted.items() if own in found}


async def names_of(context: RequestContext, user_ids: Iterable[str]) -> dict[str, str]:
    """The name, address or phone number of each person. People without any are left out."""
    people = await people_with(context, user_ids)
    return {user_id: name for user_id, one in people.items() if (name := _choose_display_name(one))}


def _choose_display_name(user: User) -> str | None:
    # A team's room has no address that can be shown.
    return user.name or user.address or (user.external_id if user.destinations else None)


def is_id(text: str) -> bool:
    """Whether a text has the form of an id."""
    return uuid_of(text) is not None


async def people_known_as(tidings: Tidings, text: str) -> list[User]:
    """The people with this id, external id, address or phone number; none for an empty text."""
    if not text:
        return []
    return await or_none(_find_users(tidings, text), only=NOT_FOUND) or []


async def _find_users(tidings: Tidings, text: str) -> list[User]:
    if is_id(text):
        return [await tidings.users.read(text)]
    asked = [tidings.users.find(external_id=text)]
    asked += [tidings.users.find(email=text)] if "@" in text else []
    asked += [tidings.users.find(phone=text)] if is_phone(text) else []
    pages = await asyncio.gather(*(one.page(limit=SEVERAL) for one in asked))
    return list({user.id: user for page in pages for user in page.users}.values())

"""Calls to the API that may fail: a rejected form is shown again, and optional data is left out."""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

from msgspec.structs import replace

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.kit.errors import FieldFault, Problem

Kinds = Collection[str | HTTPStatus]
"""Kinds of problems: their codes, their statuses, or `INVALID_FIELDS`."""

INVALID_FIELDS: Final = "any problem that lists fields"
NOT_ALLOWED: Final = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)

OPTIONAL_SECONDS: Final = 5.0
"""How long a page waits for optional data. A hanging service would otherwise delay it for half a minute."""


@dataclass(frozen=True, slots=True)
class Rejection:
    """The reason why the API has rejected a form."""

    code: str
    detail: str
    errors: list[FieldFault]

    @property
    def all_errors(self) -> str:
        """The errors of all fields as one text; without any, the detail."""
        return ". ".join(one.message for one in self.errors) or self.detail

    @property
    def first_error(self) -> str:
        """The error of the first field; without any, the detail."""
        return self.errors[0].message if self.errors else self.detail

    def faults(self, name_of: Callable[[str], str] = str) -> dict[str, str]:
        """The errors by the name of their field; without any, the detail under an empty name.

        `name_of` returns the form's name for a path in the request, such as `email.sender`.
        """
        faults = {name_of(one.field.removeprefix("$.")): one.message for one in self.errors}
        return faults or {"": self.detail}


async def submit[T](call: Awaitable[T], *, only: Kinds = (), unless: Kinds = ()) -> T | Rejection:
    """The result of a call to the API, or its rejection.

    `only` and `unless` select the problems that the form can show. Any other problem is raised, and leads to
    the error page or the sign-in page.
    """
    try:
        return await call
    except RemoteProblem as error:
        problem = error.problem
        if _is_one_of(problem, unless) or (only and not _is_one_of(problem, only)):
            raise
        errors = [replace(one, message=_for_people(one.message)) for one in problem.errors]
        return Rejection(problem.code, _for_people(problem.detail), errors)


def _for_people(message: str) -> str:
    """The API's message about a text that has the wrong form, without the name of a Python type."""
    return message.replace("Expected `str` ", "Enter a text ")


async def or_none[T](call: Awaitable[T], *, only: Kinds = ()) -> T | None:
    """The result of a call to the API; None if it is rejected. `only` is as for `submit`."""
    result = await submit(call, only=only)
    return None if isinstance(result, Rejection) else result


def _is_one_of(problem: Problem, kinds: Kinds) -> bool:
    if problem.errors and INVALID_FIELDS in kinds:
        return True
    return problem.code in kinds or problem.status in kinds


async def optional[T](call: Awaitable[T], default: T) -> T:
    """The result of a call, or the default if the call is rejected or does not finish in time."""
    try:
        async with asyncio.timeout(OPTIONAL_SECONDS):
            return await call
    except RemoteProblem, RemoteUnavailable, TimeoutError:
        return default

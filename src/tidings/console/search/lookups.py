"""Searches for an address or id in all kinds of records at the same time."""

import asyncio
import re
from collections.abc import Awaitable, Iterable, Sequence
from dataclasses import dataclass
from email.utils import parseaddr
from typing import Final
from uuid import UUID

from tidings.client.http import RemoteUnavailable
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import OPTIONAL_SECONDS, or_none
from tidings.contracts.dead_letters import DeadLetterDetail
from tidings.contracts.notifications import Notification
from tidings.contracts.subjects import SubjectMatches, SubjectSearch
from tidings.contracts.users import Suppression, User
from tidings.kit.audit.entries import AuditEntry
from tidings.kit.formats.phone_numbers import is_phone

KINDS: Final = 5
"""If so many kinds cannot be searched, the gateway is down."""
MAX_RESULTS: Final = 20
"""How many results of a kind are shown."""
_ID = re.compile(r"[0-9a-fA-F]{8}-?(?:[0-9a-fA-F]{4}-?){3}[0-9a-fA-F]{12}")


_OWN_DIGITS: Final = 7
"""So many digits are not the end of a phone number by chance."""
_NAME = re.compile(r"\s|@")


_CORRELATION_ID = re.compile(r"[0-9a-f]{32}")


@dataclass(frozen=True, slots=True)
class SearchResults:
    """The results of one kind, newest first."""

    people: Sequence[User] = ()
    notifications: Sequence[Notification] = ()
    dead_letters: Sequence[DeadLetterDetail] = ()
    suppressions: Sequence[Suppression] = ()
    changes: Sequence[AuditEntry] = ()
    away: Sequence[str] = ()
    """The kinds that could not be searched."""
    subjects: SubjectMatches | None = None
    at_former_address: bool = False
    """Whether the people were found by an address that they no longer have."""

    @property
    def by_subject(self) -> Sequence[Notification]:
        """The notifications whose subjects contain the words."""
        return self.subjects.notifications if self.subjects else ()

    @property
    def only(self) -> str | None:
        """The page to open, if there is only one result."""
        paths = [
            *(f"/people/{one.id}" for one in self.people),
            *(f"/notifications/{one.id}" for one in self.notifications),
            *(f"/dead-letters/{one.id}" for one in self.dead_letters),
        ]
        has_more_to_say = self.away or self.by_subject or self.at_former_address
        return paths[0] if len(paths) == 1 and not has_more_to_say else None

    def __bool__(self) -> bool:
        records = (self.people, self.notifications, self.dead_letters, self.suppressions, self.changes)
        return any(records) or bool(self.by_subject)


def ids_in(text: str) -> list[UUID]:
    """The ids in the pasted text: alone, in a link, or in the `Message-ID` of an email."""
    return list(dict.fromkeys(UUID(one) for one in _ID.findall(text)))[:3]


def is_correlation_id(text: str) -> bool:
    """Whether this can be a correlation id that Tidings generated."""
    return _CORRELATION_ID.fullmatch(text) is not None


def address_in(text: str) -> str | None:
    """The email address in the pasted text, also if a name is in front of it."""
    address = parseaddr(text.removeprefix("mailto:"))[1]
    return address if "@" in address and " " not in address else None


async def look_up(context: RequestContext, text: str) -> SearchResults:
    """Everything that the person can see and that has this address, id, request id, topic or subject."""
    away: list[str] = []

    async def attempt[A](kind: str, lookup: Awaitable[A]) -> A | None:
        try:
            async with asyncio.timeout(OPTIONAL_SECONDS):
                return await lookup
        except (RemoteUnavailable, TimeoutError) as error:
            away.append(kind)
            if len(away) == KINDS:
                raise RemoteUnavailable("Nothing could be searched") from error
            return None

    async def ask[T: User | Notification | DeadLetterDetail | Suppression | AuditEntry](
        kind: str, lookup: Awaitable[Sequence[T]]
    ) -> Sequence[T]:
        return list({one.id: one for one in await attempt(kind, lookup) or ()}.values())

    people = await ask("users", _search_people(context, text))
    if any(_is_exactly(text, one) for one in people):
        return SearchResults(people=people, away=away)
    is_former = bool(people) and all(_is_former_address(text, one) for one in people)
    # The other searches put the text into a URL, so they are left out if it is the name of a known person.
    if people and not is_former and (_NAME.search(text) or is_phone(text)):
        return SearchResults(
            people=people, away=away, subjects=await attempt("subjects", _search_subjects(context, text))
        )
    notifications, dead_letters, suppressions, changes, subjects = await asyncio.gather(
        ask("notifications", _search_notifications(context, text)),
        ask("dead letters", _dead_letters(context, text)),
        ask("the suppression list", _search_suppressions(context, text)),
        ask("the audit log", _search_audit_log(context, text)),
        attempt("subjects", _search_subjects(context, text)),
    )
    return SearchResults(
        people, notifications, dead_letters, suppressions, changes, away, subjects, is_former
    )


def _is_former_address(text: str, user: User) -> bool:
    """Whether the text is an email address, and nothing that the person has now begins with it."""
    address = address_in(text)
    present = (user.email, user.name, user.external_id)
    return address is not None and not any(_is_same(address, one and one[: len(address)]) for one in present)


def _is_exactly(text: str, user: User) -> bool:
    """Whether the text is the whole name, address or phone number of the person."""
    digits = "".join(filter(str.isdigit, text))
    if len(digits) >= _OWN_DIGITS and (user.phone or "").endswith(digits[-_OWN_DIGITS:]):
        return True
    return _is_same(address_in(text), user.email) or (" " in text and _is_same(text, user.name))


async def _search_people(context: RequestContext, text: str) -> Sequence[User]:
    if not context.may("users:read"):
        return ()
    users = context.tidings.users
    address = address_in(text)
    read, found = await asyncio.gather(
        _gather_found(users.read(one) for one in ids_in(text)),
        _gather_found([context.tidings.users.search(address or text, limit=MAX_RESULTS)]),
    )
    people = [*read, *(user for some in found for user in some)]
    exact = [one for one in people if text == one.external_id or _is_same(address, one.email)]
    return [*read, *exact] or people


def _is_same(typed: str | None, stored: str | None) -> bool:
    return typed is not None and stored is not None and typed.casefold() == stored.casefold()


async def _search_notifications(context: RequestContext, text: str) -> Sequence[Notification]:
    if not context.may("notifications:read"):
        return ()
    notifications = context.tidings.notifications
    read, found = await asyncio.gather(
        _gather_found(notifications.read(one) for one in ids_in(text)),
        _gather_found(
            one.page(limit=MAX_RESULTS)
            for one in (notifications.find(request_id=text), notifications.find(topic=text))
        ),
    )
    return [*read, *(one for page in found for one in page.notifications)]


async def _search_subjects(context: RequestContext, text: str) -> SubjectMatches | None:
    if not context.may("notifications:read") or ids_in(text):
        return None
    return await or_none(context.tidings.notifications.search(SubjectSearch(text=text, limit=MAX_RESULTS)))


async def _dead_letters(context: RequestContext, text: str) -> Sequence[DeadLetterDetail]:
    if not context.may("dead-letters:read"):
        return ()
    return await _gather_found(context.tidings.dead_letters.read(one) for one in ids_in(text))


async def _search_suppressions(context: RequestContext, text: str) -> Sequence[Suppression]:
    named = {"phone": text} if is_phone(text) else {"email": address_in(text)}
    if not any(named.values()) or not context.may("users:read"):
        return ()
    found = await _gather_found([context.tidings.suppressions.find(**named).page(limit=MAX_RESULTS)])
    return [one for page in found for one in page.suppressions]


async def _search_audit_log(context: RequestContext, text: str) -> Sequence[AuditEntry]:
    """Changes that the request with this correlation id made."""
    if not (is_correlation_id(text) and context.may("audit-log:read")):
        return ()
    found = await _gather_found(
        [context.tidings.audit_log.find("all", correlation_id=text).page(limit=MAX_RESULTS)]
    )
    return [entry for page in found for entry in page.entries]


async def _gather_found[A](asked: Iterable[Awaitable[A]]) -> list[A]:
    """The responses without rejected ones: no record has or can have such an id."""
    return [one for one in await asyncio.gather(*map(or_none, asked)) if one is not None]

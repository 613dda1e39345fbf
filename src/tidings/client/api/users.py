"""Users, their preferences, devices and destinations, and categories, through the public API."""

from collections.abc import AsyncGenerator, Collection, Iterable
from datetime import datetime
from typing import Unpack, cast
from urllib.parse import quote
from uuid import UUID

from msgspec import json, structs

from tidings.client.http import REPEATS, HttpClient, Unsendable
from tidings.client.imports import Imported, TableOptions, follow_table, import_each, outline_table
from tidings.client.paging import Listing, each, query
from tidings.contracts.users import (
    AddedDestination,
    Categories,
    Category,
    Contact,
    Destination,
    Destinations,
    ImportCounts,
    ImportOutline,
    NewCategory,
    NewDestination,
    NewPreferences,
    NewPushToken,
    NewUser,
    Preferences,
    PreferencesPatch,
    PushToken,
    User,
    UserExport,
    UserPatch,
    Users,
    UserSearch,
)
from tidings.contracts.users.choices import Choices
from tidings.contracts.users.devices import NewSignIn
from tidings.contracts.users.erasures import ErasureResult, NewErasure
from tidings.contracts.users.merges import MergeResult, NewMerge
from tidings.contracts.users.people import ConfirmationResult, Identification, IdentifiedUser, NewConfirmation
from tidings.contracts.warnings import WARNING_HEADER, RequestWarning

UserName = UUID | str | int
"""A user's `id` or `external_id`."""

CATEGORIES = "/v1/categories"

PATH = "/v1/users"


class PeopleClient(HttpClient):
    """The users whom you can notify. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    async def identify(self, account: Identification) -> IdentifiedUser:
        """Create or change an account. With `confirmed`, the guests at its addresses are merged into it."""
        return await self._http.repeatable(IdentifiedUser, "POST", f"{PATH}/identify", body=account)

    async def confirm(self, *, cursor: UUID | None = None) -> ConfirmationResult:
        """Confirm the addresses of a page of accounts, and merge guests. Continue with `next_cursor`."""
        body = NewConfirmation(cursor=cursor)
        return await self._http.repeatable(ConfirmationResult, "POST", f"{PATH}/confirm", body=body)

    async def confirm_dry_run(self, *, cursor: UUID | None = None) -> ConfirmationResult:
        """The result that `confirm` would have. Nothing changes."""
        body = NewConfirmation(cursor=cursor)
        return await self._http.repeatable(ConfirmationResult, "POST", f"{PATH}/confirm/dry-run", body=body)

    async def erase_person(self, erasure: NewErasure) -> ErasureResult:
        """Erase an account and the guests at a person's addresses, now or `after` a last notification."""
        return await self._http.repeatable(ErasureResult, "POST", f"{PATH}/erase", body=erasure)

    async def add(self, user: NewUser) -> User:
        """Store a user. The call is not retried: if there is no response, check first, or use `identify`."""
        return (await self._http.call("POST", PATH, body=user)).read(User)

    async def put(self, external_id: UserName, user: NewUser) -> User:
        """The same as `identify`, but clears the name, addresses, locale and time zone that `user` lacks."""
        return await self._http.repeatable(User, "PUT", _build_external_id_path(external_id), body=user)

    async def read_external(self, external_id: UserName) -> User:
        """The same as `read`, but never by the `id`."""
        return await self._http.read(User, _build_external_id_path(external_id))

    async def erase_external(self, external_id: UserName, *, include_paired: bool | None = None) -> None:
        """The same as `erase`, but never by the `id`."""
        params = query(include_paired=include_paired)
        await self._http.call("DELETE", _build_external_id_path(external_id), params=params, attempts=REPEATS)

    async def import_many(
        self,
        people: Iterable[NewUser],
        *,
        audience: str | None = None,
        confirmed: bool | None = None,
        dry_run: bool = False,
    ) -> Imported:
        """Create or update any number of users, and add them to an `audience` if you name one.

        The `external_id` identifies a user; without one, the address does. Fields that you leave out do not
        change. The result lists each user that was rejected, with the reason. You can repeat the import: if
        there is no response, or only a part of one, some users may be stored. A `dry_run` stores nothing.

        Each 1,000 users are an import of their own, so a later group can replace an earlier one's address.
        """
        params = query(audience=audience, confirmed=confirmed, dry_run=dry_run or None)
        return await import_each(self._http, f"{PATH}/import", people, params)

    async def import_file(self, content: bytes, **options: Unpack[TableOptions]) -> Imported:
        """Import the users in a file, or with `means` your earlier provider's unsubscribes or bounces.

        A `dry_run` stores nothing, and returns the `columns`. With `means`, the result has `effects`.
        """
        steps = [step async for step in self.follow_import(content, **options)]
        return cast("Imported", steps[-1])

    def follow_import(self, content: bytes, **options: Unpack[TableOptions]) -> AsyncGenerator[ImportCounts]:
        """The same as `import_file`, but yields the progress, and at last the `Imported` result."""
        return follow_table(self._http, f"{PATH}/import", content, options)

    async def outline_import(
        self, content: bytes, *, sheet: str | None = None, encoding: str | None = None
    ) -> ImportOutline:
        """The columns of a CSV or .xlsx file with their first cells, even if an import would reject them."""
        path = f"{PATH}/import/columns"
        return await outline_table(self._http, path, content, sheet=sheet, encoding=encoding)

    async def read(self, user_id: UserName) -> User:
        """A user with preferences and devices."""
        return await self._http.read(User, path_of(user_id))

    def find(
        self,
        *,
        ids: Collection[UUID] | None = None,
        email: str | None = None,
        phone: str | None = None,
        locale: str | None = None,
        external_id: str | None = None,
        created_from: datetime | None = None,
        created_to: datetime | None = None,
    ) -> Listing[User, Users]:
        """Users that match all given filters, newest first. Times need a UTC offset."""
        return each(
            self._http,
            Users,
            PATH,
            lambda page: page.users,
            id=None if ids is None else [str(one) for one in ids],
            email=email,
            phone=phone,
            locale=locale,
            external_id=external_id,
            created_from=created_from,
            created_to=created_to,
        )

    async def search(self, text: str, *, limit: int = 20) -> list[User]:
        """Users whose name, address or phone number begins with a text, or that have this external id."""
        body = UserSearch(text=text, limit=limit)
        return (await self._http.repeatable(Users, "POST", f"{PATH}/search", body=body)).users

    async def change(self, user_id: UserName, patch: UserPatch) -> User:
        """Change a user. Fields that you leave out do not change, None clears, `attributes` are merged."""
        return await self._http.repeatable(User, "PATCH", path_of(user_id), body=patch)

    async def change_with_warnings(
        self, user_id: UserName, patch: UserPatch
    ) -> tuple[User, list[RequestWarning]]:
        """The same as `change`, with the warnings about effects that you may not expect."""
        answer = await self._http.call("PATCH", path_of(user_id), body=patch, attempts=REPEATS)
        warnings = json.decode(answer.headers.get(WARNING_HEADER, "[]"), type=list[RequestWarning])
        return answer.read(User), warnings

    async def merge(self, user_id: UserName, from_user: UserName) -> MergeResult:
        """Merge `from_user` into a user, whose details win. A merge cannot be undone."""
        body = NewMerge(from_user=name_of(from_user))
        return await self._http.repeatable(MergeResult, "POST", path_of(user_id, "merge"), body=body)

    async def merge_dry_run(self, user_id: UserName, from_user: UserName) -> MergeResult:
        """The result that `merge` would have. Nothing changes."""
        body = NewMerge(from_user=name_of(from_user))
        return await self._http.repeatable(MergeResult, "POST", path_of(user_id, "merge/dry-run"), body=body)

    async def erase(self, user_id: UserName, *, include_paired: bool | None = None) -> None:
        """Erase all personal data of a user. The id stays, so past notifications can still be read.

        A guest at the account's address causes the error `guest_at_address`, until you decide:
        `include_paired=True` erases the guest too, and False leaves the guest.
        """
        params = query(include_paired=include_paired)
        await self._http.call("DELETE", path_of(user_id), params=params, attempts=REPEATS)

    async def export(self, user_id: UserName) -> UserExport:
        """All stored data about a user, and about the users who were merged into this one."""
        return await self._http.read(UserExport, path_of(user_id, "export"))

    async def contact(self, user_id: UserName) -> Contact:
        """A user's addresses, devices and preferences, as the channels request them."""
        return await self._http.read(Contact, path_of(user_id, "contact"))

    async def preferences(self, user_id: UserName) -> Preferences:
        """A user's preferences."""
        return await self._http.read(Preferences, path_of(user_id, "preferences"))

    async def choices(
        self,
        user_id: UserName,
        *,
        locale: str | None = None,
        include_obstacles: bool = False,
        topic: str | None = None,
    ) -> Choices:
        """A user's preferences, with the names of the channels and categories in the user's language."""
        params = query(locale=locale, include_obstacles=include_obstacles or None, topic=topic)
        return await self._http.read(Choices, path_of(user_id, "choices"), params=params)

    async def set_preferences(self, user_id: UserName, preferences: NewPreferences) -> Preferences:
        """Replace a user's preferences. Fields that you leave out return to their defaults."""
        path = path_of(user_id, "preferences")
        return await self._http.repeatable(Preferences, "PUT", path, body=preferences)

    async def change_preferences(
        self,
        user_id: UserName,
        patch: PreferencesPatch,
        *,
        by_recipient: bool = False,
        topic: str | None = None,
    ) -> Preferences:
        """Change preferences. Fields that you leave out do not change, None resets, lists are replaced.

        Recipients' own opt-outs cannot be reversed by callers. With `by_recipient`, you state that the
        recipient made the change, for example on a settings page of yours. It then counts as their own
        choice. With a `topic`, the switches only apply there.
        """
        path = path_of(user_id, "preferences")
        params = query(by="recipient" if by_recipient else None, topic=topic)
        return await self._http.repeatable(Preferences, "PATCH", path, body=patch, params=params)

    async def add_device(
        self, user_id: UserName, device: NewPushToken, *, written_at: datetime | None = None
    ) -> PushToken:
        """Register a device, as an app does at each start.

        If another user had the device, it moves to this one. If the call may be late, `written_at` is the
        time of the sign-in. A later sign-in or sign-out then causes the error `outdated_sign_in`.
        """
        if written_at:
            device = structs.replace(NewSignIn(**structs.asdict(device)), written_at=written_at)
        return await self._http.repeatable(PushToken, "POST", path_of(user_id, "tokens"), body=device)

    async def remove_device(
        self, user_id: UserName, token_id: UUID | str, *, reason: str | None = None
    ) -> None:
        """Remove a device by its token or its id, as at sign-out. Removing it twice is not an error."""
        path = path_of(user_id, "tokens", quote(str(token_id), safe=""))
        await self._http.call("DELETE", path, params=query(reason=reason), attempts=REPEATS)

    async def add_destination(
        self, user_id: UserName, destination: NewDestination, *, replace: bool = False
    ) -> AddedDestination:
        """Add a room or a webhook. The same address again keeps its id.

        With `replace`, the user loses their other destinations of this provider.
        The call is not retried if it generates a `secret`, because only the first response contains that.
        """
        generates = destination.provider == "webhook" and destination.secret is None
        path = path_of(user_id, "destinations")
        attempts = 1 if generates else REPEATS
        params = query(replace=replace or None)
        answer = await self._http.call("POST", path, params=params, body=destination, attempts=attempts)
        return answer.read(AddedDestination)

    def destinations(self, user_id: UserName) -> Listing[Destination, Destinations]:
        """A user's destinations, oldest first, without their addresses."""
        return each(
            self._http, Destinations, path_of(user_id, "destinations"), lambda page: page.destinations
        )

    async def remove_destination(
        self, user_id: UserName, destination_id: UUID, *, reason: str | None = None
    ) -> None:
        """Remove a destination from this user only; removing it twice is not an error."""
        path = path_of(user_id, f"destinations/{destination_id}")
        await self._http.call("DELETE", path, params=query(reason=reason), attempts=REPEATS)


class CategoriesClient(HttpClient):
    """Categories of notifications. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    def find(self) -> Listing[Category, Categories]:
        """All categories, by id."""
        return each(self._http, Categories, CATEGORIES, lambda page: page.categories)

    async def read(self, category_id: str) -> Category:
        return await self._http.read(Category, _build_category_path(category_id))

    async def put(self, category_id: str, category: NewCategory) -> Category:
        """Create or change a category. Fields that you leave out do not change."""
        return await self._http.repeatable(Category, "PUT", _build_category_path(category_id), body=category)

    async def delete(self, category_id: str) -> None:
        await self._http.call("DELETE", _build_category_path(category_id))


def _build_external_id_path(external_id: UserName) -> str:
    return f"{PATH}/external/{quote(name_of(external_id), safe='')}"


def _build_category_path(category_id: str) -> str:
    return f"{CATEGORIES}/{quote(category_id, safe='')}"


def path_of(user_id: UserName, *parts: str) -> str:
    """The path of a user, or of a part of their data such as the inbox, by `id` or `external_id`."""
    return "/".join([PATH, quote(name_of(user_id), safe=""), *parts])


def name_of(user_id: UserName | None) -> str:
    """An id as text. A missing id raises `Unsendable`, because a user can have the id "None"."""
    if user_id is None or user_id == "" or isinstance(user_id, bool):
        raise Unsendable(f"A user's id must be a text that is not empty, a number or a UUID, not {user_id!r}")
    return str(user_id)

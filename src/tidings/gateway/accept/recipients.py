"""Finds the recipient of a notification: the user whom a request names with `user_id` or `to`."""

import asyncio
from collections.abc import Awaitable, Iterable
from contextlib import nullcontext
from typing import TypeVar
from zoneinfo import ZoneInfo

import msgspec
import structlog

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.channels import CHANNELS
from tidings.contracts.notifications import NewNotification
from tidings.contracts.recipients import FoundRecipient, Recipient, To, WantedRecipient
from tidings.contracts.scopes import Scope
from tidings.contracts.users import Contact
from tidings.kit.auth import Principal
from tidings.kit.errors import (
    FieldFault,
    Forbidden,
    Unavailable,
    Unprocessable,
    invalid_field,
    invalid_fields,
)
from tidings.kit.ids import in_one_form
from tidings.kit.wall_clock import zone_named

DEFAULT_ZONE = ZoneInfo("UTC")

T = TypeVar("T")

log = structlog.get_logger(__name__)


class RecipientFinder:
    """Finds recipients with the user service."""

    def __init__(self, users: UsersClient) -> None:
        self._users = users

    async def find(
        self, request: NewNotification, caller: Principal, *, dry_run: bool = False
    ) -> tuple[str, FoundRecipient]:
        """The id of the recipient, and the addresses that the request names.

        A new user in `to` is stored, and details in `to` are updated. A `dry_run` stores nothing, and also
        returns the contact that the request would store.

        Raises:
            Unprocessable: the request does not name exactly one user, or the user does not exist.
            Forbidden: the caller may not store users.
            Unavailable: the user service is not responding, and only it knows who `to` is.
        """
        if request.to is None:
            if request.user_id is None:
                message = 'Name the recipient, for example `"to": "ada@example.com"`, or give a `user_id`'
                raise invalid_field("$.to", message)
            user_id = in_one_form(request.user_id)
            await self.check(user_id)
            return user_id, FoundRecipient()
        if request.user_id is not None:
            raise invalid_field("$.to", "Give either `to` or `user_id`, not both")
        if isinstance(request.to, list):
            raise invalid_field("$.to", "Give one recipient")
        wanted = WantedRecipient(
            to=request.to,
            actor=caller.owner,
            id_is_enough=CHANNELS[request.channels[0]].address is None,
        )
        return await self._look_up(wanted, caller, dry_run=dry_run)

    async def check(self, user_id: str) -> None:
        """Check that a user exists. If the user service is not responding, the worker checks it.

        Raises:
            Unprocessable: `unknown_user`.
        """
        try:
            exists = await self._users.exists(user_id)
        except (RemoteUnavailable, RemoteProblem) as error:
            log.warning("accepted_unchecked", what="user", error=str(error))
            return
        if not exists:
            raise _unknown(user_id)

    async def zone_of(self, user_id: str) -> ZoneInfo:
        """The time zone of a user; UTC if it is not known.

        Raises:
            Unprocessable: `unknown_user`.
            Unavailable: the user service is not responding.
        """
        try:
            contact = await self._users.contact(user_id)
        except (RemoteUnavailable, RemoteProblem) as error:
            message = (
                "Cannot look up the recipient's time zone, because the user service is not "
                f"responding: {error}"
            )
            raise Unavailable(message, code="users_unavailable", retry_after=2) from error
        return zone_in(_found(contact, user_id))

    async def _look_up(
        self, wanted: WantedRecipient, caller: Principal, *, dry_run: bool
    ) -> tuple[str, FoundRecipient]:
        if _has_details(wanted.to) and not caller.may(Scope.USERS_WRITE):
            text = (
                f"To store the details in `to`, you need the scope {Scope.USERS_WRITE}, which "
                "your API key or token does not have. Otherwise, give only an `external_id`, an "
                "`email`, a `phone` or a `device`"
            )
            raise Forbidden(text, code="missing_scope")
        try:
            found = await self._users.recipient(wanted, dry_run=dry_run)
        except (RemoteUnavailable, RemoteProblem) as error:
            text = (
                f"Cannot look up the recipient in `to`, because the user service is not responding: {error}"
            )
            raise Unavailable(text, code="users_unavailable", retry_after=2) from error
        if found.errors:
            faults = [(f"$.to{fault.field.removeprefix('$')}", fault.message) for fault in found.errors]
            raise invalid_fields([FieldFault(field=field, message=message) for field, message in faults])
        if found.user_id is None:
            text = (
                "No user has this `external_id`. To create the user, add an `email`, a `phone` or a `device`"
            )
            raise invalid_field("$.to.external_id", text, code="unknown_user")
        return str(found.user_id), found


class UserTurns:
    """Orders concurrent requests with different details of one user, so that the last details stay."""

    def __init__(self, requests: Iterable[NewNotification]) -> None:
        first: dict[str, Recipient] = {}
        self._locks = {
            to.external_id: asyncio.Lock()
            for to in (request.to for request in requests)
            if isinstance(to, Recipient) and to.external_id and first.setdefault(to.external_id, to) != to
        }

    async def run(self, request: NewNotification, work: Awaitable[T]) -> T:
        """Do the work for a request after that for earlier requests to its user."""
        external_id = request.to.external_id if isinstance(request.to, Recipient) else None
        async with self._locks.get(external_id or "") or nullcontext():
            return await work


def zone_in(contact: Contact) -> ZoneInfo:
    """The time zone of a contact; UTC if it is not known."""
    try:
        return zone_named(contact.time_zone) if contact.time_zone else DEFAULT_ZONE
    except ValueError:
        log.warning("unknown_time_zone", time_zone=contact.time_zone)
        return DEFAULT_ZONE


def _found(contact: Contact | None, user_id: str) -> Contact:
    if contact is None:
        raise _unknown(user_id)
    return contact


def _unknown(user_id: str) -> Unprocessable:
    return invalid_field("$.user_id", f"There is no user {user_id!r}", code="unknown_user")


def _has_details(to: To) -> bool:
    """Whether `to` says more about a user than one of the fields that identify them."""
    if not isinstance(to, Recipient):
        return False
    return sum(bool(value) for value in msgspec.structs.astuple(to)) > 1

"""Finds and stores the users that requests name in `to`."""

import asyncio
from collections.abc import Mapping, Sequence
from http import HTTPStatus
from uuid import UUID

import structlog
from cachetools import TTLCache

from tidings.client.http import BUG, REPEATS, RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.recipients import (
    IN_SECURITY,
    MAX_IN_GUEST_QUERY,
    MAX_RECIPIENTS,
    AddressOwner,
    AddressOwners,
    AddressQuery,
    FoundRecipient,
    FoundRecipients,
    GuestQuery,
    OwnerQuery,
    Recipient,
    RecipientQuery,
    SecurityRecipient,
    SeparateGuests,
    To,
    WantedRecipient,
)
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.concurrency.fair_queuing import TrafficClass, current_traffic_class
from tidings.kit.formats.chunks import in_chunks

MAX_REGISTERED = 16
"""The limit for the devices and destinations in one call, because the service stores new ones one by one."""
MAX_FAILURES = 16
"""After so many bugs without any success, the service is to blame, and not some of the recipients."""
LOCK_PAUSES = (0.05, 0.1, 0.2, 0.4, 0.75, 0.75, 0.75)
"""The seconds between the attempts to change a locked user."""
MAX_TRAFFIC_CLASSES = 500

_Unconfirmed = tuple[FoundRecipient, float]

log = structlog.get_logger(__name__)


class RecipientsClient:
    """Simultaneous look-ups share a call. A bad or locked recipient fails only its own request."""

    def __init__(self, http: ServiceHttp) -> None:
        self._http = http
        self._waited_in_vain: TTLCache[TrafficClass, bool] = TTLCache(MAX_TRAFFIC_CLASSES, sum(LOCK_PAUSES))
        self._recipients = Batcher(self._find_shared, max_size=MAX_RECIPIENTS, isolating=True)
        self._registering = Batcher(self._find_shared, max_size=MAX_REGISTERED, isolating=True)
        self._guests = Batcher(self._find_guests)
        self._owners = Batcher(self._find_owners, max_size=MAX_RECIPIENTS)

    async def find(self, wanted: WantedRecipient, *, dry_run: bool = False) -> FoundRecipient:
        """Find the recipient of a notification. New users are stored, and changed details are updated.

        A `dry_run` stores and updates nothing.
        """
        if dry_run:
            return (await self.find_all([wanted], dry_run=True))[0]
        batcher = self._registering if _count_registrations(wanted) else self._recipients
        return (await self._wait_until_confirmed([wanted], [await batcher.submit(wanted)]))[0]

    async def find_all(self, wanted: list[WantedRecipient], *, dry_run: bool) -> list[FoundRecipient]:
        """The same for up to 200 recipients, in a request of their own."""
        return await self._wait_until_confirmed(
            wanted, await self._request_recipients(wanted, dry_run=dry_run), dry_run=dry_run
        )

    async def _wait_until_confirmed(
        self, wanted: list[WantedRecipient], found: Sequence[_Unconfirmed], *, dry_run: bool = False
    ) -> list[FoundRecipient]:
        """Wait for locked users, and until changes count. Each caller waits alone, outside shared calls."""
        tries = 0
        while True:
            if seconds := max((seconds for _, seconds in found), default=0):
                await asyncio.sleep(seconds)
            if not any(one.locked for one, _ in found):
                return [one for one, _ in found]
            if tries == len(LOCK_PAUSES):
                self._waited_in_vain[current_traffic_class.get()] = (
                    True  # or a batch would wait again for each item
                )
            if tries and current_traffic_class.get() in self._waited_in_vain:
                raise RemoteUnavailable("Another transaction in PostgreSQL has locked this user")
            await asyncio.sleep(LOCK_PAUSES[tries])
            found = await self._request_recipients(wanted, dry_run=dry_run)
            tries = tries + 1

    async def _request_recipients(
        self, wanted: list[WantedRecipient], *, dry_run: bool = False, attempts: int = REPEATS
    ) -> Sequence[_Unconfirmed]:
        if (
            not dry_run
            and sum(map(_count_registrations, wanted)) > MAX_REGISTERED
            and (half := len(wanted) // 2)
        ):
            first = await self._request_recipients(wanted[:half], attempts=attempts)
            return [*first, *await self._request_recipients(wanted[half:], attempts=attempts)]
        query = RecipientQuery(recipients=wanted, dry_run=dry_run)
        in_security = [str(index) for index, one in enumerate(wanted) if isinstance(one, SecurityRecipient)]
        headers = {IN_SECURITY: ",".join(in_security)} if in_security else None
        try:
            # Users that were stored by an attempt without a response are found by the next attempt.
            answer = await self._http.call(
                "POST", "/recipients?skip_locked=1", body=query, headers=headers, attempts=attempts
            )
        except RemoteProblem as error:
            status = error.problem.status
            is_too_large = status in {HTTPStatus.BAD_REQUEST, HTTPStatus.REQUEST_ENTITY_TOO_LARGE}
            if is_too_large and (half := len(wanted) // 2):  # together, they have too many bytes or values
                first = await self._request_recipients(wanted[:half], dry_run=dry_run)
                return [*first, *await self._request_recipients(wanted[half:], dry_run=dry_run)]
            raise
        found = answer.read(FoundRecipients)
        return [(one, found.wait_seconds) for one in found.recipients]

    async def _find_shared(self, wanted: list[WantedRecipient]) -> Sequence[_Unconfirmed | Exception]:
        """The recipients of several requests. One that the service cannot handle fails no other."""
        found: dict[int, _Unconfirmed | Exception] = {}
        parts = [whole := range(len(wanted))]
        failures = 0
        works = False
        while parts:
            part = parts.pop(0)
            if not works and failures >= MAX_FAILURES // 2 and len(part) > 1:
                part, parts = part[:1], [*parts, part[1:]]  # each longer part may contain a bad recipient
            try:
                # Halves get no retries, because other requests wait for the search.
                some = await self._request_recipients(
                    [wanted[at] for at in part], attempts=REPEATS if part is whole else 1
                )
                found.update(zip(part, some, strict=True))
                works = True
            except (RemoteProblem, RemoteUnavailable) as error:
                code = error.problem and error.problem.code
                failures += code == BUG and not works
                if code not in {BUG, "invalid_request"} or failures == MAX_FAILURES:
                    raise
                if half := len(part) // 2:
                    parts += [part[:half], part[half:]]
                else:
                    found[part.start] = error
        return [found[at] for at in whole]

    async def separate_guests(self, user_ids: Sequence[UUID]) -> Mapping[UUID, Sequence[UUID]]:
        """The guests at the unconfirmed addresses of each of these users who has any.

        Raises:
            RemoteUnavailable: the user service is not responding.
        """
        return await self._guests.submit(user_ids)

    async def _find_guests(self, asked: list[Sequence[UUID]]) -> Sequence[Mapping[UUID, Sequence[UUID]]]:
        user_ids = list({one for some in asked for one in some})
        found: dict[UUID, list[UUID]] = {}
        for chunk in in_chunks(user_ids, MAX_IN_GUEST_QUERY):
            query = GuestQuery(user_ids=chunk)
            answer = await self._http.call("POST", "/recipients/guests", body=query, attempts=2)
            found |= answer.read(SeparateGuests).guests
        return [{one: found[one] for one in some if one in found} for some in asked]

    async def address_owner(self, address: str) -> AddressOwner:
        """Find the stored user whom an email address or a phone number names."""
        query = AddressQuery(address=address)
        return await self._http.repeatable(AddressOwner, "POST", "/recipients/owner", body=query)

    async def recipient_owner(self, to: To, *, sandbox: bool) -> AddressOwner:
        """Find the stored user whom the addresses of a recipient name, for a live key or a test key."""
        addresses = to if isinstance(to, str) else Recipient(email=to.email, phone=to.phone)
        return await self._owners.submit(WantedRecipient(to=addresses, actor="look-up", sandbox=sandbox))

    async def _find_owners(self, wanted: list[WantedRecipient]) -> Sequence[AddressOwner]:
        query = OwnerQuery(recipients=wanted)
        return (await self._http.repeatable(AddressOwners, "POST", "/recipients/owners", body=query)).owners

    async def token_holder(self, wanted: WantedRecipient) -> FoundRecipient:
        """Find the user for the token of an inbox. A new user is stored, even with only an id."""
        query = RecipientQuery(recipients=[wanted])
        params = {"for_token": "true"}
        found = await self._http.repeatable(FoundRecipients, "POST", "/recipients", body=query, params=params)
        return found.recipients[0]


def _count_registrations(wanted: WantedRecipient) -> int:
    """The number of a recipient's devices and destinations."""
    return bool(to.device) + len(to.destinations or ()) if isinstance(to := wanted.to, Recipient) else 0

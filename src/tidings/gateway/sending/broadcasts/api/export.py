"""Adds the addresses to a page of recipients, for an export."""

from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from tidings.client.internal.users import UsersClient
from tidings.contracts.broadcasts import BroadcastRecipient, SkipReason
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.messages import RecordedRecipient
from tidings.contracts.scopes import Scope
from tidings.gateway.access.outages import requiring_service
from tidings.gateway.notifications.storage.recipients import RECIPIENT
from tidings.gateway.sending.broadcasts.recipients import TIMEOUT
from tidings.kit.errors import Forbidden
from tidings.kit.postgres.database import Database
from tidings.kit.security.auth import Principal

_UNKNOWN: Final = RecordedRecipient()


class RecipientAddresses:
    """Finds the address that each notification went to, and otherwise the user's current one."""

    def __init__(self, database: Database, users: UsersClient) -> None:
        self._database = database
        self._users = users

    async def add(
        self, recipients: Sequence[BroadcastRecipient], channel: Channel, caller: Principal
    ) -> list[BroadcastRecipient]:
        """The recipients with their `address` and `external_id`. Erased users have neither.

        Raises:
            Forbidden: the caller must not read users.
            Unavailable: the user service is not responding.
        """
        if not caller.may(Scope.USERS_READ):
            raise Forbidden(
                "To read the addresses of recipients, the API key also needs the scope users:read",
                code="missing_scope",
            )
        notifications = [one.notification_id for one in recipients if one.notification_id]
        rows = await self._database.fetch(_RECORDED, notifications, timeout=TIMEOUT)
        found = {one: msgspec.convert(recipient, RecordedRecipient) for one, recipient in rows if recipient}
        others = [one for one in recipients if one.id not in found and one.user_id != SkipReason.ERASED]
        current = (
            await self._fetch_current_addresses([one.user_id for one in others], channel) if others else []
        )
        found.update(zip((one.id for one in others), current, strict=True))
        known = [(one, found.get(one.id, _UNKNOWN)) for one in recipients]
        return [replace(one, address=its.address, external_id=its.external_id) for one, its in known]

    async def _fetch_current_addresses(
        self, user_ids: Sequence[str], channel: Channel
    ) -> list[RecordedRecipient]:
        with requiring_service("users", to="look up the addresses"):
            contacts = await self._users.contacts(user_ids)
        address_of = CHANNELS[channel].address_of
        return [
            RecordedRecipient(address=address_of(one), external_id=one.external_id) if one else _UNKNOWN
            for one in contacts
        ]


_RECORDED = f"""
select n.id, {RECIPIENT.format(row="n")} as recipient
from unnest($1::uuid[]) as wanted (id)
cross join lateral (select id, message from notifications where id = wanted.id limit 1) as n
"""  # noqa: S608 - a constant of ours

"""The call with which a worker claims sends in the gateway's database, if Redis cannot decide about them.

Entries and responses have the same text as in Redis (delivery/ledger/entries.py).
"""

from typing import Final
from uuid import UUID

import msgspec

CLAIMS_PATH: Final = "/internal/claims"
HALTED_PATH: Final = "/halted-broadcasts"


class NewClaim(msgspec.Struct, frozen=True):
    """A send to the address or device `target`. `in_doubt`: an earlier send to it may have arrived."""

    notification_id: UUID
    target: str
    provider: str
    in_doubt: bool = False


class EndedClaim(msgspec.Struct, frozen=True):
    """The end of a claim. `entry` is its outcome, or None if nothing was sent."""

    notification_id: UUID
    target: str
    entry: str | None


class ClaimsRequest(msgspec.Struct, frozen=True, kw_only=True):
    """The steps of the worker process `owner`, in the order of the fields.

    `call` grows with each request, so that one which the network has delayed cannot undo a later one.
    """

    owner: str
    call: int
    ended: list[EndedClaim] = []
    claims: list[NewClaim] = []
    histories: list[UUID] = []


class ClaimsResponse(msgspec.Struct, frozen=True, kw_only=True):
    """The response to each claim, and the entries of each notification in `histories`, by target."""

    claims: list[str]
    histories: list[dict[str, str]]

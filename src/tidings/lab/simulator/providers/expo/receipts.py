"""Expo's receipts, for pushes with a ticket.

https://docs.expo.dev/push-notifications/sending-notifications/#check-push-receipts-for-errors
"""

import re
from typing import Any

import msgspec
from litestar import Request, Response, post
from litestar.di import NamedDependency

from tidings.lab.simulator.providers.expo import errors
from tidings.lab.simulator.providers.http import ApiResponder, json_reply

MAX_IDS = 1000
MAX_REMEMBERED = 100_000
NEVER, SECOND, ONCE = "never", "second", "once"
"""`ExponentPushToken[later-never...]` never gets a receipt. `[later-second...]`, such as
`[later-second-dead...]`, gets it at the second request. `[later-once-...]` has its error only in the receipt
of its first push."""

_LATER = re.compile(r"\[later-([^\[\]]+)\]")


class _Asked(msgspec.Struct, frozen=True):
    ids: list[str]


class ExpoTickets:
    """Tokens by ticket, with the number of requests for each. Beyond 100,000, the oldest are deleted."""

    def __init__(self) -> None:
        self._tokens: dict[str, str] = {}
        self._asked: dict[str, int] = {}

    def keep(self, ticket: str, token: str) -> None:
        """Create receipts for this ticket from now on."""
        self._tokens[ticket] = token
        if len(self._tokens) > MAX_REMEMBERED:
            oldest = next(iter(self._tokens))
            del self._tokens[oldest]
            self._asked.pop(oldest, None)

    def tokens(self, tickets: list[str]) -> list[str]:
        """The devices of the known tickets."""
        return [self._tokens[ticket] for ticket in tickets if ticket in self._tokens]

    def receipts(self, tickets: list[str]) -> dict[str, dict[str, Any]]:
        """A receipt for each known ticket, depending on its token."""
        return {ticket: one for ticket in tickets if (one := self._receipt(ticket)) is not None}

    def _receipt(self, ticket: str) -> dict[str, Any] | None:
        token = self._tokens.get(ticket)
        if token is None:
            return None
        before = self._asked.get(ticket, 0)
        self._asked[ticket] = before + 1
        later = _LATER.search(token)
        wish = later[1] if later else ""
        if wish.startswith(NEVER) or (wish.startswith(SECOND) and not before):
            return None
        if wish.startswith(ONCE):
            first = next(one for one, its in self._tokens.items() if its == token)
            wish = wish.removeprefix(f"{ONCE}-") if ticket == first else ""
        return errors.push_error(wish.removeprefix(f"{SECOND}-"), token) or {"status": "ok"}


@post("/push/getReceipts", status_code=200, summary="Expo: what became of pushes")
async def get_receipts(
    request: Request[Any, Any, Any],
    responder: NamedDependency[ApiResponder],
    expo_tickets: NamedDependency[ExpoTickets],
) -> Response[bytes]:
    """Receipts by ticket. Unknown tickets are left out."""
    errors.check_key(request)
    asked = errors.read(await request.body(), _Asked)
    if len(asked.ids) > MAX_IDS:
        message = f"The maximum number of push receipts per request is {MAX_IDS}"
        raise errors.expo_error(400, "PUSH_TOO_MANY_RECEIPTS", message)

    return await responder.serve(
        request,
        errors.ExpoReceiptsFault,
        expo_tickets.tokens(asked.ids),
        refuse=errors.fault_error,
        take=lambda: json_reply(200, {"data": expo_tickets.receipts(asked.ids)}),
    )

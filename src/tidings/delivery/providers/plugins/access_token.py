"""Keeps the OAuth 2 access token of a provider (RFC 6749, section 5)."""

import asyncio
import re
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from http import HTTPStatus
from time import monotonic
from typing import Final

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Refused
from tidings.delivery.providers.http import ApiReply, RejectedMessage
from tidings.delivery.providers.statuses import owner_of_status

DEFAULT_LIFETIME_SECONDS: Final = 300.0

_TOKEN: Final = re.compile(r"[!-~]+")
_LIFETIME: Final = re.compile(r"[0-9]{1,9}")
_LOGIN_OWNERS: Final = {
    ErrorOwner.CONTENT: ErrorOwner.CREDENTIAL,  # OAuth rejects a client with 400
    ErrorOwner.AMBIGUOUS: ErrorOwner.OUTAGE,  # no message was sent
}


@dataclass(frozen=True, slots=True, repr=False)
class Grant:
    """A token, and the seconds for which it is valid."""

    token: str
    lifetime: float


def read_grant(reply: ApiReply) -> Grant | RejectedMessage:
    """The token in the response to a login, or the reason why it has none."""
    token = reply.field("access_token")
    if _TOKEN.fullmatch(token):
        lifetime = _LIFETIME.match(reply.field("expires_in"))
        return Grant(token, float(lifetime[0]) if lifetime else DEFAULT_LIFETIME_SECONDS)
    owner = owner_of_status(reply.status)
    # A successful response may contain a token under another name.
    words = "it has no `access_token`" if reply.status < HTTPStatus.MULTIPLE_CHOICES else reply.text
    return RejectedMessage(
        _LOGIN_OWNERS.get(owner, owner), f"The login failed with HTTP {reply.status}: {words}"
    )


class AccessToken:
    """A token that is renewed after half its lifetime. Concurrent callers share a login and its error."""

    def __init__(self, log_in: Callable[[], Awaitable[Grant | Refused]]) -> None:
        self._log_in = log_in
        self._lock = asyncio.Lock()
        self._result: str | Refused = ""
        self._good_until = 0.0

    async def get(self) -> str | Refused:
        """The token, or the reason why there is none."""
        asked_at = monotonic()
        async with self._lock:
            if asked_at >= self._good_until:
                result = await self._log_in()
                self._result = result.token if isinstance(result, Grant) else result
                self._good_until = monotonic() + (result.lifetime / 2 if isinstance(result, Grant) else 0)
            return self._result

    def expire(self) -> None:
        """Log in again next time."""
        self._good_until = 0.0

    def forget(self, token: str) -> None:
        """Log in again next time, unless this rejected token has already been replaced."""
        if token == self._result:
            self.expire()

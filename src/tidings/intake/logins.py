"""Logins of programs: the password is an API key, which the gateway checks."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from prometheus_client import Counter

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.contracts.batches import MAX_TOGETHER
from tidings.intake.replies import Rejected

FAILED_SECONDS = 2.0
"""How long a failed login takes at least."""
MAX_FAILED = 3
"""After so many failed logins, the connection is closed."""

LOGINS = Counter("tidings_intake_logins_total", "Logins of programs at the SMTP intake", ["result"])

Api = Callable[[str], Tidings]
"""The public API for an API key."""


@dataclass(frozen=True, slots=True)
class Login:
    """An API key, and the number of recipients that one of its emails can have. Empty before the login."""

    api_key: str = field(default="", repr=False)
    max_recipients: int = MAX_TOGETHER


class Logins:
    """The login attempts of one connection."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._failed = 0

    async def check(self, password: bytes) -> Login:
        """The login, if the gateway accepts its API key.

        Raises:
            Rejected: the key is not valid, or cannot be checked at the moment.
        """
        try:
            key = _header_value(password)
            limits = await self._api(key).limits.read()
        except (RemoteProblem, ValueError) as error:
            LOGINS.labels("rejected").inc()
            raise await self._penalize_failed_login() from error
        except RemoteUnavailable as error:
            LOGINS.labels("unavailable").inc()
            text = "Tidings cannot check the API key at the moment. Try again later"
            raise Rejected(454, "4.7.0", text) from error
        LOGINS.labels("accepted").inc()
        # An email goes to all recipients or to none, so with more than a quota it would never be accepted.
        quotas = [
            one.quota for one in limits.limits if limits.enforced and one.name in {"notifications", "day"}
        ]
        return Login(key, min([MAX_TOGETHER, *filter(None, quotas)]))

    async def _penalize_failed_login(self) -> Rejected:
        self._failed += 1
        await asyncio.sleep(FAILED_SECONDS)
        if self._failed >= MAX_FAILED:
            return Rejected(421, "4.7.0", "Too many failed logins")
        return Rejected(535, "5.7.8", "The password is not a valid API key. Any user name works")


def _header_value(password: bytes) -> str:
    """The password as the API gets it.

    Raises:
        ValueError: no API key contains such characters.
    """
    key = password.decode("ascii").strip()
    if not key or not key.isprintable():
        raise ValueError("not an API key")
    return key

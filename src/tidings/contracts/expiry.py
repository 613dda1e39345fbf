"""The expiry that a template gives its notifications, for the gateway and the workers."""

import re
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Annotated, Any, Final

from msgspec import UNSET, Meta, UnsetType
from msgspec.structs import replace

from tidings.contracts.base import Incoming
from tidings.contracts.messages import DeliveryMessage

UNITS: Final = {"seconds": 1, "minutes": 60, "hours": 3_600, "days": 86_400}
"""The seconds of each unit."""
LONGEST: Final = timedelta(days=366)
_DECIMAL: Final = re.compile(r"[0-9]{1,20}(\.[0-9]{1,40})?")

Amount = (
    Annotated[int, Meta(ge=1)]
    | Annotated[str, Meta(pattern=r"^[A-Za-z_][A-Za-z0-9_]{0,99}(?!\n)$", examples=["valid_minutes"])]
)


class UnusableExpiry(ValueError):
    """The amount of an expiry is not a possible time. The message never quotes it."""


class ExpiresAfter(Incoming, frozen=True, kw_only=True):
    """How long a template's notifications may be sent. Give exactly one unit.

    Its value is a number, or the name of the variable that contains the number.
    """

    seconds: Amount | UnsetType = UNSET
    minutes: Amount | UnsetType = UNSET
    hours: Amount | UnsetType = UNSET
    days: Amount | UnsetType = UNSET

    @property
    def amounts(self) -> dict[str, int | str]:
        """The units that are given, with their values. A published version has one."""
        return {unit: amount for unit in UNITS if (amount := getattr(self, unit)) is not UNSET}

    @property
    def variable(self) -> str | None:
        """The name of the variable; None for a fixed time."""
        return next((one for one in self.amounts.values() if isinstance(one, str)), None)

    def lifetime(self, variables: Mapping[str, Any]) -> float:
        """The seconds for which a notification with these variables may be sent.

        A variable above the limit counts as the limit, because callers give such values for "never".

        Raises:
            UnusableExpiry: the variable is not a number above 0, or a fixed time is too long.
        """
        [(unit, amount)] = self.amounts.items()
        value = variables.get(amount) if isinstance(amount, str) else amount
        if isinstance(value, str) and _DECIMAL.fullmatch(value):
            value = float(value)
        if isinstance(value, bool) or not isinstance(value, int | float) or not value > 0:
            raise UnusableExpiry(f"must be a number of {unit} above 0")
        most = LONGEST // timedelta(seconds=UNITS[unit])
        if isinstance(amount, int) and amount > most:
            raise UnusableExpiry(f"must be at most {most:,} {unit}")
        return float(min(value, most) * UNITS[unit])


class StoredExpiresAfter(ExpiresAfter, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A template's expiry as readers take it."""


def expiring_from(message: DeliveryMessage, start: datetime) -> DeliveryMessage:
    """A new message, with the expiry of its template counted from `start`."""
    if message.lifetime is not UNSET:
        return replace(message, expires_at=start + timedelta(seconds=message.lifetime), lifetime=UNSET)
    return message if message.expires_from is UNSET else replace(message, expires_from=start)


def with_pending_expiry(message: DeliveryMessage, expires_after: ExpiresAfter | UnsetType) -> DeliveryMessage:
    """A message that was built without its template, with the expiry that this template turns out to have.

    Raises:
        UnusableExpiry: as `ExpiresAfter.lifetime`.
    """
    if message.expires_from is UNSET or expires_after is UNSET:
        return message
    lifetime = timedelta(seconds=expires_after.lifetime(message.variables))
    return expiring_at(message, message.expires_from + lifetime)


def expiring_at(message: DeliveryMessage, expires_at: datetime | None) -> DeliveryMessage:
    """The message with this expiry, or with none, whatever its template says."""
    return replace(message, expires_at=expires_at, expires_from=UNSET)

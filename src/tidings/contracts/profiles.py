"""Fields of a user's profile that must not stop a request: blank ones, and a phone that gets no texts."""

from collections.abc import Container, Iterable
from typing import Final, Protocol

from tidings.contracts.codes import Channel
from tidings.contracts.warnings import RequestWarning

NULL_IF_BLANK: Final = ("email", "phone", "locale", "time_zone")
"""In these fields, an empty text means null. Forms and many databases have no other way to give no value."""


class _Profile(Protocol):
    @property
    def external_id(self) -> object: ...
    @property
    def email(self) -> object: ...
    @property
    def confirmed(self) -> object: ...


class _Fault(Protocol):
    @property
    def field(self) -> str: ...
    @property
    def message(self) -> str: ...


def find_phone_to_leave_out(
    profile: _Profile, faults: Iterable[_Fault], channels: Container[Channel] = ()
) -> str | None:
    """Why the phone number is unusable, if the request can go on without it; otherwise None.

    It cannot if a channel is SMS, if the number identifies the user, or if nothing else can be confirmed.
    """
    is_needed = not profile.email and (not profile.external_id or profile.confirmed)
    if is_needed or Channel.SMS in channels:
        return None
    return next((one.message for one in faults if one.field == "$.phone"), None)


def warn_of_unusable_phone(field: str, why: str, *, count: int = 1) -> RequestWarning:
    """The warning about a phone number that was left out. `count` is the number of entries with one."""
    message = f"{why}. The request is accepted without this phone number"
    if count > 1:
        message += f". This applies to {count:,} entries"
    return RequestWarning(code="unusable_phone", field=field, message=message)

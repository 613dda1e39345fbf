"""The filter of a list: as it is in the address, as people type it, and as the API expects it."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final
from uuid import UUID
from zoneinfo import ZoneInfo

from litestar.datastructures import MultiDict

from tidings.console.layout import datetimes
from tidings.console.layout.pages import address_of
from tidings.console.layout.people import is_id, people_known_as
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.words import asked_for
from tidings.contracts.codes import Channel, Reason, Status

GROUPS: Final = {
    "waiting": [status for status in Status if not status.settled],
    "lost": [Status.FAILED, Status.BOUNCED, Status.SUPPRESSED, Status.EXPIRED, Status.DEAD_LETTERED],
}
"""Groups of states that the address names with one word."""
LINKED: Final = {
    "request_id": "with the request ID",
    "group_id": "from the request",
    "schedule_id": "created by the schedule",
    "broadcast_id": "of the broadcast",
    "replay_of": "that resend",
    "digest_id": "in the digest",
    "replace_key": "with the replace key",
}
"""Filters that are only set by links, and have no field in the form."""
TIMES: Final = ("since", "until")


@dataclass(frozen=True, slots=True)
class ListFilter:
    """`given` is the filter in the address, `asked` the same for the API, `faults` the errors by field.

    `clocks` contains its times as values of form fields, in the person's time zone.
    """

    given: Mapping[str, str]
    clocks: Mapping[str, str]
    asked: Mapping[str, Any]
    faults: Mapping[str, str]

    def address(self, path: str, **more: str | None) -> str:
        """A path with this filter; None removes a part of the filter."""
        return address_of(path, **{**self.given, **more})


async def read_list_filter(query: MultiDict[Any], context: RequestContext) -> ListFilter:
    """The filter in an address or a form. A person can be named by an address or any id."""
    wanted = filter_in(query, context.zone)
    name = wanted.given.get("user_id")
    if name is None or is_id(name) or not context.may("users:read"):
        return wanted
    people = await people_known_as(context.tidings, name)
    if len(people) != 1:
        many = "Several users match. Enter the ID of one user" if people else "No user has this address or ID"
        return replace(wanted, faults={**wanted.faults, "user_id": many})
    known = {"user_id": str(people[0].id)}
    return replace(wanted, given={**wanted.given, **known}, asked={**wanted.asked, **known})


def filter_in(query: MultiDict[Any], zone: ZoneInfo) -> ListFilter:
    """The filter in an address. Times without an offset are in the person's time zone, `zone`."""
    given = {
        name: ",".join(filter(None, (str(one).strip() for one in query.getall(name, [])))) for name in _FIELDS
    }
    given = {name: value for name, value in given.items() if value}
    asked: dict[str, Any] = {}
    faults: dict[str, str] = {}
    clocks: dict[str, str] = {}
    for name, text in given.items():
        read, fault = _FIELDS[name]
        try:
            if name in TIMES:
                moment = datetimes.typed(text.replace(" ", "+"), zone)  # a plus that was not escaped
                asked[name], clocks[name] = moment, datetimes.minutes(moment, zone)
            else:
                asked[name] = read(text)
        except ValueError:
            faults[name] = fault
    asked |= asked.pop("status", {})
    if "since" in asked and "until" in asked and asked["since"] >= asked["until"]:
        faults["until"] = "The end must be after the start"
    return ListFilter(given, clocks, asked, faults)


def _parse_states(text: str) -> dict[str, Any]:
    groups: Mapping[str, Sequence[str]] = GROUPS
    return asked_for(*(state for name in text.split(",") for state in groups.get(name, [name])))


def _is_true(text: str) -> bool:
    if text not in {"true", "false"}:
        raise ValueError(text)
    return text == "true"


_ID = (UUID, "This is not an ID")
_FIELDS: Final[Mapping[str, tuple[Callable[[str], object], str]]] = {
    "status": (_parse_states, "Unknown state"),
    "channel": (Channel, "Unknown channel"),
    "template_id": (str, ""),
    "reason": (Reason, "Unknown reason"),
    "since": (str, "Enter a date and a time"),
    "until": (str, "Enter a date and a time"),
    "user_id": (str, ""),
    "sandbox": (_is_true, "Enter true or false"),
    "request_id": (str, ""),
    "group_id": _ID,
    "schedule_id": _ID,
    "broadcast_id": _ID,
    "replay_of": _ID,
    "digest_id": _ID,
    "replace_key": (str, ""),
    "topic": (str, ""),
}

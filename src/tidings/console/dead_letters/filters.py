"""The filter in a page's address, as people type it and as the API expects it."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final
from urllib.parse import urlencode

import msgspec

from tidings.console.layout import datetimes
from tidings.console.layout.people import is_id, people_known_as
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.words import in_words
from tidings.contracts.dead_letters import DeadLetterFilter
from tidings.kit.ids import now

PLAIN: Final = ("group", "reason", "template_id", "provider", "channel")
TIMES: Final = ("since", "until")
FLAGS: Final = ("replayed", "redacted")
FIELDS: Final = (*PLAIN, "person", *TIMES, *FLAGS)


@dataclass(frozen=True, slots=True)
class ChosenFilter:
    """A filter as it was `typed`, and as the API expects it.

    `fault` says why the filter is invalid. In that case, `wanted` only contains its times.
    """

    typed: Mapping[str, str]
    wanted: DeadLetterFilter
    fault: str = ""

    @property
    def query(self) -> str:
        """The filter as the query of an address."""
        return urlencode(self.typed)

    @property
    def frozen(self) -> ChosenFilter:
        """The same filter without later dead letters, so that an action affects only those it counted."""
        if self.wanted.until is not None:
            return self
        moment = now()
        typed = {**self.typed, "until": moment.isoformat()}
        return ChosenFilter(typed, msgspec.structs.replace(self.wanted, until=moment), self.fault)


async def read_filter(context: RequestContext, asked: Mapping[str, str]) -> ChosenFilter:
    """The filter in an address or a form. Times without an offset are in the person's time zone."""
    typed = {name: asked[name].strip() for name in FIELDS if asked.get(name, "").strip()}
    values: dict[str, Any] = {name: typed[name] for name in PLAIN if name in typed}
    times: dict[str, datetime] = {}
    try:
        for name in TIMES:
            if name in typed:
                times[name] = _parse_time(typed[name], context)
        values |= {name: typed[name] == "yes" for name in FLAGS if name in typed}
        if "person" in typed:
            # From here on, their id names the person, so that no address becomes part of a page's address.
            values["user_id"] = typed["person"] = await _resolve_user_id(context, typed["person"])
        return ChosenFilter(typed, msgspec.convert(values | times, DeadLetterFilter))
    except msgspec.ValidationError as error:
        name = str(error).rpartition("`$.")[2].rstrip("`")
        fault = f"“{typed.get(name, '')}” is not a valid {in_words(name)}"
    except ValueError as error:
        fault = str(error)
    return ChosenFilter(typed, DeadLetterFilter(since=times.get("since"), until=times.get("until")), fault)


def _parse_time(text: str, context: RequestContext) -> datetime:
    try:
        return datetimes.typed(text, context.zone)
    except ValueError:
        raise ValueError(f"{text} is not a valid time. Enter it as 2026-01-31T09:00") from None


async def _resolve_user_id(context: RequestContext, text: str) -> str:
    if is_id(text):
        return text
    found = await people_known_as(context.tidings, text)
    if len(found) == 1:
        return str(found[0].id)
    how_many = "No user has" if not found else f"{len(found)} users have"
    raise ValueError(f"{how_many} the address or ID {text}. Enter the ID of one user")

"""Checks the values in conditions, and converts them into the form that the database compares."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from functools import cache
from typing import Any, Final

import msgspec
from babel.core import get_global

from tidings.contracts.base import is_slug
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.users import ExternalId
from tidings.kit.formats.language_tags import equivalent_tags
from tidings.kit.formats.time_suffixes import strip_zone_suffix
from tidings.kit.formats.wall_clock import zone_named
from tidings.kit.http.spellings import normalize_input
from tidings.kit.ids import uuid_of
from tidings.users.audiences.filters.nodes import Field, Operator
from tidings.users.validation import NO_NUL, normal_domain, normal_locale

MAX_VALUES: Final = 1_000
MAX_CHARACTERS: Final = 1_000
MAX_DAYS: Final = 36_500

type Json = Any
"""Any JSON value."""

_EQUAL = (Operator.IS, Operator.IN)
_ORDER = (Operator.LESS, Operator.MORE, Operator.BEFORE_DAYS, Operator.AFTER_DAYS)
OPERATORS: Final[Mapping[Field, tuple[Operator, ...]]] = {
    Field.LOCALE: (*_EQUAL, Operator.EXISTS),
    Field.TIME_ZONE: (*_EQUAL, Operator.EXISTS),
    Field.EXTERNAL_ID: (*_EQUAL, Operator.EXISTS),
    Field.CREATED_AT: _ORDER,
    Field.DOMAIN: _EQUAL,
    Field.HAS: _EQUAL,
    Field.AUDIENCE: _EQUAL,
    Field.BROADCAST: _EQUAL,
    Field.ONE_OFF: (Operator.IS,),
    Field.ATTRIBUTES: (*_EQUAL, *_ORDER, Operator.EXISTS),
}

_DATE = re.compile(r"\d{4}-\d\d-\d\d", re.ASCII)
_NUMBER = re.compile(r"-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e-?\d{1,3})?", re.ASCII)


@dataclass(frozen=True, slots=True)
class WantedValues:
    """The values of `is` or `in` for an attribute: all as `texts`, and some also by their meaning.

    `numbers` have no exponent, and no zeros at the end of their decimals.
    """

    texts: frozenset[str]
    numbers: frozenset[str]
    booleans: frozenset[bool]
    days: frozenset[str]


def value_of(field: Field, operator: Operator, written: Json) -> Json:
    """The value in the form that the database compares: for `is` and `in`, a list or `WantedValues`.

    Raises:
        ValueError: the value is not valid; the message is for the caller.
    """
    if operator is Operator.EXISTS or field is Field.ONE_OFF:
        _require(isinstance(written, bool), "Write true or false")
        return written
    match operator:
        case Operator.BEFORE_DAYS | Operator.AFTER_DAYS:
            message = f"Write a whole number of days, such as 30, up to {MAX_DAYS:,}"
            _require(type(written) is int and abs(written) <= MAX_DAYS, message)
            return timedelta(days=written)
        case Operator.LESS | Operator.MORE:
            return (
                _parse_bound(written, operator)
                if field is Field.ATTRIBUTES
                else _parse_time(written, operator)
            )
        case Operator.IS:
            _require(not isinstance(written, list), 'Write "in" instead of "is" for a list of values')
            return _parse_wanted_values(field, [written])
    fits = isinstance(written, list) and 1 <= len(written) <= MAX_VALUES
    _require(fits, f'"in" needs a list of 1 to {MAX_VALUES:,} values')
    return _parse_wanted_values(field, written)


def _require(holds: object, message: str) -> None:
    if not holds:
        raise ValueError(message)


def _parse_wanted_values(field: Field, written: Sequence[Json]) -> list[str] | WantedValues:
    _require(None not in written, 'null is not a value. For users without one, write "exists": false')
    if field is Field.ATTRIBUTES:
        return _parse_attribute_values(written)
    if field is Field.EXTERNAL_ID:
        written = normalize_input(written, list[ExternalId])
    values = [_FORMS[field](_require_text(value)) for value in written]
    if field in _ALIASES:
        return sorted({alias for value in values for alias in _ALIASES[field](value)})
    return values


def _parse_attribute_values(written: Sequence[Json]) -> WantedValues:
    texts = frozenset(
        msgspec.json.encode(value).decode() if isinstance(value, bool | int | float) else _require_text(value)
        for value in written
    )
    return WantedValues(
        texts=texts,
        numbers=frozenset(_format_number(Decimal(text)) for text in texts if _NUMBER.fullmatch(text)),
        booleans=frozenset(text.lower() == "true" for text in texts if text.lower() in {"true", "false"}),
        days=frozenset(filter(_DATE.fullmatch, texts)),
    )


def _format_number(number: Decimal) -> str:
    digits = f"{number or 0:f}"
    return digits.rstrip("0").removesuffix(".") if "." in digits else digits


@cache
def _same_zones(name: str) -> set[str]:
    """All names of a time zone. Unlike IANA's links, the Unicode CLDR keeps Oslo and Berlin apart."""
    aliases = get_global("zone_aliases")
    usual = aliases.get(name, name)
    return {name, usual, *(alias for alias, zone in aliases.items() if zone == usual)}


def _require_text(value: object) -> str:
    if not isinstance(value, str) or len(value) > MAX_CHARACTERS:
        raise ValueError(f"Write a text of up to {MAX_CHARACTERS:,} characters")
    if "\0" in value:
        raise ValueError(NO_NUL)
    return value


def _parse_channel(name: str) -> Channel:
    if name not in CHANNELS:
        raise ValueError(f"{name[:50]!r} is not a channel. Write one of {', '.join(CHANNELS)}")
    return Channel(name)


def _require_audience_id(name: str) -> str:
    if not is_slug(name):
        raise ValueError(f"{name[:50]!r} is not the id of an audience")
    return name


def _require_broadcast_id(name: str) -> str:
    if (found := uuid_of(name)) is None or str(found) != name:
        raise ValueError(f"{name[:50]!r} is not the id of a broadcast. Copy it from GET /v1/broadcasts")
    return name


_FORMS: Mapping[Field, Callable[[str], str]] = {
    Field.LOCALE: normal_locale,
    Field.TIME_ZONE: lambda name: zone_named(name).key,
    Field.EXTERNAL_ID: str,
    Field.DOMAIN: normal_domain,
    Field.HAS: _parse_channel,
    Field.AUDIENCE: _require_audience_id,
    Field.BROADCAST: _require_broadcast_id,
}
_ALIASES: Mapping[Field, Callable[[str], set[str]]] = {
    Field.LOCALE: equivalent_tags,
    Field.TIME_ZONE: _same_zones,
}


def _parse_bound(written: object, operator: Operator) -> Decimal | datetime:
    if isinstance(written, int | float) and not isinstance(written, bool):
        return Decimal(repr(written))
    if isinstance(written, str) and _DATE.match(written):
        return _parse_time(written, operator)
    raise ValueError("Write a number, or a date such as 2026-11-20")


def _parse_time(written: Json, operator: Operator) -> datetime:
    """The time in a condition, in UTC. `more` than a date means from the next day on."""
    message = "Write a date such as 2026-11-20, or a time such as 2026-11-20T09:30:00Z"
    _require(isinstance(written, str) and _DATE.match(written), message)
    try:
        if _DATE.fullmatch(written):
            day = datetime.combine(date.fromisoformat(written), time(), UTC)
            return day + timedelta(days=1, microseconds=-1) if operator is Operator.MORE else day
        moment = datetime.fromisoformat(strip_zone_suffix(written))
        _require(moment.tzinfo, message)
        return moment.astimezone(UTC)
    except (ValueError, OverflowError) as error:
        raise ValueError(message) from error

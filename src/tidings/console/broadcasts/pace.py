"""The speed and the warm-up of a broadcast in a form."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from tidings.console.layout.forms import Form, whole_number
from tidings.contracts.broadcasts import MAX_PER_SECOND, Broadcast
from tidings.contracts.warm_up import MAX_GROWTH, MAX_LIMIT, WarmUp, WarmUpPeriod

PACE_FIELDS: Final = {
    "$.per_second": "speed",
    "$.warm_up.limit": "limit",
    "$.warm_up.per": "per",
    "$.warm_up.growth": "growth",
    "$.warm_up.max_limit": "max_limit",
}
"""The form fields, by their paths in a request."""
_LARGEST: Final = {"speed": MAX_PER_SECOND, "limit": MAX_LIMIT, "max_limit": MAX_LIMIT}


@dataclass(frozen=True, slots=True)
class TypedPace:
    """The typed speed and warm-up. The keys of `faults` are form fields."""

    per_second: int | None
    warm_up: WarmUp | None
    faults: Mapping[str, str]


def pace_of(form: Form) -> TypedPace:
    """The pace in a form."""
    faults = dict[str, str]()
    numbers = dict[str, int]()
    for name, largest in _LARGEST.items():
        if text := form.text(name).strip():
            numbers[name] = whole_number(text) or 0
            if not 1 <= numbers[name] <= largest:
                faults[name] = f"Enter a whole number from 1 to {largest:,}, or leave the field empty"
    growth = _parse_number(form.text("growth").strip() or "1")
    if not 1 <= growth <= MAX_GROWTH:
        faults["growth"] = f"Enter a number from 1 to {MAX_GROWTH}, such as 1.5, or leave the field empty"
    warm_up = None
    if "limit" in numbers:
        per = WarmUpPeriod.HOUR if form.text("per") == WarmUpPeriod.HOUR else WarmUpPeriod.DAY
        warm_up = WarmUp(limit=numbers["limit"], per=per, growth=growth, max_limit=numbers.get("max_limit"))
    elif growth != 1 or "max_limit" in numbers:
        faults["limit"] = "Enter the first limit, or clear the other fields of the warm-up"
    return TypedPace(numbers.get("speed"), warm_up, faults)


def pace_fields(broadcast: Broadcast) -> dict[str, str]:
    """The form fields with the pace of a broadcast."""
    values: dict[str, object] = {"speed": broadcast.per_second}
    if own := broadcast.warm_up:
        values |= {"limit": own.limit, "per": own.per, "growth": own.growth, "max_limit": own.max_limit}
    return {name: str(value).removesuffix(".0") for name, value in values.items() if value}


def _parse_number(text: str) -> float:
    try:
        return float(text.replace(",", "."))
    except ValueError:
        return 0

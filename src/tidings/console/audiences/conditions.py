"""Converts between the conditions in a form and the filters of the API.

A person edits a filter as rows of conditions, or as JSON if the form cannot show it.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

import msgspec

from tidings.console.layout.forms import Form
from tidings.console.layout.words import indented
from tidings.contracts.channels import CHANNELS

ATTRIBUTES: Final = "attributes."
AUDIENCE: Final = "audience"
BROADCAST: Final = "broadcast"
Filter = Mapping[str, Any]


class Kind(NamedTuple):
    """A kind of condition: a field with a comparison.

    If the `field` ends with a dot, the person types the name of an attribute. If there is no `value`, the
    person types one, and `hint` says how.
    """

    words: str
    field: str
    operator: str
    hint: str = ""
    value: Any = None
    negated: bool = False

    @property
    def has_lines(self) -> bool:
        """Whether the person types one value on each line, because a value can contain a comma."""
        return self.operator == "in"


_SEVERAL = "Separate several with commas"

KINDS: Final[Mapping[str, Kind]] = {
    "language": Kind("Language is", "locale", "is", "Such as de, fr or pt-BR"),
    "other-language": Kind("Language is not", "locale", "is", "Such as de, fr or pt-BR", negated=True),
    "zone": Kind("Time zone is", "time_zone", "is", "Such as Europe/Lisbon"),
    "other-zone": Kind("Time zone is not", "time_zone", "is", "Such as Europe/Lisbon", negated=True),
    "domain": Kind("Address is at the domain", "domain", "is", f"Such as example.com. {_SEVERAL}"),
    "other-domain": Kind(
        "Address is not at the domain", "domain", "is", f"Such as example.com. {_SEVERAL}", negated=True
    ),
    "newer": Kind("Added in the last … days", "created_at", "after_days", "Number of days"),
    "older": Kind("Added more than … days ago", "created_at", "before_days", "Number of days"),
    **{
        f"has-{channel}": Kind(f"Can get {label.plural}", "has", "is", value=channel)
        for channel, label in CHANNELS.items()
    },
    **{
        f"lacks-{channel}": Kind(f"Cannot get {label.plural}", "has", "is", value=channel, negated=True)
        for channel, label in CHANNELS.items()
    },
    "one-off": Kind("Is a one-off recipient", "one_off", "is", value=True),
    "not-one-off": Kind("Is not a one-off recipient", "one_off", "is", value=False),
    "member": Kind("Is in the audience", AUDIENCE, "is", "ID of an audience"),
    "no-member": Kind("Is not in the audience", AUDIENCE, "is", "ID of an audience", negated=True),
    "got": Kind("Got the broadcast", BROADCAST, "is", "ID of a broadcast"),
    "missed": Kind("Did not get the broadcast", BROADCAST, "is", "ID of a broadcast", negated=True),
    "attribute": Kind("Attribute is", ATTRIBUTES, "is"),
    "other-attribute": Kind("Attribute is not", ATTRIBUTES, "is", negated=True),
    "one-of": Kind("Attribute is one of", ATTRIBUTES, "in"),
    "none-of": Kind("Attribute is none of", ATTRIBUTES, "in", negated=True),
    "more": Kind("Attribute is more than", ATTRIBUTES, "more", "A number, or a date such as 2026-11-20"),
    "less": Kind("Attribute is less than", ATTRIBUTES, "less", "A number, or a date such as 2026-11-20"),
    "recent": Kind("Attribute is a date less than … days ago", ATTRIBUTES, "after_days", "Number of days"),
    "past": Kind("Attribute is a date more than … days ago", ATTRIBUTES, "before_days", "Number of days"),
    "set": Kind("Attribute has a value", ATTRIBUTES, "exists", value=True),
    "not-set": Kind("Attribute has no value", ATTRIBUTES, "exists", value=False),
}


@dataclass(frozen=True, slots=True)
class Row:
    """A condition in the form. Without a `kind`, it is empty."""

    kind: str = ""
    attribute: str = ""
    value: str = ""

    @property
    def is_complete(self) -> bool:
        """Whether nothing is missing for a condition of a filter."""
        kind = KINDS.get(self.kind)
        return kind is not None and all(
            (self.value or kind.value is not None, self.attribute or kind.field != ATTRIBUTES)
        )


def in_words(condition: Filter, broadcasts: Mapping[str, str]) -> str:
    """A condition as a short text: "Language is de". Empty for a group. `broadcasts` are names by id."""
    row = _parse_condition(condition)
    if row is None:
        words = in_words(condition["not"], broadcasts) if "not" in condition else ""
        return f"not: {words}" if words else ""
    words = KINDS[row.kind].words.replace("Attribute", row.attribute or "Attribute")
    value = broadcasts.get(row.value, row.value) if KINDS[row.kind].field == BROADCAST else row.value
    if KINDS[row.kind].has_lines:
        value = ", ".join(f"“{one}”" for one in _split_values(value, "\n"))
    return words.replace("…", value) if "…" in words else f"{words} {value}".strip()


def _build_condition(row: Row) -> dict[str, Any]:
    kind = KINDS[row.kind]
    value = row.value if kind.value is None else kind.value
    operator = kind.operator
    if kind.has_lines:
        value = _split_values(row.value, "\n")
    elif operator == "is" and kind.field != ATTRIBUTES and "," in row.value:  # only attributes contain commas
        operator = "in"
        value = _split_values(row.value, ",")
    elif operator != "is" and kind.value is None:
        value = _parse_number(row.value)
    condition = {"field": f"{kind.field}{row.attribute}", operator: value}
    return {"not": condition} if kind.negated else condition


def _parse_condition(source: Any) -> Row | None:  # noqa: ANN401 - any JSON
    if not isinstance(source, dict):
        return None
    negated = isinstance(source.get("not"), dict)
    condition = source["not"] if negated else source
    (operator, value) = next(((name, one) for name, one in condition.items() if name != "field"), ("", None))
    field = str(condition.get("field", ""))
    attribute = field.removeprefix(ATTRIBUTES) if field.startswith(ATTRIBUTES) else ""
    wanted = (
        (ATTRIBUTES, operator, negated)
        if attribute
        else (field, "is" if operator == "in" else operator, negated)
    )
    for name, kind in KINDS.items():
        same = (kind.field, kind.operator, kind.negated) == wanted
        if same and kind.value is not None and kind.value == value:
            return Row(name, attribute)
        if same and kind.value is None:
            values = map(_format_value, value if isinstance(value, list) else [value])
            return Row(name, attribute, ("\n" if kind.has_lines else ", ").join(values))
    return None


def _split_values(text: str, separator: str) -> list[str]:
    return [one.strip() for one in text.split(separator) if one.strip()]


def _read_row(kind: str, attribute: str, value: str) -> Row:
    """A row of the form. After a change of its kind, several lines may have to fit into one."""
    separator = "\n" if kind in KINDS and KINDS[kind].has_lines else ", "
    return Row(kind, attribute.strip(), separator.join(_split_values(value, "\n")))


def _parse_number(text: str) -> int | float | str:
    for kind in (int, float):
        with suppress(ValueError):
            return kind(text)
    return text


def _format_value(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _stringify_values(value: Any) -> Any:  # noqa: ANN401 - any JSON
    """The filter with all its values as texts: the API treats `5` and `"5"` alike."""
    if isinstance(value, dict):
        return {name: _stringify_values(one) for name, one in value.items()}
    if isinstance(value, list):
        return [_stringify_values(one) for one in value]
    return _format_value(value)


@dataclass(frozen=True, slots=True, kw_only=True)
class Draft:
    """The name, and the conditions or the `json`. A list has neither, but can have a `category`."""

    name: str = ""
    id: str = ""
    is_list: bool = False
    category: str = ""
    every: bool = True
    rows: list[Row] = field(default_factory=list)
    json: str | None = None

    @property
    def filter(self) -> dict[str, Any] | None:
        """The filter for the API, without incomplete conditions.

        Raises:
            ValueError: the JSON cannot be read; the message is for the person.
        """
        if self.is_list:
            return None
        if self.json is None:
            return {
                "all" if self.every else "any": [
                    _build_condition(row) for row in self.rows if row.is_complete
                ]
            }
        try:
            return msgspec.json.decode(self.json, type=dict[str, Any])
        except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
            raise ValueError(f"This is not a JSON object: {error}") from error


def draft_of(name: str, source: dict[str, Any] | None, category: str = "") -> Draft:
    """The draft that shows a stored audience.

    It is JSON if the form cannot show the filter, because it contains groups in groups or other comparisons.
    """
    if source is None:
        return Draft(name=name, is_list=True, category=category)
    group = next((one for one in ("all", "any") if isinstance(source.get(one), list)), None)
    conditions = [source] if group is None else source[group]
    rows = [row for row in map(_parse_condition, conditions) if row]
    if [_stringify_values(_build_condition(row)) for row in rows] != [*map(_stringify_values, conditions)]:
        return Draft(name=name, json=indented(source))
    return Draft(name=name, every=group != "any", rows=rows)


def typed_draft(form: Form) -> Draft:
    """The draft in a form. The button `json` turns its conditions into JSON."""
    pairs = zip(form.texts("kind"), form.texts("attribute"), form.texts("value"), strict=False)
    rows = [_read_row(kind, attribute, value) for kind, attribute, value in pairs]
    draft = Draft(
        name=form.text("name").strip(),
        id=form.text("id").strip(),
        is_list=form.text("is") == "list",
        category=form.text("category").strip(),
        every=form.text("every") != "any",
        rows=[row for row in rows if row.kind],
        json=form.text("json") if "json" in form.fields else None,
    )
    if form.text("do") == "json" and draft.json is None:
        return Draft(name=draft.name, id=draft.id, json=indented(draft.filter))
    return draft

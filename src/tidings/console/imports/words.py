"""How the columns of a file are read, in the words of the page."""

import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from tidings.contracts.channels import CHANNELS, SINGLE_KINDS, channels_with
from tidings.contracts.codes import Channel
from tidings.contracts.readings import ColumnKind
from tidings.contracts.users import ImportColumn, ImportMeaning, ImportOutline
from tidings.contracts.users.imports import (
    AS_ACCOUNT_STATUS,
    AS_ATTRIBUTE,
    AS_CATEGORY,
    AS_NOTHING,
    EMPTY_MEANS_NO,
    EMPTY_MEANS_NOTHING,
)

ATTRIBUTES: Final = "attributes."
MAX_COUNTS: Final = 5
"""The number of values that the table shows for a column that is left out."""
_FIELDS: Final = {
    **{kind.name: kind.noun.capitalize() for kind in SINGLE_KINDS},
    "name": "Name",
    "first name": "First name",
    "last name": "Last name",
    "external_id": "External ID",
    "confirmed": "Address is confirmed",
    "locale": "Language",
    "time_zone": "Time zone",
}
WITHOUT_VALUES: Final = frozenset({*_FIELDS, AS_NOTHING})
"""The corrections after which no value of a column can mean no."""
_CONSENT: Final = {
    "subscribed": "Subscribed (no: no marketing)",
    "unsubscribed": "Unsubscribed (yes: no messages)",
    "blocklisted": "Blocklisted (yes: no messages of any category)",
    "marketing opt out": "Marketing opt out (yes: no marketing)",
    "subscription status": "Subscription status",
    "reason of an opt-out": "Reason for unsubscribing",
    AS_ACCOUNT_STATUS: "Status of an account",
}
_EMPTY_CELLS: Final = {EMPTY_MEANS_NO: "empty means no", EMPTY_MEANS_NOTHING: "empty changes nothing"}
_ANSWERS: Final = {
    "unsubscribed": "“Yes” or a date means that the person wants no {}",
    "blocklisted": "“Yes” or a date means that the person wants no {}, whatever their category",
    "marketing opt out": "“Yes” or a date means that the person wants no marketing, but still wants other {}",
    "subscribed": "“Yes” means that the person wants {}",
    "subscription status": "It has words such as “unsubscribed” or “cancelled”, and those people want no {}",
    "reason of an opt-out": "It says why the person has unsubscribed. Everyone with a text in it wants no {}",
    "confirmed": "“Yes” means that the person has confirmed their address",
    AS_ACCOUNT_STATUS: "It is about something else, such as payments. These people still get your {}",
    AS_ATTRIBUTE: "It is about something else. Store it with the user, and unsubscribe no one",
    AS_NOTHING: "It is about something else. Do not import it, and unsubscribe no one",
}
_ANSWERS_FOR_EMPTY: Final = {
    EMPTY_MEANS_NO: "“Yes”, a tick or a date means that the person wants {}. An empty cell means no",
    EMPTY_MEANS_NOTHING: "“Yes”, a tick or a date means that the person wants {}. "
    "An empty cell unsubscribes no one",
}
_OF_USERS: Final[Mapping[str, Mapping[str, str]]] = {
    "User": {**_FIELDS, AS_ATTRIBUTE: "Attribute", AS_NOTHING: "Do not import"},
    "Consent": {**_CONSENT, "bounced": "Bounced", "complained": "Reported spam"},
    **{
        f"Consent to {CHANNELS[channel].plural} only": {
            f"{channel} {name}": f"{name.capitalize()}, {CHANNELS[channel].plural}"
            for name in ("subscribed", "unsubscribed")
        }
        for channel in (channels_with(kind)[0] for kind in SINGLE_KINDS)
    },
}
_OF_LISTS: Final = {
    "Person": {
        **{name: _FIELDS[name] for name in (*(kind.name for kind in SINGLE_KINDS), "external_id")},
        AS_NOTHING: "Do not import",
    }
}
_DAY_OR_MONTH: Final = re.compile(r"\d\d?[./-]\d")


def offered_corrections(means: ImportMeaning, categories: Collection[str]) -> Mapping[str, Mapping[str, str]]:
    """The corrections that the page offers, in groups. `categories` contains the ids of the optional ones."""
    if means is not ImportMeaning.SUBSCRIBERS:
        return _OF_LISTS
    wanted = {AS_CATEGORY + one: label_of_correction(AS_CATEGORY + one) for one in categories}
    return {**_OF_USERS, "Consent to one category": wanted} if wanted else _OF_USERS


def label_of_correction(meaning: str) -> str:
    """A correction as the page offers it."""
    for suffix, words in _EMPTY_CELLS.items():
        if meaning.endswith(suffix):
            return f"{label_of_correction(meaning.removesuffix(suffix)).partition(' (')[0]} ({words})"
    if meaning.startswith(AS_CATEGORY):
        return f"Wants {meaning.removeprefix(AS_CATEGORY)}"
    return next((group[meaning] for group in _OF_USERS.values() if meaning in group), meaning)


def describe_answer(meaning: str, categories: Mapping[str, str]) -> str:
    """A correction as the answer to a question about its column. `categories` has the names by id."""
    suffix = next((one for one in _ANSWERS_FOR_EMPTY if meaning.endswith(one)), "")
    name = meaning.removesuffix(suffix)
    channel, _, rest = name.partition(" ")
    messages = "messages"
    if channel in {Channel.EMAIL, Channel.SMS}:
        messages = CHANNELS[Channel(channel)].plural
        name = rest
    if name.startswith(AS_CATEGORY):
        category = name.removeprefix(AS_CATEGORY)
        messages = f"the category “{categories.get(category, category)}”"
        name = "subscribed"
    elif name == "subscribed":
        messages = f"marketing {messages}"
    answer = _ANSWERS_FOR_EMPTY.get(suffix) or _ANSWERS.get(name)
    return answer.format(messages) if answer else label_of_correction(meaning)


def corrections_of_keys(categories: Collection[str]) -> Mapping[str, Mapping[str, str]]:
    """The corrections for a key in a column of JSON. It is either consent or only an attribute."""
    return {**offered_corrections(ImportMeaning.SUBSCRIBERS, categories), "User": {AS_ATTRIBUTE: "Attribute"}}


def name_column(column: str, outline: ImportOutline) -> str:
    """The heading of a column that the API names by its heading, or by `#` and its number."""
    numbered = {
        f"#{place}": f"{one.name} (column {place})" if one.name else f"Column {place}"
        for place, one in enumerate(outline.columns, 1)
    }
    return numbered.get(column, column)


def shown_columns(
    outline: ImportOutline, corrections: Sequence[str], read: Sequence[ImportColumn]
) -> list[dict[str, Any]]:
    """The rows of the table of columns. `read` is empty if the file is rejected, and lacks nameless ones."""
    named = iter(read)
    rows = []
    for place, column in enumerate(outline.columns):
        found = next(named, None) if column.name else None
        counts = found.values if found and found.values else {}
        rows.append(
            {
                "name": column.name or f"Column {place + 1}",
                "examples": column.examples,
                "is_empty": not column.name and not column.examples,
                "chosen": corrections[place] if place < len(corrections) else "",
                "result": _describe_column(found) if found else "",
                "counts": list(counts.items())[:MAX_COUNTS],
            }
        )
    return rows


def _describe_column(column: ImportColumn) -> str:
    words = [f"Consent: {column.consent}"] if column.consent else []
    for field in column.fields:
        if field.startswith(ATTRIBUTES):
            name = field.removeprefix(ATTRIBUTES)
            words.append(f"{'attribute' if words else 'Attribute'} {name}{_describe_column_kind(column)}")
        else:
            words.append(_FIELDS.get(field, field.capitalize()))
    return ", and ".join(words) or "Not imported"


def _describe_column_kind(column: ImportColumn) -> str:
    if column.kind in {None, ColumnKind.TEXT, ColumnKind.EMPTY}:
        return ""
    if column.date_order and any(map(_DAY_OR_MONTH.match, column.examples)):
        return f" (date, {column.date_order.replace('_', ' ')})"
    return " (yes or no)" if column.kind is ColumnKind.BOOLEAN else f" ({column.kind})"

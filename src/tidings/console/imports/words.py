"""How the columns of a file are read, and the problems in it, in the words of the page."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from tidings.contracts.channels import CHANNELS, SINGLE_KINDS, channels_with
from tidings.contracts.readings import ColumnKind
from tidings.contracts.users import ImportColumn, ImportOutline
from tidings.contracts.users.imports import AS_ATTRIBUTE, AS_NOTHING, NOT_IMPORTED

_ATTRIBUTES: Final = "attributes."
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
_CONSENT: Final = {
    "subscribed": "Subscribed (no: no marketing)",
    "unsubscribed": "Unsubscribed (yes: no messages)",
    "marketing opt out": "Marketing opt out (yes: no marketing)",
    "subscription status": "Subscription status",
}
MEANINGS: Final[Mapping[str, Mapping[str, str]]] = {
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
"""The corrections that the page offers, in groups."""
_DAY_OR_MONTH: Final = re.compile(r"\d\d?[./-]\d")
_ADVICE: Final = {
    r"([Rr])ename it to attributes\.\S+": r"\1ead it as an attribute",
    r"([Rr])ename it to": r"\1ead it as",
    r"The file has no header.*": "No column has a known name. Choose what they contain under “Read as”",
    r"add column=[^=]+=external_id": "read it as the external id",
    r"add column=.+?=confirmed": "read it as “Address is confirmed”",
    r"add column=.+?=attribute": "read it as an attribute",
    r"Remove one of them": "Choose “Do not import” for one of them",
    r"give its encoding: .*1252": "choose its encoding",
    r"([Ii])mport it with date_order=.*": "Choose the order under “Dates”",
    r"Otherwise, import it with decimal_mark=.*": "You can change that under “Numbers”",
    r"Import it with decimal_mark=.*": "Choose the decimal mark under “Numbers”",
    r"give its country, such as phone_country=GB": "choose its country under “Phone country”",
    r"Send an \.xlsx file with Content-Type: \S+ Save other kinds": "Its format is not supported. Save it",
    NOT_IMPORTED: "The file is only read up to this line",
}
"""The API's advice is about its parameters. The page has fields instead."""


def advice(message: str) -> str:
    """A message of the API, for a person who uses the page."""
    for pattern, words in _ADVICE.items():
        message = re.sub(pattern, words, message)
    return message


def shown_columns(
    outline: ImportOutline, corrections: Sequence[str], read: Sequence[ImportColumn]
) -> list[dict[str, Any]]:
    """The rows of the table of columns. `read` is empty if the file is rejected, and lacks nameless ones."""
    named = iter(read)
    return [
        {
            "name": column.name or f"Column {place + 1}",
            "examples": column.examples,
            "is_empty": not column.name and not column.examples,
            "chosen": corrections[place] if place < len(corrections) else "",
            "result": _result(found) if column.name and (found := next(named, None)) else "",
        }
        for place, column in enumerate(outline.columns)
    ]


def _result(column: ImportColumn) -> str:
    words = [f"Consent: {column.consent}"] if column.consent else []
    for field in column.fields:
        if field.startswith(_ATTRIBUTES):
            name = field.removeprefix(_ATTRIBUTES)
            words.append(f"{'attribute' if words else 'Attribute'} {name}{_kind(column)}")
        else:
            words.append(_FIELDS.get(field, field.capitalize()))
    return ", and ".join(words) or "Not imported"


def _kind(column: ImportColumn) -> str:
    if column.kind in {None, ColumnKind.TEXT, ColumnKind.EMPTY}:
        return ""
    if column.date_order and any(map(_DAY_OR_MONTH.match, column.examples)):
        return f" (date, {column.date_order.replace('_', ' ')})"
    return " (yes or no)" if column.kind is ColumnKind.BOOLEAN else f" ({column.kind})"

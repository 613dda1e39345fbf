"""The fields of a form as a person typed them."""

from collections.abc import Collection, Mapping, Sequence
from hashlib import sha256
from typing import Any, Final, Self

import msgspec
from litestar import Request
from litestar.datastructures import MultiDict

MAX_DIGITS: Final = 10
UNKEPT: Final = "unkept_"
"""The beginning of the names of fields that no page may contain again, not even an error page."""


class Form:
    """The fields of a form by name. Line ends are converted from CRLF to LF."""

    def __init__(self, fields: Mapping[str, Sequence[str]]) -> None:
        self.fields = fields

    @classmethod
    def of(cls, values: Mapping[str, str]) -> Self:
        """A form with one value in each field."""
        return cls({name: [value] for name, value in values.items()})

    def text(self, name: str) -> str:
        """The last value of a field; empty if the field is missing."""
        return (self.fields.get(name) or [""])[-1]

    def number(self, name: str) -> int | None:
        """The whole number in a field; None if there is none."""
        return whole_number(self.text(name))

    def choice(self, name: str) -> bool | msgspec.UnsetType:
        """Whether `yes` or `no` was chosen; unset if neither was."""
        chosen = self.text(name)
        return chosen == "yes" if chosen in {"yes", "no"} else msgspec.UNSET

    def texts(self, name: str) -> list[str]:
        return [*self.fields.get(name, ())]

    def typed(self) -> dict[str, str]:
        """The last value of each field."""
        return {name: self.text(name) for name in self.fields}

    def query(self) -> MultiDict[Any]:
        """The same fields as the query of an address."""
        return MultiDict([(name, value) for name, values in self.fields.items() for value in values])


def whole_number(text: str) -> int | None:
    """A whole number of up to nine digits; None for anything else."""
    return int(text) if text.isascii() and text.isdigit() and len(text) < MAX_DIGITS else None


def state_of(record: msgspec.Struct) -> str:
    """Identifies the state of a record. A form keeps it, to notice that a colleague was faster."""
    return sha256(msgspec.json.encode(record, order="deterministic")).hexdigest()


def is_outdated(form: Form, record: msgspec.Struct) -> bool:
    """Whether the record was changed after the form was opened. The form has the state in `seen`."""
    return form.text("seen") not in {"", state_of(record)}


def without_id(name: str) -> dict[str, str]:
    """The fault of a form whose ID was neither typed nor could be generated from the name."""
    if not name.strip():
        return {"name": "Enter a name"}
    return {"id": "Enter an ID with letters from a to z or digits"}


def form_of(request: Request[Any, Any, Any]) -> Form:
    form: Form | None = request.state.get("form")
    return form or Form({})


def kept_fields(form: Form, *, without: Collection[str] = ()) -> list[tuple[str, str]]:
    """The fields as they were typed, to be sent again."""
    names = [name for name in form.fields if name not in without and not name.startswith(UNKEPT)]
    return [(name, value) for name in names for value in form.fields[name]]

"""The form fields for variables, with typed values and errors.

Sample values are placeholders in empty fields. They are never sent.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from typing import Final

from tidings.console.layout.words import in_words
from tidings.console.variables.shapes import FieldKind, Shape
from tidings.console.variables.typed import JSON, NO, ROOT, ROWS, YES, Typed, as_json, rows_of
from tidings.kit.errors import FieldFault

LONG_TEXT = 70
"""Texts of more characters are shown over several lines."""

_ROW: Final = re.compile(r"\[\d+\]")


@dataclass(frozen=True, slots=True)
class FormField:
    """One field. `path` is the JSONPath of its value; a list has a field for each row.

    `example` is shown while the field is empty. `secret`: forms for another person's notification hide it.
    """

    kind: str
    path: str
    name: str
    label: str
    hint: str = ""
    required: bool = True
    text: str = ""
    example: str = ""
    fault: str = ""
    options: Sequence[tuple[str, str]] = ()
    fields: Sequence[FormField] = ()
    secret: bool = False


def fields_of(shape: Shape, typed: Typed, faults: Mapping[str, str]) -> Sequence[FormField]:
    """The fields for all variables. Values that the template does not use are in a last field."""
    fields = list(_build_field(shape, typed, faults, ROOT, "").fields)
    if ROOT + JSON in typed or ROOT in faults:
        hint = "The template does not use them."
        fields.append(_json_field(typed, faults, ROOT, "Other variables", hint, required=False))
    return fields


def by_field(faults: Sequence[FieldFault]) -> dict[str, str]:
    """The API's errors about variables, by field. Only the first error of each field is kept."""
    found = dict[str, str]()
    for fault in faults:
        found.setdefault(fault.field, fault.message)
    return found


def _build_field(shape: Shape, typed: Typed, faults: Mapping[str, str], path: str, label: str) -> FormField:
    label = shape.label or label
    if path != ROOT and (shape.kind is FieldKind.JSON or path + JSON in typed):
        return _json_field(typed, faults, path, label, shape.hint, required=shape.required)
    kind = str(shape.kind)
    text = typed.get(path, "")
    fields = list[FormField]()
    options = list[tuple[str, str]]()
    match shape.kind:
        case FieldKind.GROUP:
            fields = [
                _build_field(member, typed, faults, f"{path}.{key}", in_words(key).capitalize())
                for key, member in shape.members.items()
            ]
        case FieldKind.LIST if shape.item is not None:
            text = str(rows_of(typed, path))
            fields = [
                _build_field(shape.item, typed, faults, f"{path}[{row}]", f"{label} {row + 1}")
                for row in range(rows_of(typed, path))
            ]
        case FieldKind.TRUTH:
            kind = "choice"
            options = [(YES, "Yes"), (NO, "No")]
        case FieldKind.CHOICE:
            options = [
                (as_json(one), one if isinstance(one, str) and one else as_json(one)) for one in shape.options
            ]
        case FieldKind.DATE if text and not _is_date(text):
            kind = "text"
        case FieldKind.TEXT if not shape.secret and (len(text) > LONG_TEXT or "\n" in text):
            kind = "lines"
    return FormField(
        kind=kind,
        path=path,
        name=path + ROWS if shape.kind is FieldKind.LIST else path,
        label=label,
        hint=shape.hint,
        required=shape.required,
        text=text,
        fault=faults.get(path, ""),
        options=options,
        fields=fields,
        secret=shape.secret,
    )


def _json_field(
    typed: Typed, faults: Mapping[str, str], path: str, label: str, hint: str, *, required: bool
) -> FormField:
    below = [
        f"{name.removeprefix(path)}: {message}" for name, message in faults.items() if is_below(name, path)
    ]
    return FormField(
        kind="json",
        path=path,
        name=path + JSON,
        label=label,
        hint=hint,
        required=required,
        text=typed.get(path + JSON, ""),
        fault=faults.get(path, "") or ("" if path == ROOT else "; ".join(below)),
    )


def is_below(name: str, path: str) -> bool:
    return name.startswith((f"{path}.", f"{path}["))


def _is_date(text: str) -> bool:
    try:
        return date.fromisoformat(text).isoformat() == text
    except ValueError:
        return False


def emptied(samples: Typed) -> dict[str, str]:
    """The fields for the sample without its values. Each list begins with one row."""
    rows = {name: "1" for name in samples if name.endswith(ROWS) and samples[name] != "0"}
    return rows | {name: "" for name in samples if name.endswith(JSON) and name != ROOT + JSON}


def with_examples(fields: Sequence[FormField], samples: Typed) -> list[FormField]:
    """The fields with their sample values as placeholders."""
    return [
        replace(one, example=_find_sample_value(one.name, samples), fields=with_examples(one.fields, samples))
        for one in fields
    ]


def _find_sample_value(name: str, samples: Typed) -> str:
    """The sample value of a field. For rows that the sample does not have, it is that of the first row."""
    return samples.get(name) or samples.get(_ROW.sub("[0]", name), "")


def unfilled(shape: Shape, typed: Typed, samples: Typed, name: str = ROOT) -> Iterator[tuple[str, str]]:
    """The required fields that are empty, with sample values to use in a preview."""
    if shape.kind is FieldKind.JSON or (name + JSON in typed and name != ROOT):
        name += JSON
    elif shape.kind is FieldKind.GROUP:
        if shape.required or any(typed[one] for one in typed if one.startswith(f"{name}.")):
            for key, member in shape.members.items():
                yield from unfilled(member, typed, samples, f"{name}.{key}")
        return
    elif shape.kind is FieldKind.LIST and shape.item is not None:
        for row in range(rows_of(typed, name)):
            yield from unfilled(shape.item, typed, samples, f"{name}[{row}]")
        return
    may_be_empty = not shape.required or shape.nullable or samples.get(name) == ""
    if not may_be_empty and not typed.get(name, "").strip():
        yield name, _find_sample_value(name, samples)

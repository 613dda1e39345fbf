"""A template as typed in the form, whose sample values have their own fields."""

import json
import re
from collections.abc import Sequence
from copy import deepcopy
from typing import Any, Final

from tidings.console.layout.forms import Form
from tidings.console.templates.fields import SETTINGS, is_of_language, pretty
from tidings.console.variables.fields import FormField, fields_of
from tidings.console.variables.reading import values_of
from tidings.console.variables.shapes import shape_like
from tidings.console.variables.typed import JSON, ROOT, typed_of

SAMPLE: Final = "sample"
MAX_CHARACTERS: Final = 20_000
"""Longer samples are written as JSON."""
_STEP: Final = re.compile(r"\.([^.\[\]]+)|\[(\d{1,3})\]")


def typed_fields(form: Form) -> dict[str, str]:
    """The fields of the template, with its sample as JSON."""
    fields = {name: form.text(name) for name in form.fields if name in SETTINGS or is_of_language(name)}
    if any(name.startswith(ROOT) for name in form.fields):
        fields[SAMPLE] = _read_sample(form)
    return fields


def sample_fields(text: str) -> Sequence[FormField] | None:
    """A field for each value of a sample; None if JSON is easier to read."""
    sample = _parse_sample(text)
    if sample is None:
        return None
    shape = shape_like(sample)
    return fields_of(shape, dict(typed_of(shape, sample)), {})


def _read_sample(form: Form) -> str:
    """The sample that the form started with, with the typed values.

    If a value does not have the type of its field, it becomes text, so that nothing is lost.
    """
    text = form.text(SAMPLE)
    before = _parse_sample(text)
    if before is None:
        return text
    typed = {name: form.text(name) for name in form.fields if name.startswith(ROOT)}
    sample, faults = values_of(shape_like(before), typed)
    for path in faults:
        steps = _split_path(path)
        holder = _follow_path(sample, steps[:-1])
        if isinstance(holder, dict):
            holder[steps[-1]] = typed.get(path) or typed.get(path + JSON) or 0
    action, _, path = form.text("do").partition(" ")
    if path:
        _add_or_remove_row(sample, action, _split_path(path))
    return pretty(sample) if sample else ""


def _add_or_remove_row(sample: dict[str, Any], action: str, steps: list[str | int]) -> None:
    """Add a row to a list, like the last one, or remove one. One row always stays, as an example."""
    rows = _follow_path(sample, steps if action == "add" else steps[:-1])
    if not isinstance(rows, list) or not rows:
        return
    if action == "add":
        rows.append(deepcopy(rows[-1]))
    elif len(rows) > 1 and isinstance(steps[-1], int) and steps[-1] < len(rows):
        del rows[steps[-1]]


def _split_path(path: str) -> list[str | int]:
    return [int(found[2]) if found[2] else found[1] for found in _STEP.finditer(path.removeprefix(ROOT))]


def _follow_path(value: Any, steps: Sequence[str | int]) -> Any:  # noqa: ANN401 - any JSON
    for step in steps:
        try:
            value = value[step]
        except LookupError, TypeError:
            return None
    return value


def _parse_sample(text: str) -> dict[str, Any] | None:
    if len(text) > MAX_CHARACTERS:
        return None
    try:
        value = json.loads(text or "{}")
    except ValueError, RecursionError:
        return None
    return value if isinstance(value, dict) else None

"""Renders a written text before it is sent, and says in plain words what is wrong at which field."""

import asyncio
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from tidings.console.broadcasts.placeholders import placeholders_in
from tidings.console.broadcasts.recipient_fields import RecipientField, label_of
from tidings.console.broadcasts.saving import NO_ACCESS
from tidings.console.broadcasts.written import OWN, TEXT, WrittenText
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import Rejection, submit
from tidings.console.templates.translation import in_console
from tidings.contracts.broadcast_drafts import BroadcastPreview
from tidings.contracts.broadcasts import PERSON
from tidings.contracts.channels import CHANNELS
from tidings.contracts.contents import SHORT, Rendered
from tidings.rendering.faults import CONVERTIBLE, rename_part, split_line_number
from tidings.rendering.lint.date_patterns import mistaken_patterns
from tidings.rendering.lint.source import PROVIDED
from tidings.rendering.lint.usage import find_variable_uses
from tidings.rendering.syntax.tags import normalize_source

MAX_NOTES: Final = 5
"""For each field. The next ones appear when these are corrected."""
MAX_NAMED: Final = 40
"""The number of placeholders in one message."""
MAX_LINES: Final = 10
_VARIABLE: Final = re.compile(r"\$\.variables\.(\w++)")
_PERSON_FIELD: Final = re.compile(rf"`{PERSON}\.([^`]++)`")
_TAG: Final = re.compile(r"\{[{%]([^{}]*+)")
_NAME: Final = re.compile(r"(?<![\w.])\w++")
_FILL_IN: Final = (
    "Delete each one with its braces. In its place, you can insert a field of the recipient, or write the "
    "words that everyone should read"
)
_ELEMENT: Final = re.compile(r"</(?:a|b|body|div|h[1-6]|html|p|span|strong|table|td)>", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Proof:
    """A rendered text, or the `faults` that prevent it. They and the `notes` are by form field.

    `foreign` are the fields with placeholders of other products, which may have an equivalent.
    """

    rendered: Rendered | None = None
    faults: dict[str, str] = field(default_factory=dict)
    notes: dict[str, list[str]] = field(default_factory=dict)
    foreign: frozenset[str] = frozenset()


async def proofread(
    context: RequestContext, written: WrittenText, variables: Mapping[str, Any] | None = None
) -> Proof:
    """Render a text. Without `person` in the variables, each field of the recipient has an example."""
    complete = written.completed()
    if faults := complete.faults:
        return Proof(faults=faults)
    preview = BroadcastPreview(source=complete.source(), variables=dict(variables or {}))
    rendered = await submit(context.tidings.broadcast_drafts.preview(preview), unless=NO_ACCESS)
    if isinstance(rendered, Rejection):
        wrong = (one for one in rendered.errors if one.code == CONVERTIBLE or _VARIABLE.match(one.field))
        foreign = frozenset(_field_of(written, one.field) for one in wrong)
        return Proof(faults=await text_faults(written, rendered), foreign=foreign)
    notes: dict[str, list[str]] = {}
    for name, note in await asyncio.to_thread(list, _find_probable_mistakes(written, rendered)):
        notes[name] = [*dict.fromkeys([*notes.get(name, ()), note])][:MAX_NOTES]
    tags = (one.field for one in rendered.warnings if one.code == "merge_tag")
    return Proof(rendered, notes=notes, foreign=frozenset(map(written.field_at, tags)))


async def text_faults(written: WrittenText, rejection: Rejection) -> dict[str, str]:
    """The first error of each form field, from a response of the template service."""
    faults = dict[str, str]()
    if any(_is_unfilled(error.field) for error in rejection.errors):
        faults = await asyncio.to_thread(dict, _find_unfilled_variables(written))
    for error in rejection.errors:
        faults.setdefault(_field_of(written, error.field), _explain_error(error.field, error.message))
    return faults or {"": rejection.detail}


def _is_unfilled(path: str) -> bool:
    variable = _VARIABLE.match(path)
    return variable is not None and variable[1] != PERSON


def _find_unfilled_variables(written: WrittenText) -> Iterator[tuple[str, str]]:
    """Each form field that has variables without a value, and an error that names all with their lines."""
    for name, text in written.sent.items():
        uses = find_variable_uses(normalize_source(text, markup=True))
        unfilled = {use.path[0] for use in uses if not use.has_fallback} - {PERSON, "sender", *PROVIDED}
        lines: dict[str, dict[int, None]] = {}
        line, counted_to = 1, 0
        for tag in _TAG.finditer(text):
            line += text.count("\n", counted_to, tag.start())
            counted_to = tag.start()
            for variable in filter(unfilled.__contains__, _NAME.findall(tag[1])):
                lines.setdefault(variable, {})[line] = None
        places = [f"`{variable}` ({_line_numbers([*found])})" for variable, found in lines.items()]
        if places:
            yield f"{OWN}.{name}", f"There is no value for {_shorten_list(places)}. {_FILL_IN}"


def _line_numbers(lines: Sequence[int]) -> str:
    return f"{'lines' if lines[1:] else 'line'} {_shorten_list([*map(str, lines)], MAX_LINES)}"


def _shorten_list(items: Sequence[str], most: int = MAX_NAMED) -> str:
    return ", ".join(items[:most]) + (f" and {len(items) - most} more" if items[most:] else "")


def _field_of(written: WrittenText, path: str) -> str:
    """The form field of an error. That of a variable is the first field with its name after a brace."""
    variable = _VARIABLE.match(path)
    if variable is None:
        return written.field_at(path)
    in_tag = re.compile(rf"\{{[{{%][^{{}}]{{0,200}}?(?<![\w.]){variable[1]}\b")
    return next((f"{OWN}.{name}" for name, text in written.sent.items() if in_tag.search(text)), "")


def _explain_error(path: str, message: str) -> str:
    if _is_unfilled(path):
        return f"There is no value for `{path.removeprefix('$.variables.')}`. {_FILL_IN}"
    line, text = split_line_number(message)
    text = in_console(text)
    if text.startswith("unexpected"):  # the engine's own words, which advice may follow
        advice = text.partition("; ")[2] or f"a field looks like `{RecipientField('name', '', 'there').tag}`"
        text = f"a field in braces is incomplete, or contains a mistake. {_start_with_capital(advice)}"
    return f"Line {line}: {text}" if line else _start_with_capital(text)


def _find_probable_mistakes(written: WrittenText, rendered: Rendered) -> Iterator[tuple[str, str]]:
    """Probable mistakes in a text that compiles, each after its form field."""
    if written.channel not in SHORT and _ELEMENT.search(written.sent.get(TEXT, "")):
        yield (
            f"{OWN}.{TEXT}",
            "Recipients see the HTML in this text as it is. Paste HTML into its own field below",
        )
    foreign = {written.field_at(one.field) for one in rendered.warnings if one.code == "merge_tag"}
    for name, text in written.sent.items():
        field_id = f"{OWN}.{name}"
        if field_id in foreign and (tags := [f"`{tag}`" for tag in placeholders_in(text)]):
            found = f"{_name_field(written, field_id)} has placeholders that Tidings does not fill in"
            yield field_id, _start_with_capital(f"{found}: {_shorten_list(tags)}")
        for mistaken in mistaken_patterns(normalize_source(text, markup=True)) if field_id in foreign else ():
            yield field_id, _start_with_capital(f"{_name_field(written, field_id)} has {mistaken.describe()}")
    for warning in rendered.warnings:
        if warning.code == "missing_default" and (lacking := _PERSON_FIELD.search(warning.message)):
            tag = RecipientField(lacking[1], "", "…").tag
            effect = f"Users without a value for “{label_of(lacking[1])}” will not get this"
            yield written.field_at(warning.field), f"{effect}. Give it a default: `{tag}`"
        elif warning.code not in {"unused_variable", "merge_tag"}:  # tags and date patterns are named above
            field_id = written.field_at(warning.field)
            message = rename_part(in_console(warning.message), _name_field(written, field_id))
            yield field_id, _start_with_capital(message)


def _name_field(written: WrittenText, field_id: str) -> str:
    """A form field in a sentence, such as "the subject"."""
    label = CHANNELS[written.channel].fields.get(field_id.removeprefix(f"{OWN}."), "message")
    return f"the {label if label.isupper() else label.lower()}"


def _start_with_capital(text: str) -> str:
    return text[:1].upper() + text[1:]

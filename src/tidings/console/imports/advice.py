"""The API's advice about a file, with the controls of the page instead of parameters."""

import re
from typing import Final, NamedTuple

from tidings.client.imports import UNSUPPORTED_SPREADSHEET
from tidings.console.imports.meanings import MEANINGS
from tidings.console.imports.words import label_of_correction
from tidings.contracts.users import ImportFault, ImportMeaning
from tidings.contracts.users.imports import AS_NOTHING, NOT_IMPORTED, ImportProblem
from tidings.kit.errors import FieldFault, Remedy, split_at_remedies


class Link(NamedTuple):
    """Words that lead to the control with this id."""

    text: str
    control: str


Advice = list[str | Link]

_READ_AS: Final = Link("“Read as”", "columns")
_DO_NOT_IMPORT: Final = Link("“Do not import”", "columns")
_CONFIRMED: Final = f" “{label_of_correction('confirmed')}”"
_CONTROLS: Final[dict[str, Advice]] = {
    "category": ["choose the ", Link("“Category”", "category")],
    "charset": [Link("choose its encoding", "encoding")],
    "confirmed": [Link("read a column as", "columns"), _CONFIRMED],
    "empty_cells": ["choose ", Link("“Clear stored values”", "empty_cells")],
    "phone_country": ["choose its country under ", Link("“Phone country”", "phone_country")],
}
"""The words for a parameter, unless `_name_control` has others for its value."""
USERS_IN_JSON: Final[Advice] = [
    "Save users as CSV. If this JSON file is a provider's list, choose ",
    Link(f"“{MEANINGS[ImportMeaning.UNSUBSCRIBES].label}”", "means-unsubscribes"),
    ", ",
    Link(f"“{MEANINGS[ImportMeaning.BOUNCES].label}”", "means-bounces"),
    " or ",
    Link(f"“{MEANINGS[ImportMeaning.COMPLAINTS].label}”", "means-complaints"),
]


def advise(fault: FieldFault | ImportFault) -> Advice:
    """A fault of the API, for a person who uses the page."""
    advice = with_controls(fault.message, *fault.remedies)
    match fault.code:
        case ImportProblem.ENDED_EARLY:
            cause = with_controls(fault.message.removesuffix(f". {NOT_IMPORTED}"), *fault.remedies)
            return [*cause, ". The file is only read up to this line"]
        case ImportProblem.NO_HEADER:
            return ["No column has a known name. Choose what they contain under ", _READ_AS]
        case ImportProblem.UNSUPPORTED_SPREADSHEET:
            return [UNSUPPORTED_SPREADSHEET]
        case ImportProblem.UNCLEAR_COLUMN:
            return [*advice, ". To leave a column out, choose ", _DO_NOT_IMPORT, " for it under ", _READ_AS]
        case _:
            return advice


def with_controls(message: str, *remedies: Remedy) -> Advice:
    """A message of the API, with a control in the place of each remedy."""
    advice: Advice = []
    for part in split_at_remedies(message, remedies):
        advice += [part] if isinstance(part, str) else _name_control(part)
    return advice


def _name_control(remedy: Remedy) -> Advice:
    match remedy.parameter, remedy.value:
        case "means", means if means in MEANINGS:
            return ["choose ", Link(f"“{MEANINGS[ImportMeaning(means)].label}”", f"means-{means}")]
        case "column", _:
            return _name_correction(remedy)
        case "confirmed", "false":  # the page has no control for all lines
            return ["add a column with “no” in every line, and ", Link("read it as", "columns"), _CONFIRMED]
        case "date_order", order:
            return [f"choose “{order.replace('_', ' ').capitalize()}” under ", Link("“Dates”", "date_order")]
        case "decimal_mark", mark:
            return [f"choose the decimal {mark} under ", Link("“Numbers”", "decimal_mark")]
        case parameter, _:
            return _CONTROLS.get(parameter, [remedy.text])


def _name_correction(remedy: Remedy) -> Advice:
    column, _, meaning = remedy.value.rpartition("=")
    subject = f"column {column.removeprefix('#')}" if re.fullmatch(r"#\d+", column) else "it"
    if meaning == AS_NOTHING:
        return ["choose ", _DO_NOT_IMPORT, f" for {subject}"]
    label = label_of_correction(meaning)
    if label == meaning:  # the page does not offer this correction
        return [remedy.text]
    return [Link(f"read {subject} as", "columns"), f" “{label}”"]

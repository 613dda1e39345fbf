"""The questions about columns whose meaning an import doubts."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from tidings.console.imports.meanings import MEANINGS
from tidings.console.imports.values import ValueQuestion
from tidings.console.imports.words import describe_answer, name_column
from tidings.contracts.users import ImportMeaning, ImportOutline
from tidings.kit.errors import FieldFault, Remedy

_AROUND_FINDING: Final = re.compile(r"\ALine \d+: |\. If .*", re.DOTALL)
"""The line of the header, and the advice that the answers replace."""


@dataclass(frozen=True, slots=True)
class Question:
    """A doubt about a column. `answers` has the words for each value, which is `parameter=value`.

    If the doubt is about the column's `values`, the person ticks those that mean no instead.
    """

    column: str
    finding: str
    examples: Sequence[str]
    answers: Mapping[str, str]
    values: ValueQuestion | None = None


def ask_about(doubt: FieldFault, outline: ImportOutline, categories: Mapping[str, str]) -> Question:
    """The question for a fault with the code `doubtful_column`. `categories` has the names by id."""
    if values := ValueQuestion.of(doubt):
        return Question(
            name_column(values.column, outline), finding="", examples=(), answers={}, values=values
        )
    columns = [one.value.rpartition("=")[0] for one in doubt.remedies if one.parameter == "column"]
    is_about_file = not columns or any(one.parameter == "means" for one in doubt.remedies)
    column = "" if is_about_file else columns[0]
    return Question(
        column=name_column(column, outline),
        finding=_AROUND_FINDING.sub("", doubt.message),
        examples=next((one.examples for one in outline.columns if column and one.name == column), ()),
        answers={
            f"{one.parameter}={one.value}": words
            for one in doubt.remedies
            if (words := _describe_remedy(one, categories, is_about_file=is_about_file))
        },
    )


def _describe_remedy(remedy: Remedy, categories: Mapping[str, str], *, is_about_file: bool) -> str | None:
    match remedy.parameter:
        case "means":
            return MEANINGS[ImportMeaning(remedy.value)].label
        case "column" if is_about_file:
            return MEANINGS[ImportMeaning.SUBSCRIBERS].label
        case "column":
            return describe_answer(remedy.value.rpartition("=")[2], categories)
        case _:
            return None

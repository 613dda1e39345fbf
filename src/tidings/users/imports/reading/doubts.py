"""Finds columns and keys that may mark who wants no messages, in a way that Tidings cannot be sure of.

A file with such a doubt is refused. The fault lists each choice that settles it.

A warning would come too late: no import removes an opt-out, and no email can be recalled.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from tidings.contracts.users.imports import (
    AS_ACCOUNT_STATUS,
    AS_ATTRIBUTE,
    AS_CATEGORY,
    EMPTY_MEANS_NO,
    EMPTY_MEANS_NOTHING,
    OTHER_VALUES,
    ImportProblem,
    ValueMeaning,
)
from tidings.kit.errors import FieldFault, Remedy, suggest
from tidings.users.imports.advice import advise, read_as
from tidings.users.imports.lines import UNCALCULATED, UnreadableImport
from tidings.users.imports.reading.cells import describe_error
from tidings.users.imports.reading.consent import (
    Answer,
    Consent,
    clear_consent_in,
    has_yes_and_no,
    is_about_consent,
    is_clear,
    may_be_refusal,
    part_of,
    read_answer,
    says_subscribed,
)
from tidings.users.imports.reading.names import (
    ATTRIBUTE,
    CONSENT,
    EVERYTHING,
    TEXTS,
    UNSETTLED,
    ColumnPart,
    attribute_named,
    field_of,
    has_known_answers,
    is_about_other_things,
    is_about_texts,
    is_reason,
    looks_like_consent,
    plain,
)
from tidings.users.imports.reading.subjects import Subject
from tidings.users.imports.reading.values import ColumnValues, ValueCounts, key_of_value
from tidings.users.readings.words import boolean_of

MAX_DOUBTS = 50
MAX_KEYS = 1_000
"""Number of keys that are watched by their values, because each line can have other ones."""
MAX_REMEMBERED = 100
"""Number of different cells of a column that are only judged once."""

_STATUS = re.compile(r"(?:member|contact|list|reader)?(?:state|status)")
"""Names of unknown columns in which a word such as `cancelled` may be about the subscription."""

_Choice = tuple[str, str]
"""A condition, and the meaning that the column has under it."""


class _Doubt(NamedTuple):
    """A finding about a column, and the choices that settle it. So do the meanings of its `values`."""

    finding: str
    choices: Sequence[_Choice]
    values: dict[str, int] | None = None


@dataclass(slots=True)
class Watch:
    """Collects what the cells of one column or key show.

    `consent` is the field with which it is read as consent. `is_stated` says that the caller has named its
    meaning, and `knows_empty` that the meaning of its empty cells is known too. With `doubts_answers`, a
    column of yes and no is a doubt, whatever its name. With `doubts_sorting`, so is every column that can
    sort people. `otherwise` is the meaning if it is not consent. A watch with `counts` counts all its cells.
    """

    name: str
    consent: str | None
    subject: Subject
    values: ColumnValues
    is_stated: bool = False
    knows_empty: bool = False
    doubts_answers: bool = False
    doubts_sorting: bool = False
    otherwise: str = AS_ATTRIBUTE
    counts: ValueCounts | None = None
    has_subscribers: bool = False
    """Whether a cell shows that a column `status` is about subscriptions."""
    _answers: dict[Answer, int] = field(default_factory=dict)
    _suspect: tuple[int, str] | None = None
    _seen: set[str] = field(default_factory=set)
    _unknown: ValueCounts = field(default_factory=lambda: ValueCounts(MAX_REMEMBERED))
    _missing: set[str] = field(init=False)
    _needs_meanings: bool = field(init=False)
    _is_unread: bool = field(init=False)
    _is_doubted: bool = field(init=False)
    _is_status: bool = field(init=False)
    _reads_words: bool = field(init=False)
    _counts_answers: bool = field(init=False)
    gives_reasons: bool = field(init=False)

    def __post_init__(self) -> None:
        self._missing = self.values.list_needed()
        self._needs_meanings = bool(self.consent or self.values.meanings)
        self.is_stated |= self._needs_meanings and not self.values.has_known_words
        self._is_unread = self.consent is None and not self.is_stated
        self._is_doubted = self._is_unread and looks_like_consent(self.name)
        self._is_status = self._is_unread and bool(_STATUS.fullmatch(plain(self.name)))
        self._reads_words = self._is_unread and not self._is_doubted and not is_about_other_things(self.name)
        self.doubts_answers &= self._is_unread and not has_known_answers(self.name)
        self.doubts_sorting &= self._is_unread
        self.gives_reasons = self._is_unread and is_reason(self.name)
        self._counts_answers = (
            self._is_doubted
            or self._part is ColumnPart.SUBSCRIBED
            or (not self.is_stated and self.subject.find_unread_category(self.name) is not None)
        )
        if self._is_unread:
            self.counts = self.counts or ValueCounts(MAX_REMEMBERED)

    @property
    def _part(self) -> ColumnPart | None:
        return part_of(self.consent) if self.consent else None

    def see(self, line: int, cell: str) -> None:
        """Take note of a cell, also an empty one."""
        counts = self.counts
        if self._needs_meanings:
            self._see_choice(line, cell)
        if counts and cell in counts.cells:
            counts.cells[cell] += 1
        elif counts:
            self._see_new(line, cell, counts)

    def _see_choice(self, line: int, cell: str) -> None:
        if cell in self._seen:
            return
        if self._missing:
            self._missing.discard(key_of_value(cell))
        # Later cells can still show that a custom status is about the subscription.
        strictest = self.consent and self.consent.replace(ColumnPart.CUSTOM_STATUS, ColumnPart.ANY_STATUS)
        word = None if cell in self._unknown.cells else self.values.translate(strictest, cell)
        if word is None:
            self._unknown.add(cell)
            return
        if len(self._seen) < MAX_REMEMBERED:
            self._seen.add(cell)
        if self._counts_answers:
            self._answers.setdefault(read_answer(word), line)
        if word == cell and self._part in UNSETTLED and says_subscribed(cell):
            self.has_subscribers = True

    def _see_new(self, line: int, cell: str, counts: ValueCounts) -> None:
        is_suspect = self._suspect is None and (
            (self._is_status and may_be_refusal(cell)) or (self._reads_words and is_about_consent(cell))
        )
        if is_suspect:
            self._suspect = line, cell
        is_first = counts.add(cell, is_notable=is_suspect or boolean_of(cell) is not None)
        if self._counts_answers or (self.doubts_answers and is_first):
            self._answers.setdefault(read_answer(cell), line)

    def translate(self, cell: str) -> str:
        """A cell as it is read, in a file without doubts."""
        return self.values.translate(self.consent, cell) or cell if self.values.meanings else cell

    def see_reason(self, line: int, cell: str, choices: Iterable[tuple[str, str]]) -> None:
        """Take note of the reason for an opt-out, if the `choices` of its line do not contain one."""
        is_given = self._suspect is None and read_answer(cell) not in {Answer.EMPTY, Answer.NO}
        if is_given and clear_consent_in(list(choices), has_phone=False) == Consent():
            self._suspect = line, cell

    def describe_doubt(self, column: str | None, noun: str = "column") -> FieldFault | None:
        """The doubt, once all cells are seen. `column` is the name in a correction; None in NDJSON."""
        if UNCALCULATED in self._unknown.cells:
            return advise(describe_error(UNCALCULATED, self.name))
        if self._missing:
            missing = ", ".join(map(repr, sorted(self._missing)))
            return advise(
                f"The {noun} {self.name[:100]!r} has no value {missing}. Correct or remove its meaning"
            )
        found = self._find_doubt()
        if found is None:
            return None
        sentences = [f"The {noun} {self.name[:100]!r} {found.finding}"]
        remedies = []
        for condition, meaning in found.choices:
            if column:
                remedies.append(read_as(column, meaning))
                sentences.append(f"If {condition}, {remedies[-1]}")
            else:
                sentences.append(f"If {condition}, {self._describe_change(meaning)}")
        if column and any(meaning.endswith(EMPTY_MEANS_NO) for _, meaning in found.choices):
            sentences.append("You can also write no in the empty cells")
        if found.values:
            advice, *for_value = self._ask_for_meanings(column or self.name, found.values)
            sentences.insert(1, advice)
            remedies += for_value
        return advise(
            ". ".join(sentences), *remedies, code=ImportProblem.DOUBTFUL_COLUMN, values=found.values
        )

    def _ask_for_meanings(self, column: str, values: dict[str, int]) -> tuple[str, Remedy, Remedy]:
        """The sentences that list the values, and the remedies for the first: for no, and for yes."""
        first = next(iter(values))
        # A no below `Newsletter` only refuses marketing, however it is worded.
        no = ValueMeaning.NON_SUBSCRIBED if self._part is ColumnPart.SUBSCRIBED else ValueMeaning.UNSUBSCRIBED
        stop = suggest("value", f"{column}:{first}={no}")
        keep = suggest("value", f"{column}:{first}={ValueMeaning.SUBSCRIBED}")
        listed = ", ".join(
            f"{value!r} ({count:,} line{'s' * (count > 1)})" for value, count in values.items()
        )
        advice = f"Say what each of these means: {listed}. If {first!r} marks users who said no, {stop}"
        advice += f". If they should get your messages, {keep}"
        if len(values) > 1:
            advice += f". The value {OTHER_VALUES} stands for all that you do not name"
        return advice, stop, keep

    def _find_doubt(self) -> _Doubt | None:
        category = None if self.is_stated else self.subject.find_unread_category(self.name)
        if category and (Answer.NO in self._answers or self._has_gaps()):
            finding = f"has the name of the category {category.name}, but is not read as consent to it"
            choices = self._agree("it says who wants that category", AS_CATEGORY + category.id)
            if self.consent:
                choices += self._agree("it is about other messages", self._own_meaning())
            return _Doubt(finding, [*choices, self._not_consent])
        if self._is_unread and self.counts:
            return self._doubt_unread(self.counts)
        if unknown := self._unknown.list_values(
            lambda cell: self.values.translate(self.consent, cell) is None
        ):
            return _Doubt("has values whose meaning is unknown", self._list_other_readings(unknown), unknown)
        if self.consent and self._counts_answers and self._has_gaps():
            finding = f"has yes in some lines, and an empty cell in line {self._answers[Answer.EMPTY]}"
            choices = self._agree("yes means that the user agrees", self._own_meaning())
            return _Doubt(finding, [*choices, self._not_consent])
        return None

    def _doubt_unread(self, counts: ValueCounts) -> _Doubt | None:
        if self._is_doubted:
            return _Doubt("may say who wants no messages, but its meaning is unknown", self._list_meanings())
        if self._suspect:
            line, cell = self._suspect
            evidence = f"has {cell[:100]!r} in line {line}"
            if self.gives_reasons:
                choice = ("any text in it means an opt-out", self._channel + ColumnPart.OPT_OUT_REASON)
                return _Doubt(f"{evidence}, but that line has no opt-out", [choice, self._not_consent])
            choices = [] if self.doubts_sorting else self._list_meanings()
            return _Doubt(f"{evidence}, but is not read as consent", choices, counts.list_values())
        if self.doubts_answers and has_yes_and_no(counts.cells, counts.others):
            return _Doubt("answers with yes or no, but its meaning is unknown", self._list_meanings())
        if self.doubts_sorting and counts.can_sort_people():
            return _Doubt("can sort people, but is not read as consent", [], counts.list_values())
        return None

    def _list_other_readings(self, unknown: Iterable[str]) -> list[_Choice]:
        """The choices that settle unknown values without a meaning for each."""
        if not self.values.has_known_words:
            return []
        if self._part not in UNSETTLED:
            return [self._not_consent]
        of_accounts = ("the column describes accounts, which still get messages", AS_ACCOUNT_STATUS)
        if all(is_clear(ColumnPart.STATED_STATUS, one) for one in unknown):
            return [("the column describes the subscription", ColumnPart.STATUS), of_accounts]
        return [of_accounts]

    @property
    def _not_consent(self) -> _Choice:
        return "it is not about consent", self.otherwise

    @property
    def _channel(self) -> str:
        """The beginning of the meanings that an unknown column can have."""
        return "sms " if is_about_texts(self.name) else ""

    def _has_gaps(self) -> bool:
        """Whether some users have agreed, and others have an empty cell, which may mean no."""
        return not self.knows_empty and self._answers.keys() >= {Answer.YES, Answer.EMPTY}

    def _list_meanings(self) -> list[_Choice]:
        sms = self._channel
        # In a file with a category, `unsubscribed` only turns off that one.
        refusal = ColumnPart.BLOCKED if self.subject.category else ColumnPart.UNSUBSCRIBED
        return [
            ("yes means that the user wants no messages", sms + refusal),
            ("yes means that the user only refuses marketing", f"{sms}marketing opt out"),
            *self._agree("yes means that the user wants messages", f"{sms}subscribed"),
            ("it has words such as subscribed and unsubscribed", f"{sms}subscription status"),
            self._not_consent,
        ]

    def _agree(self, condition: str, meaning: str) -> list[_Choice]:
        """The choices for a meaning in which yes is consent."""
        if not self._has_gaps():
            return [(condition, meaning)]
        return [
            (f"{condition}, and an empty cell means no", meaning + EMPTY_MEANS_NO),
            (f"{condition}, and users with an empty cell get messages too", meaning + EMPTY_MEANS_NOTHING),
        ]

    def _own_meaning(self) -> str:
        """The correction with which a column is read as it is now."""
        consent = str(self.consent)
        if consent.startswith(AS_CATEGORY):
            return consent
        if consent.startswith(EVERYTHING):
            return part_of(consent)
        return f"sms {part_of(consent)}" if consent.startswith(TEXTS) else f"email {part_of(consent)}"

    def _describe_change(self, meaning: str) -> str:
        """The words for a choice in NDJSON, whose keys can only be corrected in the file."""
        meaning, empty = split_empty_meaning(meaning)
        if meaning in {AS_ATTRIBUTE, AS_ACCOUNT_STATUS}:
            return f"rename it to {attribute_named(self.name)}"
        rename = f"rename it to {meaning!r}"
        if meaning.startswith(AS_CATEGORY):
            rename = f"rename it to 'subscribed' and add category={meaning.removeprefix(AS_CATEGORY)}"
        fill = {EMPTY_MEANS_NO: " and write false there", EMPTY_MEANS_NOTHING: " and leave the key out there"}
        return rename + fill.get(empty, "")


def split_empty_meaning(meaning: str) -> tuple[str, str]:
    """The meaning in a correction, and its ending about empty cells, which can be empty."""
    ending = next((one for one in (EMPTY_MEANS_NO, EMPTY_MEANS_NOTHING) if meaning.endswith(one)), "")
    return meaning.removesuffix(ending), ending


class KeyWatches(dict[str, Watch]):
    """A watch for each key of a file's JSON objects."""

    def admits(self, key: str) -> bool:
        """Whether a new key gets a watch. Beyond the limit, only one with a suspicious name does.

        Raises:
            UnreadableImport: there are too many of those too.
        """
        if len(self) < MAX_KEYS:
            return True
        is_suspicious = looks_like_consent(key) or field_of(key) in CONSENT
        if is_suspicious and len(self) >= MAX_KEYS + MAX_DOUBTS:
            raise UnreadableImport(1, f"The file has more than {MAX_KEYS:,} different keys. Remove some")
        return is_suspicious

    def describe_doubts(self, *, is_nested: bool) -> Iterator[FieldFault]:
        """The doubts about all keys. `is_nested` says that they are in the column `attributes` of a table."""
        for key, watch in self.items():
            if doubt := watch.describe_doubt(ATTRIBUTE + key if is_nested else None, "key"):
                yield doubt

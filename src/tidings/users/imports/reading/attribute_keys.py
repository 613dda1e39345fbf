"""Reads the keys in the column `attributes`, where listmonk keeps what other products keep in columns."""

from collections.abc import Iterator, Mapping
from contextlib import suppress

import msgspec

from tidings.contracts.users import ImportFault
from tidings.contracts.users.imports import AS_CATEGORY, AS_NOTHING, Adjustment
from tidings.kit.errors import FieldFault
from tidings.users.imports.advice import advise, at_line, read_as
from tidings.users.imports.reading.columns import ColumnNames
from tidings.users.imports.reading.consent import Answer, read_answer
from tidings.users.imports.reading.doubts import KeyWatches, Watch
from tidings.users.imports.reading.exports import LISTMONK, find_export
from tidings.users.imports.reading.headers import Corrections
from tidings.users.imports.reading.json_lists import cell_of
from tidings.users.imports.reading.names import ATTRIBUTE, ColumnPart, field_of, is_consent
from tidings.users.imports.reading.subjects import Subject

_DECODER = msgspec.json.Decoder(dict[str, object])


class AttributeKeys:
    """The keys of one file. They count as consent in listmonk's export, or if the caller corrects them.

    Other keys that look like consent are doubts. `see` must get every cell before `read` gets the first.
    """

    def __init__(self, header: ColumnNames, subject: Subject, corrections: Corrections) -> None:
        self._header = header
        self._subject = subject
        self._values = corrections.values
        self._reads_all = find_export(header.cells) is LISTMONK
        self._corrected = self._select_keys(corrections.meanings)
        self._empty_cells = self._select_keys(corrections.empty_cells)
        self._unsettled = self._select_keys(corrections.unsettled)
        self._read_when_lacking = dict.fromkeys(self._empty_cells)
        self._ignored = [key for key, meaning in self._corrected.items() if meaning == AS_NOTHING]
        self._watches = KeyWatches({key: self._watch_key(key) for key in self._corrected})
        self._never_lacking = set(self._watches)
        self._first_line: int | None = None

    def _select_keys(self, by_column: Mapping[str, str]) -> dict[str, str]:
        return {
            column.removeprefix(ATTRIBUTE): value
            for column, value in by_column.items()
            if column.startswith(ATTRIBUTE) and column not in self._header.cells
        }

    def see(self, line: int, cell: str) -> None:
        """Take note of the keys in a cell. A key that it lacks counts as empty."""
        try:
            attributes = _DECODER.decode(cell or "{}")
        except msgspec.DecodeError, RecursionError:
            return  # the line is rejected later
        for key, value in attributes.items():
            if key not in self._watches and self._watches.admits(key):
                self._watches[key] = self._watch_key(key)
                self._never_lacking.add(key)
                if self._first_line:
                    self._watches[key].see(self._first_line, "")
            if key in self._watches:
                self._watches[key].see(line, cell_of(value))
        for key in self._never_lacking - attributes.keys():
            self._watches[key].see(line, "")
            self._never_lacking.remove(key)
        self._first_line = self._first_line or line

    def describe_doubts(self) -> Iterator[FieldFault]:
        """The doubts about the keys that `see` has found."""
        return self._watches.describe_doubts(is_nested=True)

    def read(self, cell: str) -> tuple[dict[str, object], list[tuple[str, str]]]:
        """The attributes in a cell, and those that are about consent, each with its field.

        Raises:
            msgspec.DecodeError: the cell is not a JSON object.
        """
        try:
            attributes = _DECODER.decode(cell or "{}")
        except msgspec.DecodeError as error:
            raise msgspec.DecodeError(self._describe_invalid_cell(cell)) from error
        for key in self._ignored:
            attributes.pop(key, None)
        return attributes, list(self._read_choices(attributes))

    def _describe_invalid_cell(self, cell: str) -> str:
        header = self._header
        column = header.cells[header.fields.index(ColumnPart.ATTRIBUTES)]
        return (
            f"{cell[:100]!r} in the column {column!r} is not a JSON object. Write one such as "
            '{"plan": "pro", "trial": false}, or empty the cell'
        )

    def choices_among(self, cells: list[tuple[str, str]]) -> list[tuple[str, str]]:
        """The keys about consent in the cells of a rejected row."""
        with suppress(msgspec.DecodeError, RecursionError):
            return self.read(dict(cells).get(ColumnPart.ATTRIBUTES, ""))[1]
        return []

    def replaced(
        self, line: int, attributes: Mapping[str, object], texts: Mapping[str, str]
    ) -> list[ImportFault]:
        """A warning for each key whose value a column replaces. `texts` has the columns' attributes."""
        return [
            at_line(line, self._describe_loss(key, value), Adjustment.DROPPED_CELLS)
            for key, value in attributes.items()
            if key in texts and value not in (None, "", texts[key])
        ]

    def _describe_loss(self, key: str, value: object) -> FieldFault:
        header = self._header
        column, fields = next(
            (name, fields.splitlines())
            for name, fields in zip(header.cells, header.fields, strict=True)
            if fields and ATTRIBUTE + key in fields.splitlines()
        )
        # Only the column `status` would lose its opt-outs if it were ignored.
        meaning = next(filter(is_consent, fields), None) and ColumnPart.STATUS
        remedy = read_as(column, meaning or AS_NOTHING)
        message = (
            f"The column {column!r} replaces {str(value)[:100]!r} of the key {key!r} in attributes. To keep "
            f"the key's value, {remedy}"
        )
        return advise(message, remedy, field=f"$.{ATTRIBUTE}{key}")

    def _read_choices(self, attributes: Mapping[str, object]) -> Iterator[tuple[str, str]]:
        for key, value in (self._read_when_lacking | dict(attributes)).items():
            if (watch := self._watches.get(key)) and watch.consent:
                cell = watch.translate(cell_of(value))
                is_empty = read_answer(cell) is Answer.EMPTY
                yield watch.consent, self._empty_cells.get(key, "") if is_empty else cell

    def _watch_key(self, key: str) -> Watch:
        meaning = self._corrected.get(key)
        if self._reads_all and not meaning and self._subject.names_category(key):
            meaning = f"{AS_CATEGORY}{self._subject.category}"
        if meaning:
            known = meaning if meaning.startswith(AS_CATEGORY) else field_of(meaning)
        else:
            known = field_of(key) if self._reads_all else None
        consent = known if known and is_consent(known) else None
        is_stated = bool(meaning) and key not in self._unsettled
        if consent and key not in self._unsettled:
            settled = ColumnPart.ACCOUNT_STATUS if meaning else ColumnPart.CUSTOM_STATUS
            consent = consent.replace(ColumnPart.ANY_STATUS, settled)
        values = self._values.select(ATTRIBUTE + key, has_known_words=bool(consent))
        if values.meanings:
            self._read_when_lacking[key] = None
        consent = consent or values.added_field
        knows_empty = key in self._empty_cells
        return Watch(key, consent, self._subject, values, is_stated=is_stated, knows_empty=knows_empty)

"""The rows of an import of users, and the options with which they are read."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from tidings.contracts.readings import DateOrder, DecimalMark, Reading
from tidings.contracts.users import ImportFault, NewUser, SuppressionReason
from tidings.contracts.users.imports import Adjustment
from tidings.kit.errors import FieldFault
from tidings.users.imports.batches import note
from tidings.users.imports.reading.columns import OtherColumns
from tidings.users.imports.reading.consent import Consent
from tidings.users.imports.reading.empty_cells import Clearing
from tidings.users.imports.reading.headers import Corrections
from tidings.users.imports.reading.phones import ImportedPhones
from tidings.users.imports.reading.subjects import Subject


@dataclass(frozen=True, slots=True)
class Row:
    """The user in a line, or the line's errors. With errors, `person` only says whose opt-out it is."""

    line: int
    person: NewUser | None
    faults: Sequence[FieldFault] = ()
    notes: Sequence[ImportFault] = ()
    consent: Consent = Consent()  # noqa: RUF009 - it cannot be changed
    guesses: Sequence[FieldFault] = ()
    readings: Mapping[str, Reading | None] = field(default_factory=dict)
    emptied: frozenset[str] = frozenset()
    clearing: Clearing | None = None
    left_out: Mapping[str, str] = field(default_factory=dict)
    """The line's addresses that the account does not get, because it keeps its own, by field."""
    joins_list: bool = True
    """Whether the line adds its user to the import's audience."""

    @property
    def has_left(self) -> bool:
        """Whether the person has opted out or reported spam."""
        return bool(self.consent.refused) or self.consent.suppressed is SuppressionReason.COMPLAINT

    @property
    def counted(self) -> list[str]:
        """The fields of the summary that count this line."""
        facts = {
            "opted_out": self.consent.refused,
            "suppressed": self.consent.other_suppressed
            or (self.consent.suppressed and self.person and self.person.email),
            "guessed_phones": self.guesses,
        }
        return [name for name, fact in facts.items() if fact]


@dataclass(frozen=True, slots=True)
class Options:
    """How the caller wants a file to be read."""

    phones: ImportedPhones
    others: OtherColumns | None = None
    """None refuses unknown columns, except in a known export."""
    date_order: DateOrder | None = None
    decimal_mark: DecimalMark | None = None
    corrections: Corrections = field(default_factory=Corrections)
    confirmed: bool | None = None
    """Whether addresses are confirmed, for lines that do not say so themselves."""
    subject: Subject = field(default_factory=Subject)
    reviews_columns: bool = False
    """Whether each unknown column that can sort people is a doubt."""


def at_fault(line: int, faults: Sequence[FieldFault]) -> Row:
    """The row of a rejected line."""
    return Row(line, None, faults)


def kept_note(line: int, owner: Mapping[str, str]) -> ImportFault:
    """The warning for a rejected line whose opt-out is stored. `owner` has the id and addresses by field."""
    message = f"The line is rejected, but its opt-out or bounce is stored for {', '.join(owner.values())}"
    return note(Adjustment.KEPT_OPT_OUTS, line, message, f"$.{next(iter(owner))}")

"""A file with the choices in its form. The browser keeps both, and sends them again for each step."""

from dataclasses import dataclass
from functools import cache
from typing import Final, Self
from zlib import crc32

from babel import Locale
from litestar.datastructures import UploadFile
from phonenumbers import SUPPORTED_REGIONS

from tidings.client.imports import TableOptions, doubt_file_name
from tidings.console.imports.meanings import MEANINGS
from tidings.console.imports.values import PREFIX, Meanings
from tidings.console.layout.forms import Form
from tidings.console.layout.request_context import AnyRequest
from tidings.contracts.base import slug_of
from tidings.contracts.readings import DateOrder, DecimalMark, EmptyCells
from tidings.contracts.users import ImportMeaning
from tidings.kit.errors import FieldFault

ENCODINGS: Final = {
    "": "Unicode (UTF-8 or UTF-16)",
    "windows-1252": "Western European (Windows)",
    "mac-roman": "Western European (Mac)",
    "windows-1250": "Central European (Windows)",
    "windows-1251": "Cyrillic (Windows)",
    "windows-1253": "Greek (Windows)",
    "windows-1254": "Turkish (Windows)",
    "cp932": "Japanese (Shift JIS)",
    "gb18030": "Chinese (GB 18030)",
}


@cache
def phone_countries() -> dict[str, str]:
    """The choices for numbers without a country code."""
    names = {code: str(Locale("en").territories.get(code, code)) for code in SUPPORTED_REGIONS}
    return {"": "Default", **dict(sorted(names.items(), key=lambda one: slug_of(one[1]) or ""))}


@dataclass(frozen=True, slots=True)
class Upload:
    """`form` only contains choices that were made for this file. `mark` identifies the file in the form."""

    name: str
    content: bytes
    mark: str
    form: Form

    @classmethod
    async def of(cls, request: AnyRequest) -> Self | None:
        """The upload in a request; None if no file was chosen."""
        sent = await request.form()
        try:
            file = sent.get("file")
            if not isinstance(file, UploadFile) or not file.filename:
                return None
            content = await file.read()
        finally:
            await sent.close()
        fields = {name: [one for one in sent.getall(name) if isinstance(one, str)] for name in sent}
        mark = f"{len(content)}-{crc32(content)}"
        return cls(file.filename, content, mark, _current_choices(Form(fields), mark))

    @property
    def means(self) -> ImportMeaning:
        return next(
            (one for one in ImportMeaning if one == self.form.text("means")), ImportMeaning.SUBSCRIBERS
        )

    @property
    def adds_users(self) -> bool:
        return self.means is ImportMeaning.SUBSCRIBERS

    @property
    def doubt(self) -> FieldFault | None:
        """The doubt that the file's name raises, until the person has said who is in the file."""
        return doubt_file_name(self.name) if self.adds_users and not self.form.text("stated") else None

    @property
    def keys(self) -> dict[str, str]:
        """The keys in a column of JSON that the page has shown. Their corrections may be empty."""
        return dict(zip(self.form.texts("key"), self.form.texts("key_correction"), strict=False))

    @property
    def answers(self) -> dict[str, str]:
        """The corrections with which the person has answered questions, by their column or key."""
        written = [one.rpartition("=") for one in _list_answers(self.form, "column")]
        return {column: meaning for column, _, meaning in written}

    @property
    def sheet(self) -> str | None:
        return self.form.text("sheet") or None

    @property
    def encoding(self) -> str | None:
        chosen = self.form.text("encoding")
        return chosen if chosen and chosen in ENCODINGS else None

    def options(self, corrections: list[str], keys: dict[str, str], meanings: Meanings) -> TableOptions:
        """The options of the import. `corrections` has an entry for each column, which may be empty."""
        clears = self.adds_users and self.form.text("empty_cells") == EmptyCells.CLEAR
        keeps_others = self.adds_users and self.form.text("other_columns") == "attributes"
        category = self.form.text("category") if MEANINGS[self.means].category_hint else ""
        columns = {f"#{number}": one for number, one in enumerate(corrections, 1)} | keys
        return TableOptions(
            means=self.means,
            category=category or None,
            empty_cells=EmptyCells.CLEAR if clears else None,
            other_columns="attributes" if keeps_others else "ignore",
            columns={name: one for name, one in columns.items() if one},
            values={f"{name}:{value}": one for name, own in meanings.items() for value, one in own.items()},
            sheet=self.sheet,
            encoding=self.encoding,
            date_order=next((one for one in DateOrder if one == self.form.text("date_order")), None),
            decimal_mark=next((one for one in DecimalMark if one == self.form.text("decimal_mark")), None),
            phone_country=self.form.text("phone_country") or None,
            with_rejected=True,
        )


def _is_answer(field: str) -> bool:
    return field.startswith("answer-")


def _list_answers(form: Form, parameter: str) -> list[str]:
    """The values that the answers to questions give a parameter."""
    written = [form.text(field).partition("=") for field in filter(_is_answer, form.fields)]
    return [value for name, _, value in written if name == parameter]


def _current_choices(form: Form, mark: str) -> Form:
    """The form without outdated choices. Without `do`, the person gets a new preview instead of an import."""

    def has_changed(*names: str) -> bool:
        return any(form.text(name) != form.text(f"shown_{name}") for name in names)

    if form.text("mark") != mark:
        outdated = set(form.fields) - {"list", "means"}
    elif has_changed("sheet", "means"):
        outdated = {"column", "key", "do", *filter(_is_answer, form.fields)}
        outdated |= {name for name in form.fields if name.startswith(PREFIX)}
    elif means := _list_answers(form, "means"):
        return _current_choices(
            Form({**form.fields, "means": means, "shown_means": [], "stated": means}), mark
        )
    elif has_changed("category", "empty_cells", "other_columns"):
        outdated = {"do"}
    else:
        return form
    return Form({name: one for name, one in form.fields.items() if name not in outdated})

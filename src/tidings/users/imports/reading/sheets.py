"""Reads the facts in the XML of a sheet that calamine leaves out: formulas, hidden rows, styles, notes."""

import posixpath
import re
from io import BytesIO
from shutil import copyfileobj
from string import ascii_uppercase
from xml.etree.ElementTree import Element, fromstring
from zipfile import ZipFile

_FORMULA_CELL = re.compile(
    rb'<c (?=[^<>]*\br="([A-Z]+)(\d+)")([^<>]*)(?<!/)>\s*<f\b[^<]*(?:</f>)?\s*(<v ?/>|<v>0?</v>)?\s*</c>'
)
"""A formula whose result is missing, empty or zero."""
_NEVER_CALCULATED = re.compile(rb'fullCalcOnLoad="(?:1|true)"')
"""Libraries mark their workbooks like this. Some write zero as the result of every formula."""
_HIDDEN_ROW = re.compile(rb'<row (?=[^<>]*\bhidden="(?:1|true)")(?=[^<>]*\br="(\d{1,9})")')
_VALUE = re.compile(rb"<(?:\w+:)?(?:v|t)(?: [^<>/]*)?>[^<]")
_STYLED_NUMBER = re.compile(
    rb'<c (?![^<>]*\bt="[^n])(?=[^<>]*\br="([A-Z]{1,3})(\d{1,9})")'
    rb'(?=[^<>]*\bs="(\d{1,9})")[^<>]*><v>(\d+)</v>'
)
_STYLED_CELL = re.compile(rb'<c (?=[^<>]*\br="([A-Z]{1,3})(\d{1,9})")(?=[^<>]*\bs="(\d{1,9})")')
_BLACK = ({"theme": "1"}, {"rgb": "FF000000"}, {"indexed": "8"}, {"auto": "1"})
_OF_LINKS = ({"theme": "10"}, {"rgb": "FF0000FF"}, {"rgb": "FF0563C1"}, {"rgb": "FF1155CC"})
_NOT_DIGITS = re.compile(r'"[^"]*"|\[[^\[\]]*\]|\\.|[.;].*')
"""The parts of a number format that are not the digits before the decimal mark: texts, colours, decimals."""


class Sheet:
    """One sheet of a workbook.

    Raises:
        KeyError: a part of the workbook is missing.
    """

    def __init__(self, archive: ZipFile, name: str) -> None:
        self._archive = archive
        self._parts = {_normalize_path(one): one for one in archive.namelist()}
        book = "xl/workbook.xml"
        if book not in self._parts:
            links = self._parse_part("_rels/.rels")
            book = {one.get("Type", "").rpartition("/")[2]: one.get("Target", "") for one in links}[
                "officeDocument"
            ]
        self._folder, file = posixpath.split(_normalize_path(book))
        self._is_calculated = not _NEVER_CALCULATED.search(self._read_part(book))
        links = self._parse_part(f"{self._folder}/_rels/{file}.rels")
        targets = {link.get("Id"): link.get("Target", "") for link in links}
        self._others = {
            one.get("name", ""): self._resolve_path(targets.get(value, ""))
            for one in self._parse_part(book).iterfind("{*}sheets/{*}sheet")
            for key, value in one.items()
            if key.endswith("}id")
        }
        self._path = self._others.pop(name)
        self._xml = self._read_part(self._path)
        if prefix := re.search(rb"<(\w+:)worksheet\b", self._xml[:1000]):
            self._xml = self._xml.replace(b"<" + prefix[1], b"<").replace(b"</" + prefix[1], b"</")

    def uncalculated(self) -> list[tuple[int, int]]:
        """The row and column of each formula without a result, from 0. Calamine returns no error for them."""
        found = []
        for letters, row, marks, result in _FORMULA_CELL.findall(self._xml) if b"<f" in self._xml else []:
            if result == b"<v>0</v>":
                has_result = self._is_calculated or b't="b"' in marks
            else:
                has_result = bool(result) and b't="str"' in marks  # an empty text
            if not has_result:
                found.append((int(row) - 1, _parse_column_letters(letters)))
        return found

    def hidden_rows(self) -> set[int]:
        """The numbers of the rows that a person or a filter has hidden, from 1."""
        return set(map(int, _HIDDEN_ROW.findall(self._xml))) if b"hidden=" in self._xml else set()

    def struck_cells(self) -> list[tuple[int, int]]:
        """The row and column of each cell that is struck through, from 0."""
        styles = self._parse_styles()
        fonts = {
            str(number) for number, font in enumerate(styles.iterfind("{*}fonts/{*}font")) if _is_struck(font)
        }
        formats = enumerate(styles.iterfind("{*}cellXfs/{*}xf"))
        struck = {number for number, one in formats if one.get("fontId") in fonts}
        return [
            (int(row) - 1, _parse_column_letters(letters))
            for letters, row, style in (_STYLED_CELL.findall(self._xml) if struck else ())
            if int(style) in struck
        ]

    def formatted_rows(self) -> dict[int, frozenset[str]]:
        """The backgrounds, the colours of text and the strokes through it, by the row's number from 1."""
        styles = self._parse_styles()
        fonts = [
            _name_colour(font) + "struck" * _is_struck(font) for font in styles.iterfind("{*}fonts/{*}font")
        ]
        # The first font is the sheet's usual one, and the first two fills are reserved.
        inks = {str(number): colour for number, colour in enumerate(fonts) if colour and colour != fonts[0]}
        colours = {
            number: own
            for number, one in enumerate(styles.iterfind("{*}cellXfs/{*}xf"))
            if (own := frozenset([one.get("fillId", "0"), inks.get(one.get("fontId", ""), "0")]) - {"0", "1"})
        }
        rows: dict[int, frozenset[str]] = {}
        for cell in _STYLED_CELL.finditer(self._xml) if colours else ():
            if added := colours.get(int(cell[3])):
                earlier = rows.setdefault(int(cell[2]), added)
                if not added <= earlier:
                    rows[int(cell[2])] = earlier | added
        return rows

    def notes(self) -> dict[int, str]:
        """The notes and comments on the cells of each row that has some, by its number from 1."""
        folder, file = posixpath.split(self._path)
        links = f"{folder}/_rels/{file}.rels"
        targets = {
            link.get("Type", "").rpartition("/")[2]: link.get("Target", "")
            for link in (self._parse_part(links) if links in self._parts else ())
        }
        by_cell: dict[str, str] = {}
        # Excel repeats each threaded comment as a note, behind a long explanation.
        for target in filter(None, map(targets.get, ("comments", "threadedComment"))):
            texts: dict[str, str] = {}
            for note in self._parse_part(posixpath.join(folder, target)).iterfind(".//*[@ref]"):
                cell = note.attrib["ref"]
                texts[cell] = f"{texts.get(cell, '')} {''.join(note.itertext())}"
            by_cell |= texts
        rows: dict[int, str] = {}
        for cell, text in by_cell.items():
            number = int(cell.partition(":")[0].lstrip(ascii_uppercase))
            rows[number] = " ".join(f"{rows.get(number, '')} {text}".split())
        return rows

    def others_with_data(self) -> list[str]:
        """The names of the workbook's other sheets that have a value, even hidden ones."""
        paths = self._parts.keys() & self._others.values()
        filled = {path for path in paths if _VALUE.search(self._read_part(path))}
        return [name for name, path in self._others.items() if path in filled]

    def padded(self) -> dict[str, tuple[int, int]]:
        """The first row and the count of the numbers that are shown with zeros in front, by column."""
        styles = self._parse_styles()
        zeros = {
            one.get("numFmtId"): _NOT_DIGITS.sub("", one.get("formatCode", "")).count("0")
            for one in styles.iterfind("{*}numFmts/{*}numFmt")
        }
        widths = dict(
            enumerate(zeros.get(one.get("numFmtId"), 0) for one in styles.iterfind("{*}cellXfs/{*}xf"))
        )
        columns: dict[str, tuple[int, int]] = {}
        for cell in _STYLED_NUMBER.finditer(self._xml) if max(widths.values(), default=0) > 1 else ():
            if len(cell[4]) < widths.get(int(cell[3]), 0):
                first, count = columns.get(cell[1].decode(), (int(cell[2]), 0))
                columns[cell[1].decode()] = first, count + 1
        return columns

    def _parse_styles(self) -> Element:
        path = f"{self._folder}/styles.xml"
        return self._parse_part(path) if _normalize_path(path) in self._parts else Element("styleSheet")

    def _resolve_path(self, target: str) -> str:
        beside = _normalize_path(f"{self._folder}/{target}")
        return beside if beside in self._parts else _normalize_path(target)

    def _read_part(self, path: str) -> bytes:
        content = BytesIO()
        with self._archive.open(self._parts[_normalize_path(path)]) as part:
            copyfileobj(part, content)  # reading it in one piece would need twice its size
        return content.getvalue()

    def _parse_part(self, path: str) -> Element:
        return fromstring(self._read_part(path))  # noqa: S314 - in a process with limits


def _is_struck(font: Element) -> bool:
    return any(one.get("val") not in {"0", "false"} for one in font.iterfind("{*}strike"))


def _name_colour(font: Element) -> str:
    """A name for the colour of a font; empty for black, and for the blue of a link."""
    colour = font.find("{*}color")
    if colour is None or colour.attrib in _BLACK:
        return ""
    is_link = colour.attrib in _OF_LINKS and font.find("{*}u") is not None
    return "" if is_link else str(sorted(colour.items()))


def _normalize_path(path: str) -> str:
    """Some programs write the paths in a workbook with backslashes, or in another case."""
    return posixpath.normpath(path.replace("\\", "/").lower()).lstrip("/")


def _parse_column_letters(letters: bytes) -> int:
    return sum((letter - ord("A") + 1) * int(26**place) for place, letter in enumerate(letters[::-1])) - 1

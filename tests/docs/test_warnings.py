"""The table of warnings is complete, and its page is current."""

import msgspec

from docs.warning_codes import warning_codes
from docs.warnings_page import PAGE, SECTIONS, warnings_page
from tidings.contracts.contents import RenderWarning
from tidings.contracts.users import ImportFault
from tidings.contracts.users.imports import Adjustment, ImportProblem
from tidings.contracts.warnings import RequestWarning


def listed(name: str) -> set[str]:
    """The codes in the table's sections for a struct or an enum."""
    return {code for section in SECTIONS.values() if section["type"] == name for code in section["codes"]}


def test_table_has_the_codes_of_the_source():
    """warnings.toml lists every code that the source emits, and no others."""
    assert {section["type"]: listed(section["type"]) for section in SECTIONS.values()} == warning_codes()


def test_types_agree_with_the_table():
    """The enums have no unused members."""
    assert (set(Adjustment), set(ImportProblem)) == (listed("Adjustment"), listed("ImportProblem"))


def test_newer_codes_can_be_read():
    """A code of a later release is read like any other."""
    newer = {"code": "newer", "kind": "newer", "line": 1, "field": "$", "message": "Something new"}
    assert msgspec.convert(newer, RequestWarning).code == "newer"
    assert msgspec.convert(newer, RenderWarning).code == "newer"
    assert msgspec.convert(newer, ImportFault).kind == "newer"


def test_page_is_current():
    """docs/reference/warnings.md is the same as the page that the table generates."""
    assert PAGE.read_text("utf-8") == warnings_page(), "make reference"

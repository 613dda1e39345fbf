"""Other spellings of a value are accepted if they are unambiguous."""

from datetime import datetime
from typing import Annotated, Any

import msgspec
import pytest

from tidings.kit.http.spellings import normalize_input

Tag = Annotated[str, msgspec.Meta(pattern="^[a-zA-Z-]+$", extra={"spelling": "language tag"})]


class Sheet(msgspec.Struct):
    at: datetime | None = None
    scan: bytes | None = None
    tag: Tag | None = None
    words: Annotated[str, msgspec.Meta(extra={"spelling": "source"})] = ""
    title: str = ""


class Binder(msgspec.Struct):
    sheets: list[Sheet] = []
    by_language: dict[Tag, Sheet] = {}


@pytest.mark.parametrize(
    ("written", "moment"),
    [
        ("2027-01-31T09:00", "2027-01-31T09:00:00"),
        ("2027-01-31 09:00", "2027-01-31T09:00:00"),
        ("2027-01-31T09:00Z", "2027-01-31T09:00:00+00:00"),
        ("2027-01-31T09:00:00+0130", "2027-01-31T09:00:00+01:30"),
        ("2027-01-31T09:00:00-03", "2027-01-31T09:00:00-03:00"),
        ("2027-01-31 09:00:00 UTC", "2027-01-31T09:00:00+00:00"),
        ("2027-01-31T09:00:00,25Z", "2027-01-31T09:00:00.250000+00:00"),
        ("2027-01-31T09:00:00+01:00", "2027-01-31T09:00:00+01:00"),
        ("2027-01-31T09:00:00+01:00[Europe/Paris]", "2027-01-31T09:00:00+01:00"),
        ("2027-01-31T09:00+01:00[+01:00]", "2027-01-31T09:00:00+01:00"),
        ("2027-01-31T09:00:00.5Z[Etc/GMT-1][u-ca=hebrew]", "2027-01-31T09:00:00.5+00:00"),
    ],
)
def test_spellings_of_times(written: str, moment: str) -> None:
    """ISO 8601 needs neither seconds nor a colon in the offset."""
    assert msgspec.convert(normalize_input({"at": written}, Sheet), Sheet).at == datetime.fromisoformat(
        moment
    )


@pytest.mark.parametrize("written", ["2027-01-31", "31.01.2027 09:00", "09:00", "2027-01-31T09:00:00+1", ""])
def test_ambiguous_times_stay_unchanged(written: str) -> None:
    """A date alone, or in an unusual order, is not converted."""
    assert normalize_input({"at": written}, Sheet) == {"at": written}


@pytest.mark.parametrize("written", ["2027-01-31T09:00[Europe/Paris]", "2027-01-31T09:00Z[!Europe/Paris]"])
def test_zone_suffix_that_matters_stays(written: str) -> None:
    """A zone is not dropped if the time has no offset, or if the zone is marked as critical."""
    assert normalize_input({"at": written}, Sheet) == {"at": written}


@pytest.mark.parametrize(
    "written", ["+/+/YQ==", "+/+/\r\nYQ==\r\n", "-_-_YQ", "data:application/pdf;base64,+/+/YQ=="]
)
def test_spellings_of_base64(written: str) -> None:
    """Line breaks, the alphabet of URLs, missing padding and the prefix of browsers are accepted."""
    assert msgspec.convert(normalize_input({"scan": written}, Sheet), Sheet).scan == b"\xfb\xff\xbfa"


@pytest.mark.parametrize(
    ("written", "tag"),
    [
        ("pt_BR", "pt-BR"),
        (" pt-BR ", "pt-BR"),
        ("pt_BR.UTF-8", "pt-BR"),
        ("en", "en"),
        ("en-US-u-fw-mon-mu-celsius", "en-US"),
        ("zh_TW_#Hant", "zh-Hant-TW"),
        ("th_TH_TH_#u-nu-thai", "th-TH"),
        ("sr_RS@latin", "sr-Latn-RS"),
        ("en_US@calendar=buddhist", "en-US"),
        ("i-klingon", "tlh"),
        ("x-private", "und"),
        ("C.UTF-8", "und"),
        ("en-u", "en-u"),
        ("english please", "english please"),
    ],
)
def test_spellings_of_language_tags(written: str, tag: str) -> None:
    """The formats of Java, POSIX and iOS are accepted, and extensions are left out."""
    assert normalize_input({"tag": written}, Sheet) == {"tag": tag}


def test_spellings_in_nested_values() -> None:
    """Lists, and mappings with their keys, are searched. Other texts and types stay unchanged."""
    body: dict[str, Any] = {
        "sheets": [{"at": "2027-01-31T09:00", "title": "pt_BR"}, 7],
        "by_language": {"pt_BR": {"words": "\ufeffOlá"}, "en": None},
    }
    assert normalize_input(body, Binder | None) == {
        "sheets": [{"at": "2027-01-31T09:00:00", "title": "pt_BR"}, 7],
        "by_language": {"pt-BR": {"words": "Olá"}, "en": None},
    }
    assert normalize_input("2027-01-31T09:00", Binder) == "2027-01-31T09:00"


def test_two_spellings_of_one_key_stay() -> None:
    """It is unclear which of the two counts, so both stay."""
    body = {"by_language": {"pt_BR": {}, "pt-BR": {}}}
    assert normalize_input(body, Binder) == {"by_language": {"pt_BR": {}, "pt-BR": {}}}

"""Reads languages that an export writes as names, such as `Deutsch` or `Chinese (Traditional)`."""

import re
from collections.abc import Mapping
from functools import lru_cache

from babel import Locale

from tidings.users.imports.reading.names import plain

_HEADERS_IN = ("en", "de", "fr", "es")
"""The names of all languages, scripts and countries are recognised in these languages."""
_BY_THEMSELVES = "ar cs da el fi he hi hu id it ja ko nb nl pl pt ro ru sk sv th tr uk vi zh"
_SHORT_NAMES = {
    "uk": "GB",
    "usa": "US",
    "hongkong": "HK",
    "hongkongsar": "HK",
    "macau": "MO",
    "macausar": "MO",
}
_BETWEEN = re.compile(r"[(),]| - ")
_SCRIPT_LENGTH = 4


def language_tag(cell: str) -> tuple[str, bool]:
    """The tag for a name, and whether it leaves out a part of the name. Any other text is unchanged."""
    name, *details = map(plain, _BETWEEN.split(cell))
    if name not in _load_language_tags():
        return cell, False
    language, *subtags = _load_language_tags()[name].split("-")
    found = [_load_subtags().get(one) for one in details if one]
    subtags += filter(None, found)
    scripts = list(dict.fromkeys(one for one in subtags if len(one) == _SCRIPT_LENGTH))
    regions = list(dict.fromkeys(one for one in subtags if len(one) != _SCRIPT_LENGTH))
    is_shortened = None in found or bool(scripts[1:] or regions[1:])
    return "-".join([language, *scripts[:1], *regions[:1]]), is_shortened


@lru_cache(maxsize=1)
def _load_language_tags() -> Mapping[str, str]:
    own = {plain(str(Locale(tag).languages[tag])): tag for tag in _BY_THEMSELVES.split()}
    named = {
        plain(str(name)): tag.replace("_", "-")
        for tongue in reversed(_HEADERS_IN)
        for tag, name in Locale(tongue).languages.items()
    }
    # A short text can be both a name and a tag. It is then meant as a tag.
    return {name: tag for name, tag in (own | named).items() if len(name) > len("eng") or not name.isascii()}


@lru_cache(maxsize=1)
def _load_subtags() -> Mapping[str, str]:
    """The code of each script and country, by its name or its code."""
    return _SHORT_NAMES | {
        plain(str(written)): code
        for locale in map(Locale, reversed(_HEADERS_IN))
        for code, name in (*locale.scripts.items(), *locale.territories.items())
        for written in (name, code)
    }

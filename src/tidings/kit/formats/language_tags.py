"""Language tags (BCP 47, RFC 5646), including the formats of phones, Java and POSIX."""

import re
from collections.abc import Iterator
from functools import lru_cache

from babel.core import get_global
from langcodes import Language, standardize_tag
from langcodes.data_dicts import LANGUAGE_REPLACEMENTS
from langcodes.tag_parser import parse_tag

UNDETERMINED = "und"
"""The language of a user without one: a private tag, or the locale `C`."""
SAME_LANGUAGE = {"nb": "no"}
"""Pairs of codes for the same language that CLDR lists as separate languages, not as aliases."""

_MAX_SUBTAGS = 10
_PLAIN = re.compile(r"[A-Za-z]{2,3}(?:-[A-Za-z0-9]{2,8})*")
_JAVA = re.compile(r"([A-Za-z]{2,3})_([A-Za-z0-9]*)_(?:\w*_)?#([A-Za-z]{4}(?![A-Za-z0-9]))?.*")
"""`Locale.toString()`: `zh_TW_#Hant`, `th_TH_TH_#u-nu-thai`."""
_POSIX = re.compile(r"([A-Za-z]+)([_-][\w-]*)?(?:\.[\w-]+)?(?:@(.*))?", re.ASCII)
"""`sr_RS.UTF-8@latin`, and on iOS `en_US@calendar=buddhist`."""
_SCRIPTS = {"latin": "-Latn", "cyrillic": "-Cyrl", "devanagari": "-Deva"}
_NO_LANGUAGE = frozenset({"c", "posix"})
_KEPT = frozenset({"language", "script", "territory", "variant"})
_REPLACED = frozenset({"grandfathered", "extlang"})


def with_parents(tag: str) -> Iterator[str]:
    """Yield a language tag and its ever shorter prefixes: `zh-Hant-TW`, `zh-Hant` and `zh`.

    Prefixes have at most ten subtags, so that a very long tag cannot cause quadratic work.
    """
    if tag:
        yield tag
    subtags = tag.split("-", _MAX_SUBTAGS)[:-1]
    while parent := "-".join(subtags):
        yield parent
        subtags.pop()


def normalize_tag(text: str) -> str:
    """The text as a tag without extensions and private use; unchanged if it is not a language tag."""
    tag = _locale_to_tag(text.strip())
    if _PLAIN.fullmatch(tag):
        return tag
    try:
        return known_tag(tag)
    except ValueError:
        return text


@lru_cache(1_024)
def known_tag(text: str) -> str:
    """Language, script, region and variants in their usual case (RFC 5646, section 2.1.1).

    Extensions, such as the first day of the week on Android, are left out. Grandfathered tags are replaced by
    the current ones.

    Raises:
        ValueError: the text is not a language tag, or its language is not registered.
    """
    tag = _locale_to_tag(text.strip())
    try:
        parts = _parse_subtags(tag)
        if any(kind in _REPLACED for kind, _ in parts):
            parts = _parse_subtags(standardize_tag(tag))
    except RecursionError as error:  # the library calls itself for each subtag
        raise ValueError("A language tag cannot have hundreds of extensions") from error
    language = parts[0][1]
    if language.startswith("x-"):
        return UNDETERMINED
    if not _is_registered(language) or any(kind in _REPLACED for kind, _ in parts):
        raise ValueError(f"{text!r} is not a registered language")
    return "-".join(value for kind, value in parts if kind in _KEPT)


@lru_cache(1_024)
def equivalent_tags(tag: str) -> set[str]:
    """A known tag with each code of its language: `he-IL` and `iw-IL`, `nb` and `no`."""
    language, hyphen, rest = tag.partition("-")
    usual = _canonical_language_code(language)
    aliases = (
        code for code in (*LANGUAGE_REPLACEMENTS, *SAME_LANGUAGE) if _canonical_language_code(code) == usual
    )
    codes = {language, usual, *aliases}
    return {f"{code}{hyphen}{rest}" for code in codes if _PLAIN.fullmatch(code)}


def _canonical_language_code(language: str) -> str:
    current: str = LANGUAGE_REPLACEMENTS.get(language, language)
    return SAME_LANGUAGE.get(current, current)


def _parse_subtags(tag: str) -> list[tuple[str, str]]:
    return parse_tag(tag)  # type: ignore[no-untyped-call, no-any-return] # it has no annotations


def _is_registered(language: str) -> bool:
    # `eng` is a code of ISO 639 for which BCP 47 has the shorter `en`. Babel knows a few languages that
    # langcodes does not know.
    return Language.get(standardize_tag(language)).is_valid() or language in get_global("likely_subtags")


def _locale_to_tag(text: str) -> str:
    if java := _JAVA.fullmatch(text):
        language, region, script = java.groups()
        return "-".join(filter(None, (language, script, region)))
    posix = _POSIX.fullmatch(text)
    if posix is None:
        return text
    language, rest, modifier = posix.groups(default="")
    if language.lower() in _NO_LANGUAGE and not rest:
        return UNDETERMINED
    return f"{language}{_SCRIPTS.get(modifier, '')}{rest}".replace("_", "-")

"""Selects the locale of a template for a reader, and the locale for dates and money in the text."""

from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from babel.core import get_global
from langcodes import standardize_tag
from langcodes.data_dicts import MACROLANGUAGES
from langcodes.language_distance import tuple_distance_cached
from langcodes.tag_parser import LanguageTagError

from tidings.contracts.codes import Channel
from tidings.contracts.templates import CompiledTemplate
from tidings.kit.formats.language_tags import SAME_LANGUAGE, with_parents

UNSUBSCRIBE_WORDS = {
    "ar": "إلغاء الاشتراك",
    "de": "Abbestellen",
    "en": "Unsubscribe",
    "es": "Darse de baja",
    "fr": "Se désabonner",
    "it": "Annulla l’iscrizione",  # noqa: RUF001 - as the language writes it
    "ja": "配信を停止する",
    "ko": "수신 거부",
    "nl": "Uitschrijven",
    "pl": "Anuluj subskrypcję",
    "pt": "Cancelar inscrição",
    "ru": "Отписаться",
    "tr": "Abonelikten çık",  # noqa: RUF001 - as the language writes it
    "uk": "Відписатися",
    "zh": "退订",
    "zh-Hant": "取消訂閱",
}
"""The link in the footer of a Markdown email, and the button on the page behind it, by language."""

_NO_LANGUAGE = frozenset({"", "und", "mul", "mis", "zxx"})

_SCRIPT_LENGTH = 4


class _Subtags(NamedTuple):
    language: str
    script: str
    region: str


def pick_locale(
    template: CompiledTemplate, channel: Channel, wanted: Sequence[str | None] = ()
) -> str | None:
    """The first of the `wanted` locales in which `channel` has content, otherwise the default.

    If a locale is missing, `nearest_locale` looks for a similar one before the next locale is tried. None if
    even the default has no content.
    """
    available = template.locales[channel]
    for tag in (*wanted, template.default_locale):
        found = nearest_locale(tag, available) if tag else None
        if found is not None:
            return found
    return None


@lru_cache(maxsize=10_000)
def nearest_locale(wanted: str, available: Sequence[str]) -> str | None:
    """The nearest of the `available` locales for a reader of another one; None if none is similar.

    First its parents (the lookup of RFC 4647, section 3.4, which ignores case), and those that CLDR names:
    pt-BR, pt; es-MX, es-419, es; zh-TW, zh-Hant, zh. Then the nearest form of the language: en-GB, en-US;
    zh-TW, zh-CN. Codes for the same language are equal: no and nb, iw and he.
    """
    available = tuple(available)
    known = _index_by_alias(available)
    for candidate in _fallback_tags(wanted.lower()):
        found = known.get(candidate) or known.get(_standardize_language(candidate))
        if found is not None:
            return found
    language = _find_macrolanguage(wanted)
    related = [locale for locale in available if _find_macrolanguage(locale) == language]
    if language in _NO_LANGUAGE or not related:
        return None
    reader = _canonical_subtags(wanted)
    return min(related, key=lambda locale: tuple_distance_cached(reader, _canonical_subtags(locale)))


def unsubscribe_word(locale: str) -> str:
    """The word for unsubscribing in the nearest language that has one, otherwise in English."""
    return UNSUBSCRIBE_WORDS[nearest_locale(locale, tuple(UNSUBSCRIBE_WORDS)) or "en"]


def format_locale(locale: str, wanted: Sequence[str | None]) -> str:
    """The locale for dates, numbers and money in a text that is written in `locale`.

    It is the first of the `wanted` locales that names a region and has the language and script of the text.
    For example, readers of `en` in London expect 03/04 to be in April.
    """
    return _cached_format_locale(locale, tuple(wanted))


@lru_cache(maxsize=10_000)
def _cached_format_locale(locale: str, wanted: tuple[str | None, ...]) -> str:
    text = _add_likely_subtags(_standardize_language(locale.lower()))
    for tag in wanted:
        if tag and _parse_subtags(tag.lower()).region:
            reader = _add_likely_subtags(_standardize_language(tag.lower()))
            if (reader.language, reader.script) == (text.language, text.script):
                return tag
    return locale


@lru_cache(maxsize=1_000)
def _index_by_alias(available: tuple[str, ...]) -> Mapping[str, str]:
    """Map every alias of the available locales to its locale. A locale's own name wins over an alias."""
    known = {locale.lower(): locale for locale in available}
    for locale in available:
        name = _standardize_language(locale.lower())
        known.setdefault(name, locale)
        known.setdefault(_join_subtags(_add_likely_subtags(name)), locale)
    return known


def _fallback_tags(tag: str) -> Iterator[str]:
    """The language tags to try for a reader's tag, from the most specific to the language alone."""
    reader = _add_likely_subtags(_standardize_language(tag))
    usual = _add_likely_subtags(reader.language)
    yield tag
    if not reader.language:
        return
    yield _join_subtags(reader)
    yield from _cldr_parents(tag)
    *parents, language = with_parents(tag)
    yield from parents
    if reader.script != usual.script:
        yield _join_subtags(_add_likely_subtags(f"{reader.language}-{reader.script}"))
    yield language


def _cldr_parents(tag: str) -> Iterator[str]:
    """A tag's parents, such as es-419 for es-MX (https://unicode.org/reports/tr35/#Parent_Locales)."""
    language, script, region = _parse_subtags(tag)
    name = f"{language}_{region.upper()}"
    while not script and (name := get_global("parent_exceptions").get(name, "")):
        yield name.lower().replace("_", "-")


def _standardize_language(tag: str) -> str:
    """The tag with the current code of its language: `he` for `iw`, `sr-latn` for `sh`."""
    try:
        name = standardize_tag(tag).lower()
    except LanguageTagError:
        name = tag
    language, hyphen, rest = name.partition("-")
    return f"{SAME_LANGUAGE.get(language, language)}{hyphen}{rest}"


def _find_macrolanguage(tag: str) -> str:
    """The language, or the one that it is a form of: `no` for `nn`, `zh` for `yue`, `ar` for `arz`."""
    language = _standardize_language(tag.lower()).partition("-")[0]
    return MACROLANGUAGES.get(language, language)


def _add_likely_subtags(tag: str) -> _Subtags:
    """The tag with its likely script and region (https://unicode.org/reports/tr35/#Likely_Subtags)."""
    given = language, script, region = _parse_subtags(tag)
    names = (f"{language}_{region.upper()}", f"{language}_{script.title()}", language)
    likely = next((found for name in names if (found := get_global("likely_subtags").get(name))), "")
    _, likely_script, likely_region = _parse_subtags(likely.lower().replace("_", "-")) if likely else given
    return _Subtags(language, script or likely_script, region or likely_region)


def _canonical_subtags(tag: str) -> tuple[str, str, str]:
    """A tag's language, likely script and likely region in their standard case: `zh`, `Hant`, `TW`."""
    language, script, region = _add_likely_subtags(_standardize_language(tag.lower()))
    return language, script.title(), region.upper()


def _parse_subtags(tag: str) -> _Subtags:
    language, *rest = tag.split("-")
    script = rest.pop(0) if rest and len(rest[0]) == _SCRIPT_LENGTH and rest[0].isalpha() else ""
    is_region = bool(rest) and (
        (len(rest[0]) == len("BR") and rest[0].isalpha())
        or (len(rest[0]) == len("419") and rest[0].isdigit())
    )
    return _Subtags(language, script, rest[0] if is_region else "")


def _join_subtags(subtags: _Subtags) -> str:
    return "-".join(filter(None, subtags))

"""Finds the data with which Babel formats values for a language."""

from functools import lru_cache

from babel import Locale, UnknownLocaleError


@lru_cache(maxsize=512)
def babel_locale(tag: str) -> Locale:
    """The locale, or its nearest parent that Babel knows, otherwise English."""
    while tag:
        try:
            return _with_typographic_apostrophe(Locale.parse(tag, sep="-"))
        except UnknownLocaleError, ValueError:
            tag = tag.rpartition("-")[0]
    return Locale("en")


def _with_typographic_apostrophe(locale: Locale) -> Locale:
    """Correct Babel's data for Swiss numbers. It takes two plain apostrophes for quotes, and removes them."""
    symbols = locale.number_symbols["latn"]
    if symbols["group"] == "'":
        symbols["group"] = "\N{RIGHT SINGLE QUOTATION MARK}"
    return locale

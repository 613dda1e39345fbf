"""Names of languages, and what a template lacks in each of them."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

from babel import Locale, UnknownLocaleError, localedata

from tidings.console.layout.words import OTHERS
from tidings.console.templates.fields import Fields, is_of_language, locales_in


@dataclass(frozen=True, slots=True)
class TemplateLanguage:
    """A language of a template. `lacks` names fields that other languages have."""

    code: str
    name: str
    lacks: str


_COMMON: Final = (
    "ar bg bn cs da de el en es et fa fi fr he hi hr hu id it ja ko lt lv ms nb nl pl pt pt-BR ro ru sk sl sr"
    " sv th tr uk ur vi zh-Hans zh-Hant"
)
KNOWN: Final = _COMMON.split()
"""Languages to choose from. Any other can be typed."""
_DECLARED_LANGUAGE: Final = re.compile(
    r"""(\{%-?\s*block lang\s*-?%\}|<(?:html|mjml)\b[^<>]*?\slang=["']?)[\w-]+"""
)


@lru_cache(maxsize=1_000)
def language_name(code: str) -> str:
    """The English name of a language tag; the tag itself if it has no name."""
    try:
        found = Locale.parse(code, sep="-").get_display_name("en")
    except UnknownLocaleError, ValueError:
        return code
    return found or code


def language_code(text: str) -> str | None:
    """The tag of a typed language: a tag, an English name, or the language's own name."""
    name = text.strip().casefold()
    code = text.strip().replace("_", "-")
    if name in _index_english_names():
        return _index_english_names()[name]
    language = code.partition("-")[0]
    if language.isascii() and language.isalpha() and len(language) in {2, 3}:
        return code
    return _index_native_names().get(name)


@lru_cache(maxsize=1)
def _index_english_names() -> dict[str, str]:
    languages = Locale("en").languages
    written = {name.casefold(): code for code, name in languages.items() if localedata.exists(code)}
    return written | {language_name(code).casefold(): code for code in KNOWN}


@lru_cache(maxsize=1)
def _index_native_names() -> dict[str, str]:
    names = ((Locale.parse(code, sep="-").get_display_name(), code) for code in KNOWN)
    return {name.casefold(): code for name, code in names if name}


def copy_language(fields: Fields, code: str) -> dict[str, str]:
    """The fields of a new language, with the texts of the default one.

    Its plain text is generated from its email, because a copy would be sent untranslated.
    """
    first = fields.get("default_locale", "en")
    copied = {
        f"{code}{name.removeprefix(first)}": text
        for name, text in fields.items()
        if is_of_language(name) and name.startswith(f"{first}.")
    }
    source = copied.get(f"{code}.email.source", "")
    if source.strip():
        copied[f"{code}.email.source"] = declare_language(source, code)
        copied[f"{code}.email.text"] = ""
    return copied


def declare_language(source: str, code: str) -> str:
    """An email's source with this language in its `lang`, if it has one."""
    return _DECLARED_LANGUAGE.sub(lambda found: found[1] + code, source)


def languages_in(fields: Fields) -> list[TemplateLanguage]:
    """The languages in the form, the default one first."""
    parts = {code: set(_list_filled_parts(fields, code)) for code in locales_in(fields)}
    most = list(dict.fromkeys(part for code in parts for part in _list_filled_parts(fields, code)))
    return [
        TemplateLanguage(
            code=code,
            name=language_name(code),
            lacks=" and ".join(f"no {part}" for part in most if part not in parts[code]),
        )
        for code in parts
    ]


def _list_filled_parts(fields: Fields, code: str) -> Iterator[str]:
    if fields.get(f"{code}.email.subject") or fields.get(f"{code}.email.source"):
        yield "email"
    for channel, label in OTHERS.items():
        if any(fields.get(f"{code}.{channel}.{name}") for name in label.fields):
            yield channel

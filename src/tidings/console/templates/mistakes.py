"""Finds mistakes in the texts of a template.

A plain text can be left behind when its email is changed. Text outside the blocks that fill a layout is
never shown.
"""

import re
from collections.abc import Iterator, Mapping
from html import unescape
from typing import Final

from tidings.console.templates.fields import SourceFault
from tidings.console.templates.languages import language_name
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.rendering.syntax.tags import TAGS, Statement

MAX_QUOTED: Final = 80
MAX_COMPARED: Final = 100
"""How many removed texts of an email are searched in its plain text."""
_NOT_TEXT: Final = re.compile(
    r"<(?:mj-)?style\b[^<>]*+>[^<]*+|(?:<[^<>]*?\shref=\"([^\"<>]*+)\"[^<>]*+>|<[^<>]*+>)|\{%[^%]*+%\}"
)
"""Styles, tags and statements. The address of a link is kept, because plain texts contain it too."""

MAX_UNSHOWN = 40
_CAPTURING_STATEMENTS = frozenset({"block", "macro", "set"})
"""Statements whose text is shown elsewhere."""
_MARKUP = re.compile(r"<[^<>]*+>")


def outdated_plain_texts(old: Mapping[str, LocalContent], new: Mapping[str, LocalContent]) -> Iterator[str]:
    """A warning for each language whose own plain text did not follow the words and links of its email."""
    for locale, local in new.items():
        after = local.email
        before = old[locale].email if locale in old else _find_original(old, after)
        if before is None or after is None or not after.text:
            continue
        had = _extract_texts(before)
        has = _extract_texts(after)
        plain = _collapse_whitespace(after.text)
        shown = " ".join(has)
        removed = [text for text in had if text not in has][:MAX_COMPARED]
        left = next((text for text in removed if text in plain and text not in shown), None)
        name = language_name(locale)
        if left is not None:
            quoted = left if len(left) <= MAX_QUOTED else f"{left[: MAX_QUOTED - 1]}…"
            yield f"{name}: the plain text still says “{quoted}”, but the email does not."
        elif had != has and before.text == after.text:
            yield f"{name}: the words or links of the email have changed, but its plain text has not."


def _find_original(old: Mapping[str, LocalContent], copy: EmailContent | None) -> EmailContent | None:
    """The email from which a new language has its plain text."""
    emails = (local.email for local in old.values() if local.email)
    return next((one for one in emails if copy and one.text == copy.text), None)


def _extract_texts(email: EmailContent) -> dict[str, None]:
    """The texts and links of an email, each once and in order."""
    parts = email.markdown.split("\n") if email.markdown else _NOT_TEXT.split(email.mjml or email.html or "")
    return dict.fromkeys(text for part in parts if (text := _collapse_whitespace(unescape(part or ""))))


def _collapse_whitespace(text: str) -> str:
    return " ".join(text.split())


def unshown_in(content: Mapping[str, LocalContent]) -> Iterator[SourceFault]:
    """Each email with such text, with its line."""
    for locale, local in content.items():
        fields = local.email.fields() if local.email else {}
        for name in ("html", "mjml"):
            if found := _text_outside(fields.get(name) or ""):
                line, text = found
                message = f"“{text}” is outside of the blocks, so it is never shown. Move it into a block"
                yield SourceFault(f"{locale}.email.source", message, line)


def _text_outside(source: str) -> tuple[int, str] | None:
    """The first text outside of all blocks, with its line; None if the source extends no layout."""
    depth = 0
    position = 0
    extends = False
    found = None
    for number, part in enumerate(TAGS.split(source)):
        if number % 2:
            tag = Statement(part)
            extends = extends or tag.word == "extends"
            if tag.word in _CAPTURING_STATEMENTS and not (tag.word == "set" and "=" in tag.rest):
                depth += 1
            elif tag.word.removeprefix("end") in _CAPTURING_STATEMENTS and tag.word.startswith("end"):
                depth -= 1
        elif depth == 0 and found is None and (text := " ".join(_MARKUP.sub(" ", part).split())):
            line = source.count("\n", 0, position + len(part) - len(part.lstrip())) + 1
            found = line, text[:MAX_UNSHOWN]
        position += len(part)
    return found if extends else None

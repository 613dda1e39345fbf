"""Finds plain texts that were left behind when their email was changed."""

import re
from collections.abc import Iterator, Mapping
from html import unescape
from typing import Final

from tidings.console.templates.languages import language_name
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent

MOST_QUOTED: Final = 80
MOST_COMPARED: Final = 100
"""How many removed texts of an email are searched in its plain text."""
_NOT_TEXT: Final = re.compile(
    r"<(?:mj-)?style\b[^<>]*+>[^<]*+|(?:<[^<>]*?\shref=\"([^\"<>]*+)\"[^<>]*+>|<[^<>]*+>)|\{%[^%]*+%\}"
)
"""Styles, tags and statements. The address of a link is kept, because plain texts contain it too."""


def outdated_plain_texts(old: Mapping[str, LocalContent], new: Mapping[str, LocalContent]) -> Iterator[str]:
    """A warning for each language whose own plain text did not follow the words and links of its email."""
    for locale, local in new.items():
        before, after = old[locale].email if locale in old else None, local.email
        if before is None or after is None or not after.text:
            continue
        had, has = _texts(before), _texts(after)
        plain, shown = _tidy(after.text), " ".join(has)
        removed = [text for text in had if text not in has][:MOST_COMPARED]
        left = next((text for text in removed if text in plain and text not in shown), None)
        name = language_name(locale)
        if left is not None:
            quoted = left if len(left) <= MOST_QUOTED else f"{left[: MOST_QUOTED - 1]}…"
            yield f"{name}: the plain text still says “{quoted}”, but the email does not."
        elif had != has and before.text == after.text:
            yield f"{name}: the words or links of the email have changed, but its plain text has not."


def _texts(email: EmailContent) -> dict[str, None]:
    """The texts and links of an email, each once and in order."""
    parts = _NOT_TEXT.split(email.mjml or email.html or "")
    return dict.fromkeys(text for part in parts if (text := _tidy(unescape(part or ""))))


def _tidy(text: str) -> str:
    return " ".join(text.split())

"""Encodes the values in an address, so that `ann+news@example.com` or `Tea & Co` arrive unchanged."""

import re
from typing import Final

from tidings.rendering.lint.source import PREFERENCE_LINKS
from tidings.rendering.syntax.tags import Statement
from tidings.templates.compiling.tags import Tokens

_END_OF_HOST: Final = re.compile(r"[?#]|(?<![:/])/")
_DECIDED_BY_AUTHOR: Final = re.compile(r"\|\s*+(?:urlencode|safe)\b")


def expression_in(tag: str) -> str:
    """The expression in a tag, such as `name` in `{{ name }}`."""
    return tag[2:-2].removeprefix("-").removeprefix("+").removesuffix("-").removesuffix("+").strip()


def with_encoded_values(hidden: str, tokens: Tokens) -> str:
    """An address whose tags are hidden, with `urlencode` for each value in its path, query or fragment."""
    pieces: list[str] = []
    is_after_host = False
    before_conditions: list[bool] = []
    at = 0
    for found in tokens.pattern.finditer(hidden):
        is_after_host = is_after_host or bool(_END_OF_HOST.search(hidden, at, found.start()))
        tag = tokens.tag(found)
        word = Statement(tag).word if tag.startswith("{%") else ""
        if word in {"if", "for"}:
            before_conditions.append(is_after_host)
        elif word in {"elif", "else"} and before_conditions:
            is_after_host = before_conditions[-1]
        elif word in {"endif", "endfor"} and before_conditions:
            before_conditions.pop()
        is_value = is_after_host and tag.startswith("{{")
        pieces += [
            hidden[at : found.start()],
            tokens.hide(_add_urlencode_filter(tag)) if is_value else found[0],
        ]
        at = found.end()
    return "".join([*pieces, hidden[at:]])


def _add_urlencode_filter(tag: str) -> str:
    """Without `string`, a missing value would be no error, and the link would silently lack it."""
    value = expression_in(tag)
    if value in PREFERENCE_LINKS or _DECIDED_BY_AUTHOR.search(value):
        return tag
    return f"{{{{ ({value})|string|urlencode }}}}"

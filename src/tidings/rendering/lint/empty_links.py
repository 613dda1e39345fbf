"""Finds links and pictures whose address leads nowhere from a recipient's mail program."""

import re
from collections.abc import Iterator
from html import unescape
from itertools import islice
from typing import Final
from urllib.parse import unquote

from tidings.rendering.syntax.markup import scan_markup
from tidings.rendering.syntax.tags import TAGS

MAX_NAMED: Final = 10
MAX_QUOTED_LENGTH: Final = 80

_ADDRESS_ATTRIBUTES: Final = {"a": "href", "img": "src"}
_ONLY_SCHEME: Final = re.compile(r"(?:https?://|mailto:)\Z", re.IGNORECASE)
_TWO_SCHEMES: Final = re.compile(r"(https?://)https?:?//", re.IGNORECASE)
_ON_COMPUTER: Final = re.compile(r"file:|[a-z]:[\\/]|(?:https://)?(?:\\|~/)", re.IGNORECASE)
_WITHOUT_SITE: Final = re.compile(r"\Z|\?|/(?!/)|https://\.")
_FILE_AS_HOST: Final = re.compile(
    r"\A[^/?#]*\.(?:avif|docx?|gif|heic|html?|jpe?g|pdf|png|pptx?|svg|webp|xlsx?)\Z", re.IGNORECASE
)
_WORD_AS_HOST: Final = re.compile(r"\A(?!localhost\b)[^./?#:…]++(?:[/?#]|\Z)")
_PICTURE_ADVICE: Final = (
    "A picture needs a web address. Put it on your website, and use its whole address, such as "
    "`https://example.com/photo.jpg`"
)
_LINK_ADVICE: Final = "Write the whole web address, such as `https://example.com/shop`, or delete the link"


def describe_empty_links(html: str, *, from_markdown: bool) -> list[str]:
    """The ends of warnings about the first links and pictures that cannot work.

    Only HTML `from_markdown` has the lines of its source, and certainly no `<base>` for partial addresses.
    """
    return [*dict.fromkeys(islice(_describe_broken_addresses(html, from_markdown=from_markdown), MAX_NAMED))]


def _describe_broken_addresses(html: str, *, from_markdown: bool) -> Iterator[str]:
    for piece in scan_markup(html):
        name = _ADDRESS_ATTRIBUTES.get(piece.name)
        source = next((one.text for one in piece.attributes() if one.name == name), None) if name else None
        if source is None:
            continue
        address = unquote(unescape(TAGS.sub("…", source)))
        found = _fault_of(address) or (_fault_in_markdown(address) if from_markdown else None)
        if found:
            typed, problem = found
            kind, advice = ("picture", _PICTURE_ADVICE) if name == "src" else ("link", _LINK_ADVICE)
            line = html.count("\n", 0, piece.begin) + 1
            place = f" in line {line}" if from_markdown else ""
            quoted = f"`{typed[:MAX_QUOTED_LENGTH].replace('`', '')}`" if typed else "its address"
            if doubled := _TWO_SCHEMES.match(address):
                advice = f"Delete the first `{doubled[1]}`"
            yield f"has a {kind}{place} that cannot work, because {quoted} {problem}. {advice}"


def _fault_of(address: str) -> tuple[str, str] | None:
    """The address as it was probably typed, and what is wrong with it."""
    if _ONLY_SCHEME.match(address):
        return address, "is only the beginning of an address"
    if _TWO_SCHEMES.match(address):
        return address, "begins twice"
    if _ON_COMPUTER.match(address):
        return address.removeprefix("https://"), "is a file on your computer"
    return None


def _fault_in_markdown(address: str) -> tuple[str, str] | None:
    """The same for the faults of Markdown, which puts `https://` before an address without a scheme."""
    typed = address.removeprefix("https://")
    has_no_host = typed != address and (_FILE_AS_HOST.match(typed) or _WORD_AS_HOST.match(typed))
    if has_no_host or _WITHOUT_SITE.match(address):
        return typed, "names no website"
    return None

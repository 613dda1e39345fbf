"""Finds a link or picture whose address a value has made a path. An email has no site that it could be on."""

import re
from collections.abc import Iterable, Iterator, Mapping
from html import unescape
from typing import Any, Final

from tidings.contracts.secrets import texts_in
from tidings.rendering.syntax.markup import scan_markup
from tidings.rendering.syntax.tags import TAGS

_PATH: Final = r" *+(?:https://)?\.{0,2}/(?!/)"
"""The beginning of a path. Markdown puts `https://` before a value without a scheme."""
_PATH_ADDRESS: Final = re.compile(_PATH)
_PATH_ATTRIBUTE: Final = re.compile(rf"= *+[\"']?{_PATH}")
_PATH_IN_JSON: Final = re.compile(rb'/(?<=[" .]/)')  # beginning with the quotation mark would take longer


def may_have_paths(encoded: bytes, source: str) -> bool:
    """Whether variables in JSON could make an address a path. This is much faster than reading the HTML.

    An empty text does that in a `source` such as `{{ site }}/documents`.
    """
    return _PATH_IN_JSON.search(encoded) is not None or (b'""' in encoded and "}/" in source)


def find_path_link(html: str, sources: Iterable[str], variables: Mapping[str, Any]) -> str | None:
    """The first path in the addresses of rendered HTML; None if there is none.

    It ignores the paths that stand in the HTML of the template's `sources`, or in that of a value.
    """
    if not _PATH_ATTRIBUTE.search(html) or any(piece.name == "base" for piece in scan_markup(html)):
        return None
    markup = (*sources, *(text for text in texts_in(dict(variables)) if "<" in text))
    written = [TAGS.split(path, maxsplit=1) for one in markup for path in _list_paths(one)]
    whole = {parts[0] for parts in written if len(parts) == 1}
    beginnings = tuple({parts[0] for parts in written if len(parts) > 1})
    paths = (path for path in _list_paths(html) if path not in whole and not path.startswith(beginnings))
    return next((path.removeprefix("https://") for path in paths), None)


def _list_paths(html: str) -> Iterator[str]:
    for piece in scan_markup(html):
        for attribute in piece.attributes():
            if attribute.name in {"href", "src"} and _PATH_ADDRESS.match(attribute.text):
                yield unescape(attribute.text)

"""Checks whether text can follow a piece of HTML and still be visible."""

import re
from collections import Counter

_MARKUP = re.compile(
    r"<!--(?:-?>|.*?--!?>)|<(?:!(?!--)|\?|/(?![a-z]))[^>]*+>"
    r"|<(?P<end>/)?(?P<name>[a-z][^\s/>]*+)"
    r"""(?P<attributes>(?:[^>=]++|=\s*+(?:"[^"]*+"|'[^']*+'|(?!["'])[^\s>]*+))*+)>"""
    r"|(?P<unfinished><[!?/a-z].*)",
    re.IGNORECASE | re.DOTALL | re.ASCII,
)
_RAW_TEXT = frozenset({"script", "style", "title", "textarea", "xmp", "iframe", "noembed", "noframes"})
"""Elements in which nothing but their end tag is markup."""
_HIDING = frozenset(
    {"applet", "audio", "canvas", "datalist", "details", "dialog", "frameset", "head", "math", "meter"}
    | {"noscript", "object", "plaintext", "progress", "rp", "select", "svg", "template", "video"}
)
_EMPTY = frozenset(
    {"area", "base", "br", "col", "embed", "hr", "img", "input", "link", "meta", "source", "wbr"}
)
_MAY_HIDE = re.compile(r"\b(?:hidden|popover|style|class|id)\b", re.IGNORECASE)


def hides_what_follows(html: str) -> bool:
    """Whether the HTML ends inside a comment, a tag, or an element that may hide its content."""
    unclosed: Counter[str] = Counter()
    position = 0
    while found := _MARKUP.search(html, position):
        if found["unfinished"]:
            return True
        position, name = found.end(), (found["name"] or "").lower()
        if found["end"]:
            unclosed[name] = max(unclosed[name] - 1, 0)
        elif name in _RAW_TEXT:
            end = re.compile(rf"</{name}[\s/>]", re.IGNORECASE | re.ASCII).search(html, position)
            # After `<!--<script>` in a script, browsers skip the next end tag.
            if end is None or (name == "script" and "<script" in html[position : end.start()].lower()):
                return True
            position = end.start()
        elif name and name not in _EMPTY:
            unclosed[name] += bool(unclosed[name] or name in _HIDING or _MAY_HIDE.search(found["attributes"]))
    return any(unclosed.values())

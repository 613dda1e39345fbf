"""Reads the HTML of an email: its images, and whether text can follow it and still be visible.

The HTML shows images by their id or their location (RFC 2392, RFC 2557).
"""

import re
from collections import Counter
from collections.abc import Sequence
from html import unescape
from urllib.parse import unquote

_CID = re.compile(
    r"""(?<=")\s*+cid:[^"]{1,400}|(?<=')\s*+cid:[^']{1,400}|(?<=\()\s*+cid:[^)]{1,400}"""
    r"|(?<==)\s*+cid:[^\s\"'>]{1,400}|(?<=&quot;)cid:.{1,400}?(?=&quot;)",
    re.IGNORECASE,
)
_LOCATION = re.compile(
    r"""(?P<before>(?:\bsrc|\bbackground)\s{0,9}=\s{0,9}|\burl\()(?P<quote>["']?)"""
    r"""(?P<url>(?<=")[^"]{1,998}|(?<=')[^']{1,998}|[^\s"')>]{1,998})""",
    re.IGNORECASE,
)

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


def with_own_ids(html: str, names: Sequence[tuple[str | None, str | None]]) -> tuple[str, dict[int, str]]:
    """The HTML with new ids, and these ids by the position of their files.

    `names` contains the Content-ID and the Content-Location of each file.
    """
    ids = {name: number for number, (name, _) in reversed(list(enumerate(names))) if name}
    places = {unquote(place): number for number, (_, place) in reversed(list(enumerate(names))) if place}

    def by_id(written: str) -> tuple[int | None, str]:
        name = written.strip()[len("cid:") :]
        first, space, rest = name.partition(" ")  # `srcset` has a size after the id
        for spelling, after in ((name, ""), (first, space + rest)):
            for one in (unquote(unescape(spelling)), unescape(spelling), spelling):
                if one in ids:
                    return ids[one], after
        return None, ""

    def by_place(written: str) -> int | None:
        return places.get(unquote(unescape(written.strip())))

    used = {by_id(found[0])[0] for found in _CID.finditer(html)}
    used |= {by_place(found["url"]) for found in _LOCATION.finditer(html)}
    shown = sorted(number for number in used if number is not None)
    new = {number: f"image{count}" for count, number in enumerate(shown, 1)}

    def renamed(found: re.Match[str]) -> str:
        number, after = by_id(found[0])
        return found[0] if number is None else f"cid:{new[number]}{after}"

    def located(found: re.Match[str]) -> str:
        number = by_place(found["url"])
        return f"{found['before']}{found['quote']}cid:{new[number]}" if number in new else found[0]

    return _LOCATION.sub(located, _CID.sub(renamed, html)), new


def hides_what_follows(html: str) -> bool:
    """Whether the HTML ends inside a comment, a tag, or an element that may hide its content."""
    unclosed: Counter[str] = Counter()
    position = 0
    while found := _MARKUP.search(html, position):
        if found["unfinished"]:
            return True
        position = found.end()
        name = (found["name"] or "").lower()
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

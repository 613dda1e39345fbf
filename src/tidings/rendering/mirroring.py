"""Lays out an MJML email from right to left. MJML writes `direction:ltr` for every language.

This happens when the email is rendered, and not when it is published, so that it serves every stored version.
"""

import re
from typing import Final

from tidings.rendering.direction import is_right_to_left
from tidings.rendering.syntax.markup import scan_markup

_COLUMN: Final = 'class="mj-outlook-group-fix'
_OWN_DIRECTION: Final = re.compile(r"""\bdir=["']?rtl|\bdirection: ?rtl""")
_OTHER_SIDE: Final = {"left": "right", "right": "left"}
_REPLACEMENTS: Final = (
    (re.compile(r'(?<=direction:)ltr|(?<= dir=")auto(?=" (?:xmlns|style="word-spacing))'), "rtl"),
    # What the author has aligned to the right is where a reader of either direction expects it.
    (re.compile(r'(text-align: ?| align=")left'), r"\1right"),
    (re.compile(r"(padding: ?\w++ )(\w++)( \w++ )(\w++)"), r"\1\4\3\2"),
)
_SIDE: Final = re.compile(r"((?:margin|padding|border(?:-top|-bottom)?)-)(left|right)(?=(?:-\w++)?:)")


def with_mirrored_layout(html: str, locale: str) -> str:
    """The compiled page, mirrored if it is MJML with right-to-left text. Lines keep their numbers.

    If its body sets that direction anywhere, the author has arranged it, and it stays as it is.
    """
    if _COLUMN not in html or not is_right_to_left(html, locale, is_html=True):
        return html
    if _OWN_DIRECTION.search(html, html.index(_COLUMN)):
        return html
    pieces: list[str] = []
    at = 0
    for piece in scan_markup(html):
        if piece.kind != "tag":
            pieces += [html[at : piece.begin], _mirror(html[piece.begin : piece.end])]
            at = piece.end
    return "".join([*pieces, html[at:]])


def _mirror(markup: str) -> str:
    for pattern, replacement in _REPLACEMENTS:
        markup = pattern.sub(replacement, markup)
    return _SIDE.sub(lambda found: found[1] + _OTHER_SIDE[found[2]], markup)

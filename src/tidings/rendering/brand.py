"""Keeps the brand in the ready-made layout if a caller has a variable of their own that is named `sender`.

Published versions contain the layout, and it reads that name too. So for such a message, the layout's tags
are rewritten to read `LAYOUT_SENDER`. They are recognised by the ways in which they guard the name.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

from tidings.contracts.digests import BRAND
from tidings.contracts.senders import is_brand
from tidings.contracts.templates import CompiledTemplate
from tidings.rendering.engine.coercion import PREFIX
from tidings.rendering.syntax.tags import TAGS, Statement

LAYOUT_SENDER: Final = f"{PREFIX}sender"

_IF_BRAND: Final = "if sender is defined and sender.id is defined"
_BRAND_OR_NOTHING: Final = "(sender if sender is defined else {})"
_NAME: Final = re.compile(r"""(?<![\w."'])sender\b""")


def shows_brand(template: CompiledTemplate) -> bool:
    """Whether a template uses a ready-made partial that shows the sender."""
    return any(_IF_BRAND in source for source in template.partials.values())


def needs_layout_sender(template: CompiledTemplate, variables: Mapping[str, Any]) -> bool:
    """Whether the layout shows the sender, but the name `sender` is the caller's."""
    return (BRAND in variables or BRAND not in template.provided) and shows_brand(template)


def layout_sender(real: Mapping[str, Any], variables: Mapping[str, Any]) -> dict[str, Any]:
    """The value of `LAYOUT_SENDER`: the caller's brand if there is one, otherwise the `real` sender.

    A brand without a postal address gets the real one, which the law requires in marketing emails.
    """
    own = variables.get(BRAND)
    return {"postal_address": real.get("postal_address"), **own} if is_brand(own) else dict(real)


def with_layout_sender(source: str) -> str:
    """The source, with `LAYOUT_SENDER` instead of `sender` in the tags of the ready-made partials."""
    pieces = TAGS.split(source)
    depth = 0
    for at in range(1, len(pieces), 2):
        word = Statement(pieces[at]).word
        if word == "if" and (depth or _IF_BRAND in pieces[at]):
            depth += 1
        if depth or _BRAND_OR_NOTHING in pieces[at]:
            pieces[at] = _NAME.sub(LAYOUT_SENDER, pieces[at])
        if word == "endif" and depth:
            depth -= 1
    return "".join(pieces)

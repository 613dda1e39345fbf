"""Finds the recipient's address in the query of a link, where a website reads its `+` as a space.

Other values get no warning, because callers may have encoded them already.
"""

import re
from typing import Final

from tidings.rendering.syntax.tags import TAGS

_EMAIL_TAG: Final = re.compile(r"\{\{[-+]?\s*+person\.email(?:\s*+\|\s*+(?:text|lower))*+\s*+[-+]?\}\}")
_END_OF_LINK: Final = re.compile(r"[\s\"'<>#]")
_EMAIL: Final = "\1"
_OTHER_TAG: Final = "\0"


def has_unencoded_email(source: str) -> bool:
    """Whether a web link has `person.email` in its query, without `urlencode`. The source must compile."""
    masked = TAGS.sub(lambda tag: _EMAIL if _EMAIL_TAG.match(tag[0]) else _OTHER_TAG, source)
    for word in _END_OF_LINK.split(masked):
        address, _, query = word.partition("?")
        if f"={_EMAIL}" in query and ("://" in address or address.startswith(_OTHER_TAG)):
            return True
    return False

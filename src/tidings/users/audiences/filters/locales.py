"""The stored locales that a filter's locale finds. Phones name the script, and browsers leave it out."""

import re
from functools import lru_cache
from typing import Final

from babel.core import get_global

_SCRIPT: Final = "-[A-Z][a-z]{3}"
_TAG: Final = re.compile(f"([^-]+)({_SCRIPT})?(.*)")


@lru_cache(1_024)
def locale_pattern(tag: str) -> str:
    """A regular expression for the start of a locale. A known tag only has letters, digits and hyphens.

    `zh-TW` finds `zh-Hant-TW`. `zh-Hant` finds `zh-TW`, because that script is the usual one there.
    """
    language, script, rest = _TAG.findall(tag)[0]
    if not script:
        return f"{language}({_SCRIPT})?{rest}"
    usual = {
        name.removeprefix(language).replace("_", "-"): script[1:] in likely.split("_")
        for name, likely in get_global("likely_subtags").items()
        if name.partition("_")[0] == language
    }
    by_default = usual.get("", False)
    exceptions = [region for region, is_usual in usual.items() if is_usual != by_default]
    if by_default:
        return f"{language}({script}|(?!{'|'.join([_SCRIPT, *exceptions])})){rest}"
    regions = [f"(?={one})" for one in exceptions if not re.fullmatch(_SCRIPT, one)]
    return f"{language}({'|'.join([script, *regions])}){rest}"

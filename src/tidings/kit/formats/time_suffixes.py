"""The suffixes that RFC 9557 adds to a time, as in `2027-01-31T09:00:00+01:00[Europe/Paris]`.

JavaScript's `Temporal` and Java's `ZonedDateTime` write them. The offset alone decides which moment is meant.
"""

import re

# A suffix with `!` must not be ignored, so it is not read.
_SUFFIXED = re.compile(
    r"(?P<time>[^\[]++)(?:\[(?P<zone>[\w/+:.-]++)\])?(?:\[[a-z_][\w-]*+=[\w-]++\])*+", re.ASCII
)
_OFFSET = re.compile(r":\d\d(?:[.,]\d++)?(?:[Zz]|[+-]\d\d:\d\d)\Z", re.ASCII)


def split_zone_suffix(text: str) -> tuple[str, str | None]:
    """A time without its suffixes, and the zone that they name. Any other text is returned whole."""
    found = _SUFFIXED.fullmatch(text) if text.endswith("]") else None
    if found is None or not _OFFSET.search(found["time"]):
        return text, None
    return found["time"], found["zone"]


def strip_zone_suffix(text: str) -> str:
    """A time without its suffixes. Any other text is returned whole."""
    return split_zone_suffix(text)[0]

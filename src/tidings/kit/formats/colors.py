"""Keeps colours readable, by the contrast that WCAG 2.2 defines (https://www.w3.org/TR/WCAG22/)."""

from functools import lru_cache
from typing import Final, NamedTuple

MIN_CONTRAST: Final = 4.5
"""The least contrast of text with its background (success criterion 1.4.3, level AA)."""
LIGHT_PAPER: Final = "#f1f3f6"
"""The darkest background of the light pages and emails for recipients."""
DARK_PAPER: Final = "#1b2028"
"""The lightest background of the dark pages and emails."""
_STEPS: Final = 100


class Accents(NamedTuple):
    """A colour for buttons and links, as light and as dark pages show it."""

    light: str
    dark: str


@lru_cache(maxsize=1024)
def accents_of(color: str) -> Accents:
    """Derive two readable variants of a brand colour: one for light pages and one for dark pages."""
    return Accents(ensure_contrast(color, on=LIGHT_PAPER), ensure_contrast(color, on=DARK_PAPER))


def ensure_contrast(color: str, *, on: str) -> str:
    """Mix `color` with black or white until text in it is readable on the background `on`.

    Colours are written as `#rrggbb`. A colour that is readable already stays as it is.
    """
    target = 0 if contrast("#000000", on) > contrast("#ffffff", on) else 255
    for step in range(_STEPS):
        red, green, blue = ((one * (_STEPS - step) + target * step) // _STEPS for one in _parse_rgb(color))
        mixed = f"#{red:02x}{green:02x}{blue:02x}"
        if contrast(mixed, on) >= MIN_CONTRAST:
            return mixed
    return f"#{target:02x}{target:02x}{target:02x}"


def contrast(one: str, other: str) -> float:
    """The contrast of two colours: 1 if they are the same, 21 for black and white."""
    darker, lighter = sorted((_compute_luminance(one), _compute_luminance(other)))
    return (lighter + 0.05) / (darker + 0.05)


def _parse_rgb(color: str) -> bytes:
    return bytes.fromhex(color.removeprefix("#"))


def _compute_luminance(color: str) -> float:
    red, green, blue = (
        part / 255 / 12.92 if part / 255 <= 0.04045 else ((part / 255 + 0.055) / 1.055) ** 2.4  # noqa: PLR2004 - sRGB
        for part in _parse_rgb(color)
    )
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue

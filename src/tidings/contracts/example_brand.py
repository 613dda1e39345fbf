"""The made-up name and address, and the fixed colour, in the ready-made partials of earlier releases."""

from collections.abc import Mapping
from typing import Final

BRAND: Final = "brand"
POSTAL_ADDRESS: Final = "postal-address"
LAYOUT: Final = "email-layout"
EXAMPLES: Final = {BRAND: "Example", POSTAL_ADDRESS: "1 Example Street"}
"""The made-up text of each partial."""
REMEDY: Final = (
    "In the console, open Senders > Default sender, save your name and postal address, and update the "
    "templates there"
)

_FOR_DEFAULT_SENDER: Final = "{% else %}Example{% endif %}"
_IS_BRAND: Final = "{% if sender is defined and sender.id is defined"
_UPDATES: Final = {
    BRAND: (
        _IS_BRAND + ' and sender.id != "default" %}{{ sender.name }}' + _FOR_DEFAULT_SENDER,
        _IS_BRAND + ' %}{{ sender.name|default("", true) or sender.address|default("", true) }}{% endif %}',
    ),
    POSTAL_ADDRESS: (
        "1 Example Street, London EC1A 1AA",
        _IS_BRAND + ' %}{{ sender.postal_address|default("", true) }}{% endif %}',
    ),
    LAYOUT: (
        'sender.id != "default" and sender.logo_url is defined and sender.logo_url is not none %}',
        "sender.logo_url is defined and sender.logo_url %}",
    ),
}
"""For each partial, a text of release 1.0, and the text that shows the sender's brand instead."""

# Release 1.1 would not provide `sender` to a template that reads these fields directly from it.
_LIGHT: Final = '{{ (sender if sender is defined else {}).color_on_light|default("#1d4ed8", true) }}'
_DARK: Final = '{{ (sender if sender is defined else {}).color_on_dark|default("#93b4ff", true) }}'
_OUTLINE: Final = (
    '{% if (sender if sender is defined else {}).color_on_light|default("", true) %}'
    "box-shadow: 0 0 0 1px #5b6472; {% endif %}"
)
_BLUE_BUTTON: Final = 'background-color="#1d4ed8"'
_COLOR_UPDATES: Final = {
    _BLUE_BUTTON: f'background-color="{_LIGHT}"',
    "color: #1d4ed8;": f"color: {_LIGHT};",
    "color: #93b4ff ": f"color: {_DARK} ",
    ".button a { color:": ".button a { " + _OUTLINE + "color:",
}
"""Texts in the layout of release 1.1, and the texts that show the sender's colour instead."""


def find_examples(partials: Mapping[str, str], *, is_default_sender: bool = True) -> list[str]:
    """The names of the partials that show their made-up text. `partials` are sources by name."""
    brand = partials.get(BRAND, "")
    shows_name = brand.strip() == EXAMPLES[BRAND] or (is_default_sender and _FOR_DEFAULT_SENDER in brand)
    found = [BRAND] if shows_name else []
    if EXAMPLES[POSTAL_ADDRESS] in partials.get(POSTAL_ADDRESS, ""):
        found.append(POSTAL_ADDRESS)
    return found


def with_sender_brand(name: str, source: str) -> str:
    """The source of a ready-made partial, with the sender's brand instead of the example. Own text stays."""
    old, new = _UPDATES[name]
    if name == BRAND and source.strip() == EXAMPLES[BRAND]:  # as builds before 1.0 have stored it
        return new
    updated = source.replace(old, new)
    if name == LAYOUT and _BLUE_BUTTON in source:
        for blue, colored in _COLOR_UPDATES.items():
            updated = updated.replace(blue, colored)
    return updated

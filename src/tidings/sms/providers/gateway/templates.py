"""The placeholders in a gateway's request, such as `{{text}}`.

They are only allowed in values of tables and in the path and query of the URL. So the value can be encoded as
a whole, and a text can never become another field.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final
from urllib.parse import quote

NUMBERS: Final = frozenset({"minutes:number", "seconds:number"})
"""Placeholders that become a JSON number if they are the whole value."""
_LIFETIMES: Final = NUMBERS | {"minutes", "seconds", "milliseconds"}
PLACEHOLDERS: Final = _LIFETIMES | {"to", "digits", "from", "text", "hex", "coding", "id", "report_url"}

_PLACEHOLDER: Final = re.compile(r"\{\{([^{}]*)\}\}")


def filled(value: Any, values: Mapping[str, str]) -> Any:  # noqa: ANN401 - whatever JSON can hold
    """The same value with its placeholders replaced, also in lists and objects."""
    if isinstance(value, str):
        whole = _PLACEHOLDER.fullmatch(value)
        text = _replace_placeholders(value, values, str)
        return int(text) if whole and whole[1].strip() in NUMBERS else text
    if isinstance(value, Mapping):
        return {name: filled(part, values) for name, part in value.items()}
    return [filled(part, values) for part in value] if isinstance(value, list) else value


def filled_url(url: str, values: Mapping[str, str]) -> str:
    """The URL with its placeholders replaced, and everything encoded that has a meaning in URLs."""
    return _replace_placeholders(url, values, lambda text: quote(text, safe=""))


def placeholders(value: Any) -> Iterator[str]:  # noqa: ANN401 - as above
    """The names of the placeholders in a value."""
    if isinstance(value, str):
        yield from map(str.strip, _PLACEHOLDER.findall(value))
    elif isinstance(value, Mapping | list):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from placeholders(part)


def _replace_placeholders(template: str, values: Mapping[str, str], encode: Callable[[str], str]) -> str:
    return _PLACEHOLDER.sub(lambda found: encode(values[found[1].strip().removesuffix(":number")]), template)

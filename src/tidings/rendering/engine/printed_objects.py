"""Finds an object that a template prints, such as a user's whole row in the place of their name.

The engine prints an object as Python does, and almost any filter can turn it into that text. So a field that
has printed something like it is rendered again, with objects that print as a marker instead. `tojson` reads
only their fields, and leaves no marker.
"""

import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import quote, unquote

from tidings.rendering.engine.values import MAX_DEPTH, Members

_SIGN: Final = "\ufdd3"  # a noncharacter, which no filter changes
_SIGN_IN_URL: Final = quote(_SIGN)
_MARKER: Final = re.compile(f"{_SIGN}([0-9]{{1,9}}){_SIGN}")


class MarkedObject(Members):
    """An object with all its fields, which prints as a marker with its number."""

    __slots__ = ("_number",)

    def __init__(self, fields: Mapping[str, Any], number: int) -> None:
        super().__init__(fields)
        self._number = number

    def __repr__(self) -> str:
        return f"{_SIGN}{self._number}{_SIGN}"


class ObjectTracker:
    """Has `marked` variables, whose objects print as markers, and traces a printed one to its path."""

    def __init__(self, variables: Mapping[str, Any]) -> None:
        self._paths: list[tuple[str, ...]] = []
        self.marked = {name: self._mark_objects(value, (name,)) for name, value in variables.items()}

    def find_printed(self, marked_text: str, text: str) -> tuple[str, ...] | None:
        """The path of the first printed object, which is empty if its marker was cut; None if there is none.

        `marked_text` was rendered with the `marked` variables, and `text` with the real ones.
        """
        if all(marked_text.count(sign) <= text.count(sign) for sign in (_SIGN, _SIGN_IN_URL)):
            return None
        found = _MARKER.search(unquote(marked_text))
        return self._paths[int(found[1])] if found and int(found[1]) < len(self._paths) else ()

    def _mark_objects(self, value: Any, path: tuple[str, ...]) -> Any:  # noqa: ANN401 - what JSON holds
        if len(path) == MAX_DEPTH:
            return value
        if isinstance(value, list):
            return [self._mark_objects(item, (*path, str(at))) for at, item in enumerate(value)]
        if not isinstance(value, dict):
            return value
        fields = {name: self._mark_objects(one, (*path, name)) for name, one in value.items()}
        self._paths.append(path)
        return MarkedObject(fields, len(self._paths) - 1)

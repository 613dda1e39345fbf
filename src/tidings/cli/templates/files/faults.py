"""Errors in a folder of templates, with file and line, also from parsing YAML and converting it to types."""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

import msgspec

from tidings.cli.templates.files.yaml_text import MalformedYaml, load
from tidings.kit.http.patterns import in_words
from tidings.kit.http.spellings import normalize_input

_WHERE = re.compile(r"(?P<words>.*?)(?: - at `(?P<path>[^`]+)`)?", re.DOTALL)
_UNKNOWN = re.compile(r"unknown field `([^`]+)`")
_STEP = re.compile(r"\.?([^.\[\]]+)|\[(\d+)\]")


@dataclass(frozen=True, slots=True)
class FileFault:
    """An error in a file, for its author. `line` counts from 1."""

    path: str
    message: str
    line: int | None = None

    def __str__(self) -> str:
        where = f"{self.path}:{self.line}" if self.line else self.path
        return f"{where}: {self.message}"

    def within(self, folder: str) -> FileFault:
        """The error with a path that starts at the folder above."""
        return replace(self, path=f"{folder}/{self.path}")


class InvalidFiles(ValueError):
    """Files that do not make a valid template; `faults` contains all errors."""

    def __init__(self, *faults: FileFault) -> None:
        super().__init__("; ".join(map(str, faults)))
        self.faults: Sequence[FileFault] = faults


def parse(name: str, text: str, *, first_line: int = 1) -> Any:  # noqa: ANN401 - YAML holds anything
    """Parse the YAML that begins at `first_line` of the file `name`.

    Raises:
        Faulty: it is not valid YAML.
    """
    try:
        return load(text)
    except MalformedYaml as error:
        raise InvalidFiles(FileFault(name, str(error), first_line - 1 + error.line)) from error


def convert[T](
    name: str, data: object, kind: type[T], find_line: Callable[[tuple[str | int, ...]], int | None]
) -> T:
    """Convert the `data` of the file `name` to a `kind`. `find_line` returns the line for a path.

    Raises:
        Faulty: the data does not match the type.
    """
    try:
        return msgspec.convert(normalize_input(data, kind), kind)
    except msgspec.ValidationError as error:
        match = _WHERE.fullmatch(in_words(str(error)))
        message, path = (match["words"], match["path"] or "$") if match else (str(error), "$")
        where = f"{path.removeprefix('$.')}: " if path != "$" else ""
        unknown = _UNKNOWN.search(message)
        place = (*steps(path), unknown[1]) if unknown else steps(path)
        raise InvalidFiles(FileFault(name, where + message, find_line(place))) from error


def steps(path: str) -> tuple[str | int, ...]:
    """Split a JSONPath: `$.actions[0].title` is `("actions", 0, "title")`."""
    return tuple(name or int(index) for name, index in _STEP.findall(path.removeprefix("$")))

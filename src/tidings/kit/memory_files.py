"""Turns the text of a setting into a file in memory, for hosts without a disk. Its readers see a path."""

import os
import re
from functools import cache
from pathlib import Path

_PEM_BEGINNING = "-----BEGIN "
_FILE_TEXT = re.compile(rf"""{_PEM_BEGINNING}|[=:]\s*["']""")
"""Occurs in every key, TOML file and JSON file that a setting can name."""
_sources: dict[str, str] = {}
"""The setting that each file was created from, by its path. Files last as long as the process."""


@cache
def create_memory_file(source: str, text: str) -> str:
    """The path of a file with `text`, which only this process can open. `source` names it in errors."""
    if text.startswith(_PEM_BEGINNING):
        text = text.replace("\\n", "\n")  # many hosts allow only one line in a variable
    path = f"/proc/self/fd/{_open_unnamed_file()}"
    Path(path).write_bytes(text.encode(errors="surrogateescape"))
    _sources[path] = source
    return path


def _open_unnamed_file() -> int:
    if hasattr(os, "memfd_create"):
        return os.memfd_create("setting")
    # Pythons that are built for an old C library lack that function, such as those from uv and conda.
    return os.open("/dev/shm", os.O_TMPFILE | os.O_RDWR, 0o600)  # noqa: S108 - the file has no name


def find_source(path: str | Path | None) -> str | None:
    """The setting whose text is in this file; None if it is an ordinary file."""
    return _sources.get(str(path))


def name_file(path: str | Path) -> str:
    """A file as the operator knows it: by its path, or by the setting that contains its text."""
    return find_source(path) or str(path)


def is_file_text(path: str) -> bool:
    """Whether a file's text was given instead of its path. Errors show paths, so they would reveal it."""
    return _FILE_TEXT.search(path) is not None and not os.path.exists(path)  # noqa: PTH110 - that may raise errors

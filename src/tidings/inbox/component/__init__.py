"""The bell for web pages, which is also an npm package (`clients/inbox`)."""

import re
from importlib.resources import files
from typing import Final

MODULE: Final = "tidings-inbox.js"
_IMPORT: Final = re.compile(r'^import \{[\w, ]+\} from "\./([\w-]+\.js)";\n', re.MULTILINE)
_EXPORT: Final = re.compile(r"^export (?!\{)", re.MULTILINE)


def joined_module() -> bytes:
    """The module with all its imports in one file, so that a browser never mixes the files of two releases.

    Each import must be one line without `as`, and no two files may define the same name.
    """
    sources: dict[str, str] = {}

    def add(name: str) -> None:
        source = files(__name__).joinpath(name).read_text("utf-8")
        for imported in _IMPORT.findall(source):
            add(imported)
        sources.setdefault(name, _EXPORT.sub("", _IMPORT.sub("", source)))

    add(MODULE)
    return "\n".join(sources.values()).encode()

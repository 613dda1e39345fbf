"""The server's memory of the last push. With it, a fresh checkout can tell which side has changed.

If both have changed, a fresh checkout wins with a warning, because a failing push would stop deployments.
The hash cannot replace `.synced.json`: it does not tell a revert from a working copy that is behind a
colleague's push.
"""

import re
from collections.abc import Mapping
from hashlib import sha256
from typing import Final

import msgspec

from tidings.cli.templates.files.folder import PARTIALS
from tidings.cli.templates.files.names import ABOUT
from tidings.client.api.authoring import AuthoringClient
from tidings.contracts.template_hashes import MAX_HASHES, NewTemplateHashes
from tidings.kit.formats.chunks import in_chunks

_UNHASHED: Final = re.compile(r"^(fallback:\n(?:  .*\n)*?)  unless: displayed\n", re.MULTILINE)
"""The hashes that servers keep were computed without this line."""


def hash_of(content: str | Mapping[str, str]) -> str:
    """The hash of a partial's source, or of a template's files as `files_of` writes them.

    Servers keep it. If it changes for the same content, the next push takes all files for changed.
    """
    if not isinstance(content, str):
        about = _UNHASHED.sub(r"\1", content.get(ABOUT, ""))
        content = {**content, ABOUT: about}
    return sha256(msgspec.json.encode(content, order="sorted")).hexdigest()[:32]


def with_working_copy(stored: str, pushed: str) -> str:
    """The stored value after a push from a working copy: the last hash of CI, and then the new one.

    Without the first, CI would take its own unchanged files for a revert.
    """
    first = hashes_in(stored)[0]
    return first if first == pushed else f"{first}.{pushed}"


def hashes_in(stored: str) -> list[str]:
    """The one or two hashes in a stored value."""
    return stored.split(".")


async def save_hashes(authoring: AuthoringClient, hashes: Mapping[str, str]) -> None:
    """Store hashes by path, in as many requests as they need."""
    paths = list(hashes)
    for chunk in in_chunks(paths, MAX_HASHES):
        templates = {}
        partials = {}
        for path in chunk:
            if name := partial_in(path):
                partials[name] = hashes[path]
            else:
                templates[path] = hashes[path]
        await authoring.save_hashes(NewTemplateHashes(templates=templates, partials=partials))


def partial_in(path: str) -> str | None:
    """The name of the partial with this path; None for the path of a template."""
    folder, _, name = path.partition("/")
    return name if folder == PARTIALS and name else None

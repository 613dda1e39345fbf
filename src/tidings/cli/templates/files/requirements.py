"""The file from which the clients' test doubles learn what each template requires of a request.

The clients can neither read YAML nor compile a template, so `pull`, `push` and `lint` write it for them.
"""

from collections.abc import Mapping
from typing import Any, Final

import msgspec

from tidings.cli.templates.files.folder import Folder
from tidings.cli.templates.files.names import ABOUT
from tidings.contracts.codes import Channel
from tidings.contracts.templates import CompiledTemplate, Template

FILE: Final = "test-double.json"


class Requirements(msgspec.Struct, frozen=True, kw_only=True):
    """A template's entry in the file. Released clients read it, so fields can only be added."""

    default_channels: list[Channel]
    """The channels of a request that names none, including the fallback."""
    variables: dict[Channel, list[str]]
    required_by_schema: list[str]


def requirements_of(template: Template | CompiledTemplate) -> Requirements:
    """The names that the gateway requires of a request for this version."""
    channels = [*template.channels, *([template.fallback.channel] if template.fallback else [])]
    if not channels:
        channels = list(template.variables) if len(template.variables) == 1 else [Channel.EMAIL]
    return Requirements(
        default_channels=channels,
        variables={
            channel: sorted(set(names).difference(template.provided))
            for channel, names in template.variables.items()
        },
        required_by_schema=sorted((template.schema or {}).get("required", ())),
    )


def save_requirements(folder: Folder, found: Mapping[str, Requirements]) -> bool:
    """Store the entries of these templates; returns whether the file has changed.

    Other entries stay as long as their templates are in the folder. A file with the same content is not
    written, so that it keeps the layout of the project's formatter.
    """
    try:
        before = msgspec.json.decode((folder.root / FILE).read_bytes(), type=dict[str, Any])
    except OSError, msgspec.DecodeError:
        before = {}
    entries = before | msgspec.json.decode(msgspec.json.encode(dict(found)))
    after = {name: entry for name, entry in entries.items() if (folder.root / name / ABOUT).exists()}
    if after == before:
        return False
    text = msgspec.json.format(msgspec.json.encode(after, order="sorted")).decode()
    folder.write(FILE, f"{text}\n")
    return True

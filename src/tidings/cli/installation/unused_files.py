"""Finds files in the secrets folder that seem to be meant for a service, but that it does not read."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from difflib import get_close_matches

from msgspec import structs

from tidings.cli.installation.file_rules import owner_of
from tidings.kit.secrets_folder import SecretFiles, UnreadableFile, open_folder, plain_name, read_value
from tidings.kit.settings import Settings, file_names

_ALIKE = 0.86
"""How similar two names are if one has a typing error. The names of two settings differ more."""


def unused_files(service: str, settings: Settings, environ: Mapping[str, str]) -> dict[str, str | None]:
    """The name of each such file, with the name that was probably meant."""
    folder = open_folder(environ)
    if folder is None:
        return {}
    known = file_names(type(settings), service)
    mentioned = {
        plain_name(word)
        for text in _texts_that_name_files(folder, settings, environ)
        for word in re.findall(r"[\w.-]+", text)
    }
    unused = {}
    for path in folder.paths:
        name, owner = plain_name(path.name), owner_of(path.name)
        if name in known or name in mentioned or owner not in {service, None}:
            continue
        meant = next(iter(get_close_matches(name, known, cutoff=_ALIKE)), None)
        # A shared file may be for another service, and `gateway_…` for a provider. Only typing errors count.
        if meant or owner not in {None, "gateway"}:
            unused[path.name] = meant
    return unused


def _texts_that_name_files(
    folder: SecretFiles, settings: Settings, environ: Mapping[str, str]
) -> Iterator[str]:
    yield from environ.values()
    yield from map(str, structs.astuple(settings))
    providers_files = [str(path) for path in folder.paths if plain_name(path.name).endswith("_providers")]
    providers_files += [path for name, path in environ.items() if name.endswith("_PROVIDERS_FILE")]
    for path in providers_files:
        with suppress(UnreadableFile):  # its service explains this
            yield read_value(folder.locate(path))

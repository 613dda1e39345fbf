"""The templates and partials of a server, with which a folder is compared.

Their state at the last sync is stored, so that no later change is overwritten.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from tidings.cli.templates.files.folder import Folder
from tidings.cli.templates.files.requirements import Requirements, requirements_of
from tidings.client.api.authoring import AuthoringClient, WithEtag
from tidings.contracts.base import Locale
from tidings.contracts.contents import LocalContent
from tidings.contracts.templates import Partial, Template, TemplateContent, TemplateSummary
from tidings.kit.formats.compressed_etags import uncompressed_tag

AT_ONCE = 8
"""Number of concurrent requests: fast for hundreds of templates, and little load for a server."""

FEW = 20
"""Up to this number, templates are read one by one, because an installation may have many others."""

FILE = ".synced.json"
_IGNORED = ".gitignore"


@dataclass(frozen=True, slots=True)
class Published:
    """A template's newest version. `partials` are the sources it was published with."""

    content: TemplateContent
    etag: str | None
    partials: dict[str, str]
    published_by: str | None
    requirements: Requirements


@dataclass(frozen=True, slots=True)
class ServerTemplates:
    """The published templates and the partials.

    `drafts` are the ids of templates with a draft. `hashes` are those of the last push, by path.
    `archived` are the requested ids that are in the archive.
    """

    templates: dict[str, Published] = field(default_factory=dict)
    partials: dict[str, WithEtag[Partial]] = field(default_factory=dict)
    drafts: frozenset[str] = frozenset()
    hashes: dict[str, str] = field(default_factory=dict)
    archived: frozenset[str] = frozenset()

    def requirements(self) -> dict[str, Requirements]:
        """The requirements of each template, by id."""
        return {name: one.requirements for name, one in self.templates.items()}


async def read_server(
    authoring: AuthoringClient, only: Collection[str] | None, advance: Callable[[], None]
) -> ServerTemplates:
    """Read all partials, and all templates that are not archived, or the existing ones in `only`.

    `advance` is called after each template.
    """
    hashes = {one.path: one.hash async for one in authoring.hashes()}
    lines = await _list_templates(authoring, only, advance)

    async def published(template_id: str) -> Published | None:
        found = await authoring.template(template_id)
        compiled = await authoring.compiled(template_id)
        advance()
        if found is None or compiled is None:
            return None
        return _build_published(found.value, found.etag, compiled.partials)

    sources = {line.id: line.source for line in lines if line.source}
    templates = {
        name: _build_published(one.template, one.etag, one.partials) for name, one in sources.items()
    }
    templates |= await _read_concurrently(
        published, (line.id for line in lines if line.version and not line.source)
    )
    partials = await _read_concurrently(
        authoring.partial, [partial.name for partial in await authoring.partials()]
    )
    drafts = frozenset(line.id for line in lines if line.draft)
    absent = set(only or ()) - templates.keys() - drafts
    archive = await authoring.templates(archived=True) if absent else []
    archived = frozenset(line.id for line in archive if line.id in absent)
    return ServerTemplates(templates, partials, drafts, hashes, archived)


async def _list_templates(
    authoring: AuthoringClient, only: Collection[str] | None, advance: Callable[[], None]
) -> list[TemplateSummary]:
    """The list of the requested templates. If there are many, it includes their sources, page by page."""
    if only is not None and len(only) <= FEW:
        return [line for line in await authoring.templates() if line.id in only]
    lines = []
    async for line in authoring.find(sources=True):
        if only is None or line.id in only:
            lines.append(line)
            advance()
    return lines


def _build_published(template: Template, etag: str | None, partials: dict[str, str]) -> Published:
    return Published(_as_written(template), etag, partials, template.published_by, requirements_of(template))


async def _read_concurrently[T](
    read: Callable[[str], Awaitable[T | None]], names: Iterable[str]
) -> dict[str, T]:
    turns = asyncio.Semaphore(AT_ONCE)

    async def read_with_limit(name: str) -> tuple[str, T | None]:
        async with turns:
            return name, await read(name)

    found = await asyncio.gather(*map(read_with_limit, names))
    return {name: value for name, value in found if value is not None}


def _as_written(template: Template) -> TemplateContent:
    return TemplateContent(
        default_locale=template.default_locale,
        content=msgspec.convert(msgspec.to_builtins(template.content), dict[Locale, LocalContent]),
        category=template.category,
        when_ambiguous=template.when_ambiguous,
        schema=template.schema,
        sample=template.sample,
        channels=template.channels,
        fallback=template.fallback,
        expires_after=template.expires_after or None,
    )


class SyncState:
    """Entity tags by server and path, in a file of the folder.

    The file belongs to one working copy and not into git. Without it, as in a fresh checkout, the server's
    hashes of the last push decide.
    """

    def __init__(self, root: Path, url: str) -> None:
        self._file = root / FILE
        self._url = url.rstrip("/")
        try:
            self._all = msgspec.json.decode(self._file.read_bytes(), type=dict[str, dict[str, str]])
        except OSError, msgspec.DecodeError:
            self._all = {}
        self._tags = self._all.setdefault(self._url, {})
        self.synced_before = frozenset(self._tags)
        """The paths that an earlier command has pulled or pushed in this working copy."""

    def tag(self, path: str) -> str | None:
        """The tag of `path` when both sides were last equal; None if that is unknown."""
        tag = self._tags.get(path)
        return tag and uncompressed_tag(tag)  # the file may contain a tag that a proxy has changed

    def record(self, path: str, etag: str | None) -> None:
        """Record that both sides of `path` are equal now."""
        if etag is not None:
            self._tags[path] = etag

    def save(self) -> None:
        """Write the file, if there is anything to store."""
        if not self._tags:
            return
        is_new = not self._file.exists()
        text = msgspec.json.format(msgspec.json.encode(self._all, order="sorted")).decode()
        Folder(self._file.parent).write(FILE, f"{text}\n")
        if is_new:  # only then, so that a line that was deleted does not come back
            self._keep_out_of_git()

    def _keep_out_of_git(self) -> None:
        file = self._file.with_name(_IGNORED)
        with suppress(OSError):  # the templates are in sync, so the command must not fail
            before = file.read_bytes() if file.exists() else b""
            if FILE.encode() not in before:
                line_end = b"\n" if before and not before.endswith(b"\n") else b""
                file.write_bytes(before + line_end + f"{FILE}\n".encode())

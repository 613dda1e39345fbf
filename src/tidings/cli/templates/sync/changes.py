"""Finds and prints the changes that a push would make on a server."""

import difflib
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum

from tidings.cli.templates.files.content import files_of, normal_lines, same_meaning
from tidings.cli.templates.files.faults import InvalidFiles
from tidings.cli.templates.files.folder import PARTIALS, Contents
from tidings.cli.templates.files.names import stands_alone
from tidings.cli.templates.printer import Printer
from tidings.cli.templates.sync.server import Published, ServerTemplates
from tidings.contracts.templates import TemplateContent


class Kind(StrEnum):
    """The reason for pushing something, in the words that are printed."""

    NEW = "is new"
    CHANGED = "differs"
    OUTDATED = "is the same, but was published with other partials"
    """The template's own files are the same, but a partial it was published with has changed."""


_STYLES = {"+": "green", "-": "red", "@": "cyan"}


@dataclass(frozen=True, slots=True)
class FileChange:
    """A file before and after the change; None if it does not exist."""

    path: str
    before: str | None
    after: str | None


@dataclass(frozen=True, slots=True)
class Change:
    """The change that a push would make to one template or partial. `etag` names the replaced version."""

    path: str
    kind: Kind
    files: list[FileChange]
    etag: str | None = None

    @property
    def partial(self) -> str | None:
        """The name of the partial, if it is one."""
        folder, _, name = self.path.partition("/")
        return name if folder == PARTIALS and name else None


def changes(contents: Contents, server: ServerTemplates) -> Iterator[Change]:
    """The changes, partials first, because templates are published with the partials of that time."""
    for name, source in sorted(contents.partials.items()):
        stored = server.partials.get(name)
        before = normal_lines(stored.value.source) if stored else None
        if before != source:
            file = FileChange(contents.partial_files[name], before, source)
            kind, etag = (Kind.CHANGED, stored.etag) if stored else (Kind.NEW, None)
            yield Change(f"{PARTIALS}/{name}", kind, [file], etag)
    for template_id, content in sorted(contents.templates.items()):
        change = _template(template_id, content, server.templates.get(template_id), contents.partials)
        if change is not None:
            yield change


def _template(
    template_id: str, content: TemplateContent, stored: Published | None, partials: dict[str, str]
) -> Change | None:
    after = files_of(content)
    before = {} if stored is None else _files_on_server(stored.content)
    files = [
        FileChange(f"{template_id}/{name}", before.get(name), after.get(name))
        for name in sorted(before.keys() | after.keys())
        if not _same(name, before, after)
    ]
    if stored is None:
        return Change(template_id, Kind.NEW, files)
    if files:
        return Change(template_id, Kind.CHANGED, files, stored.etag)
    used = stored.partials.items()
    if any(partials.get(name, normal_lines(source)) != normal_lines(source) for name, source in used):
        return Change(template_id, Kind.OUTDATED, [], stored.etag)
    return None


def _files_on_server(content: TemplateContent) -> dict[str, str]:
    try:
        return files_of(content)
    except InvalidFiles:
        # Files cannot express a template that was written through the API, so all of it is replaced.
        return {}


def _same(name: str, before: dict[str, str], after: dict[str, str]) -> bool:
    if name not in before or name not in after:
        return False
    return same_meaning(name, before[name], after[name], alone=stands_alone(name, after))


def show_change(printer: Printer, change: Change) -> None:
    """Print a change with its unified diffs."""
    printer.print(f"{change.path} {change.kind}", "bold")
    for file in change.files:
        names = (f"{file.path} (server)", f"{file.path} (folder)")
        for line in difflib.unified_diff(_lines(file.before), _lines(file.after), *names, lineterm=""):
            printer.print(line, "bold" if line.startswith(("--- ", "+++ ")) else _STYLES.get(line[:1], ""))


def _lines(text: str | None) -> list[str]:
    if not text:
        return []
    *lines, last = text.split("\n")
    return [*lines, f"{last} (no line end)"] if last else lines

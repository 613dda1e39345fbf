"""Finds and prints the changes that a push would make on a server."""

import difflib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum

from tidings.cli.templates.files.content import files_of, normal_lines, same_meaning
from tidings.cli.templates.files.faults import InvalidFiles
from tidings.cli.templates.files.folder import PARTIALS, Contents
from tidings.cli.templates.files.names import stands_alone
from tidings.cli.templates.printer import Printer
from tidings.cli.templates.sync.hashes import hash_of, hashes_in, partial_in
from tidings.cli.templates.sync.server import Published, ServerTemplates
from tidings.contracts.templates import TemplateContent
from tidings.templates.compiling.content import prepared_source


class Kind(StrEnum):
    """How the folder differs from the server, in the words that are printed."""

    NEW = "is new"
    CHANGED = "differs"
    OUTDATED = "was published with other partials"
    """The template's own text stays, but a partial that it was published with has changed."""
    EDITED = "has a newer edit on the server, which stays"
    """The files have not changed since the last push, so they are not pushed."""
    BOTH_CHANGED = "has changed here and on the server"
    ARCHIVED = "is archived on the server, and cannot be pushed"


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
        return partial_in(self.path)

    @property
    def publishes(self) -> bool:
        """Whether a push tries to store something."""
        return self.kind not in {Kind.ARCHIVED, Kind.EDITED}

    def removed_lines(self) -> Iterator[str]:
        """The server's lines that the change removes, each after the name of its file."""
        for file in self.files:
            before = _split_lines(file.before)
            steps = difflib.SequenceMatcher(None, before, _split_lines(file.after)).get_opcodes()
            for step, begin, end, *_ in steps:
                if step != "equal":
                    yield from (f"{file.path}: {line.strip()}" for line in before[begin:end] if line.strip())


def changes(contents: Contents, server: ServerTemplates, pushed: Mapping[str, str]) -> Iterator[Change]:
    """The changes, partials first, because templates are published with the partials of that time.

    `pushed` are the hashes of the last push, by path. Without one, the folder counts as the newer side.
    """
    partials = dict(contents.partials)
    for name, source in sorted(contents.partials.items()):
        path = f"{PARTIALS}/{name}"
        stored = server.partials.get(name)
        before = normal_lines(stored.value.source) if stored else None
        if before == source:
            continue
        kind = Kind.NEW if before is None else _which_changed(pushed.get(path), before, source)
        if kind is Kind.EDITED:
            del partials[name]  # its editor decides when templates get it
        file = FileChange(contents.partial_files[name], before, source)
        yield Change(path, kind, [file], stored.etag if stored else None)
    for template_id, content in sorted(contents.templates.items()):
        if template_id in server.archived:
            yield Change(template_id, Kind.ARCHIVED, [])
            continue
        stored_template = server.templates.get(template_id)
        change = template_change(template_id, content, stored_template, pushed.get(template_id))
        if change is not None:
            yield change
        is_kept = change is None or change.kind is Kind.EDITED
        if stored_template and is_kept and _has_other_partials(stored_template, partials):
            yield Change(template_id, Kind.OUTDATED, [], stored_template.etag)


def template_change(
    template_id: str, content: TemplateContent, stored: Published | None, pushed: str | None
) -> Change | None:
    """How the files of a template differ from the server's version; None if they do not."""
    after = files_of(content)
    before = {} if stored is None else _files_on_server(stored.content)
    files = [
        FileChange(f"{template_id}/{name}", before.get(name), after.get(name))
        for name in sorted(before.keys() | after.keys())
        if not _is_unchanged(name, before, after)
    ]
    if stored is None:
        return Change(template_id, Kind.NEW, files)
    return Change(template_id, _which_changed(pushed, before, after), files, stored.etag) if files else None


def _which_changed(
    pushed: str | None, on_server: str | Mapping[str, str], in_folder: str | Mapping[str, str]
) -> Kind:
    """Compare two sides that differ with the hash of the last push."""
    if pushed is None:
        return Kind.CHANGED
    hashes = hashes_in(pushed)
    if hash_of(in_folder) in hashes:
        return Kind.EDITED
    return Kind.CHANGED if hashes[0] == hash_of(on_server) else Kind.BOTH_CHANGED


def _has_other_partials(stored: Published, partials: Mapping[str, str]) -> bool:
    """A version keeps an included partial as it was written, and an imported one in the engine's form."""
    return any(
        normal_lines(source) not in {partials[name], prepared_source(partials[name], markup=True)}
        for name, source in stored.partials.items()
        if name in partials
    )


def _files_on_server(content: TemplateContent) -> dict[str, str]:
    try:
        return files_of(content)
    except InvalidFiles:
        # Files cannot express a template that was written through the API, so all of it is replaced.
        return {}


def _is_unchanged(name: str, before: dict[str, str], after: dict[str, str]) -> bool:
    if name not in before or name not in after:
        return False
    return same_meaning(name, before[name], after[name], alone=stands_alone(name, after))


def show_change(printer: Printer, change: Change) -> None:
    """Print a change with its unified diffs."""
    printer.print(f"{change.path} {change.kind}", "bold")
    for file in change.files:
        names = (f"{file.path} (server)", f"{file.path} (folder)")
        for line in difflib.unified_diff(
            _split_lines(file.before), _split_lines(file.after), *names, lineterm=""
        ):
            printer.print(line, "bold" if line.startswith(("--- ", "+++ ")) else _STYLES.get(line[:1], ""))


def _split_lines(text: str | None) -> list[str]:
    if not text:
        return []
    *lines, last = text.split("\n")
    return [*lines, f"{last} (no line end)"] if last else lines

"""`tidings templates push`: publishes the templates in a folder."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace

import msgspec

from tidings.cli.templates.files.content import files_of
from tidings.cli.templates.files.faults import FileFault, InvalidFiles
from tidings.cli.templates.files.folder import PARTIALS, Contents
from tidings.cli.templates.files.locations import fault_at
from tidings.cli.templates.files.requirements import Requirements, requirements_of
from tidings.cli.templates.local_template import LocalTemplate, find_broken_partials
from tidings.cli.templates.printer import Printer
from tidings.cli.templates.sync.changes import Change, Kind, changes, show_change, template_change
from tidings.cli.templates.sync.hashes import hash_of, save_hashes, with_working_copy
from tidings.cli.templates.sync.server import ServerTemplates, SyncState
from tidings.client.api.authoring import AuthoringClient
from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.contracts.templates import NewTemplate, TemplateContent
from tidings.kit.errors import Problem
from tidings.kit.ids import uuid_of
from tidings.rendering.faults import split_line_number
from tidings.templates.catalogue.protection import lost_protection

MAX_LOST_LINES = 20

_CHANGED_MEANWHILE = "changed_meanwhile"
_PULL_FIRST = (
    "was changed on the server since your last pull or push. Commit your files first, because "
    "`tidings templates pull` overwrites them. Then pull and bring both together, or overwrite the server's "
    "with push --force. If this is CI, remove .synced.json from git"
)
_KEPT = (
    "was not pushed, because the server has a newer edit and the files have not changed since the last push. "
    "Get the edit with `tidings templates pull`, or overwrite it with push --force"
)
_OVERWRITES = "has changed here and on the server since the last push. The files overwrite the server's edit"
_REPLACES = (
    "was last published by {}, and no earlier push is known. The files overwrite that version, which stays "
    "in the history"
)
_ARCHIVED = (
    "is archived, so it was not pushed. Restore it in the console or with POST /v1/templates/{}/restore, or "
    "delete its folder"
)
_HAS_DRAFT = "has a draft on the server without this change. Publishing that draft would undo it"


@dataclass(slots=True)
class Pushed:
    """The result of a push. `overwritten` are the paths at which it replaced a colleague's edit."""

    done: int = 0
    overwritten: list[str] = field(default_factory=list)
    faults: list[FileFault] = field(default_factory=list)
    requirements: dict[str, Requirements] = field(default_factory=dict)
    """The requirements of the folder's templates, as the server has them after the push."""


@dataclass(frozen=True, slots=True, eq=False, repr=False, kw_only=True)
class TemplatePush:
    """A push from a folder to a server. Both were read before."""

    authoring: AuthoringClient
    contents: Contents
    server: ServerTemplates
    synced: SyncState
    printer: Printer
    force: bool
    note: str | None = None

    def plan(self) -> Sequence[Change]:
        """The changes, in the order of the push. Equal templates are recorded as in sync."""
        # A working copy that has pulled or pushed knows better than the server which version it is based on.
        hashes = self.server.hashes.items()
        pushed = {path: one for path, one in hashes if not (self.force or self.synced.tag(path))}
        found = list(changes(self.contents, self.server, pushed))
        differing = {change.path for change in found}
        for template_id, published in self.server.templates.items():
            if template_id in self.contents.templates and template_id not in differing:
                self.synced.record(template_id, published.etag)
        for name, partial in self.server.partials.items():
            if name in self.contents.partials and f"{PARTIALS}/{name}" not in differing:
                self.synced.record(f"{PARTIALS}/{name}", partial.etag)
        return found

    def find_faults(self, plan: Sequence[Change]) -> list[FileFault]:
        """The errors in the files, and those for which the server would reject a template of the plan."""
        changed = [change for change in plan if change.publishes]
        partials = {name: one.value.source for name, one in self.server.partials.items()}
        partials |= {one.partial: self.contents.partials[one.partial] for one in changed if one.partial}
        templates = {one.path: self._content_for(one) for one in changed if not one.partial}
        after_push = replace(self.contents, templates=templates, partials=partials)
        faults = [*self.contents.faults, *find_broken_partials(self.contents)]
        broken = {fault.path for fault in faults}
        for template_id in templates:
            try:
                LocalTemplate.compile(template_id, after_push).check_sample()
            except InvalidFiles as found:
                faults += [fault for fault in found.faults if fault.path not in broken]
        return [*dict.fromkeys(faults)]

    async def run(self, plan: Sequence[Change]) -> Pushed:
        """Print and push each change, unless a file has an error. A conflict only stops its own change."""
        pushed = Pushed(faults=self.find_faults(plan), requirements=self.server.requirements())
        if pushed.faults:
            self.printer.remark("Nothing was pushed, because the files have errors.")
            return pushed
        differing = {change.path for change in plan if change.kind is not Kind.OUTDATED}
        try:
            for change in plan:
                self.announce(change)
                if change.kind is Kind.EDITED:
                    continue
                faults = await self._try_change(change, pushed)
                pushed.faults += faults
                pushed.done += not faults
                if not faults and self.replaced_edit(change):
                    pushed.overwritten.append(change.path)
                if not faults and change.kind is not Kind.OUTDATED:
                    differing.remove(change.path)
        finally:
            self.synced.save()
        await self._save_hashes(differing)
        return pushed

    def announce(self, change: Change) -> None:
        """Print a change, and what it means for the work of colleagues on the server."""
        if change.kind is Kind.EDITED:
            self.printer.warning(FileFault(change.path, _KEPT))
            return
        show_change(self.printer, change)
        if warning := self.replaced_edit(change):
            self.printer.warning(warning)
            self._show_lost_lines(change)
        if change.files and change.path in self.server.drafts:
            self.printer.warning(FileFault(change.path, _HAS_DRAFT))

    def replaced_edit(self, change: Change) -> FileFault | None:
        """The warning if a change replaces a colleague's edit although the push is not forced."""
        if change.kind is Kind.BOTH_CHANGED:
            undo = "and a partial has no history" if change.partial else "which stays in the history"
            return FileFault(change.path, f"WARNING: {_OVERWRITES}, {undo}")
        if colleague := self._colleague_before_first_push(change):
            return FileFault(change.path, f"WARNING: {_REPLACES.format(colleague)}")
        return None

    def _show_lost_lines(self, change: Change) -> None:
        lines = [*change.removed_lines()]
        if not lines:
            self.printer.remark("  The files only add lines, which may be those that the edit has deleted.")
            return
        self.printer.remark("  These lines on the server are lost:")
        for line in lines[:MAX_LOST_LINES]:
            self.printer.remark(f"    {line}")
        if len(lines) > MAX_LOST_LINES:
            self.printer.remark(f"    and {len(lines) - MAX_LOST_LINES} more, which the differences show")

    def _colleague_before_first_push(self, change: Change) -> str | None:
        """The name of the colleague whose version a change replaces, if no push or pull is remembered."""
        is_known = change.path in self.server.hashes or self.synced.tag(change.path)
        before = self.server.templates.get(change.path)
        if self.force or is_known or change.kind is not Kind.CHANGED or before is None:
            return None
        author = before.published_by
        return author if author and uuid_of(author) is None else None  # a push is signed with its key's id

    def overwrites(self, change: Change) -> FileFault | None:
        """The error if a change would overwrite another change since the last sync."""
        known = self.synced.tag(change.path)
        if self.force or change.kind is not Kind.CHANGED or known in {None, change.etag}:
            return None
        return FileFault(change.path, _PULL_FIRST)

    def losses(self, change: Change) -> list[FileFault]:
        """The warnings that the server would give, because a change removes a protection."""
        if change.kind in {Kind.EDITED, Kind.OUTDATED}:
            return []
        before = self.server.templates.get(change.path)
        lost = lost_protection(before.content, self.contents.templates[change.path]) if before else []
        return [fault_at(self.contents, change.path, one.field, one.message) for one in lost]

    async def _save_hashes(self, differing: Collection[str]) -> None:
        """Let the server remember the files whose content it has now, also those that needed no push."""
        known = self.server.hashes
        hashes = {f"{PARTIALS}/{name}": hash_of(source) for name, source in self.contents.partials.items()}
        hashes |= {name: hash_of(files_of(content)) for name, content in self.contents.templates.items()}
        for path in self.synced.synced_before & known.keys() & hashes.keys():
            hashes[path] = with_working_copy(known[path], hashes[path])
        new = {path: one for path, one in hashes.items() if path not in differing and known.get(path) != one}
        try:
            await save_hashes(self.authoring, new)
        except (RemoteProblem, RemoteUnavailable) as error:
            self.printer.remark(f"The server cannot remember this push, so push again later: {error}")

    async def _try_change(self, change: Change, pushed: Pushed) -> list[FileFault]:
        if change.kind is Kind.ARCHIVED:
            return [FileFault(change.path, _ARCHIVED.format(change.path))]
        if overwritten := self.overwrites(change):
            return [overwritten]
        try:
            etag, result = await self._apply_change(change, pushed)
        except RemoteProblem as refused:
            if refused.problem.code == _CHANGED_MEANWHILE:
                return [FileFault(change.path, _PULL_FIRST)]
            return self._locate_faults(change, refused.problem)
        # A template that only got new partials may still have an edit that the folder lacks.
        if change.kind is not Kind.OUTDATED or self._is_in_folder(change.path):
            self.synced.record(change.path, etag)
        self.printer.print(f"{change.path}: {result}", "green")
        return []

    def _is_in_folder(self, template_id: str) -> bool:
        """Whether the folder has the content that the server had before this push."""
        return not template_change(
            template_id, self.contents.templates[template_id], self.server.templates[template_id], None
        )

    async def _apply_change(self, change: Change, pushed: Pushed) -> tuple[str | None, str]:
        condition = None if self.force else change.etag
        if change.partial is not None:
            source = self.contents.partials[change.partial]
            stored = await self.authoring.put_partial(change.partial, source, if_match=condition)
            return stored.etag, "stored"
        content = self._content_for(change)
        if change.kind is Kind.NEW and change.path not in self.server.drafts:
            new = NewTemplate(id=change.path, note=self.note, **msgspec.structs.asdict(content))
            made = await self.authoring.create(new)
        else:
            made = await self.authoring.publish(change.path, content, note=self.note, if_match=condition)
        pushed.requirements[change.path] = requirements_of(made.value)
        for warning in made.value.warnings:
            self.printer.warning(fault_at(self.contents, change.path, warning.field, warning.message))
        return made.etag, f"published as version {made.value.version}"

    def _content_for(self, change: Change) -> TemplateContent:
        if change.kind is Kind.OUTDATED and not self._is_in_folder(change.path):
            return self.server.templates[change.path].content
        return self.contents.templates[change.path]

    def _locate_faults(self, change: Change, problem: Problem) -> list[FileFault]:
        path = change.path
        partial = change.partial
        if partial is not None:
            path = self.contents.partial_files[partial]
            faults = [
                FileFault(path, one.message, split_line_number(one.message)[0]) for one in problem.errors
            ]
        else:
            faults = [fault_at(self.contents, path, one.field, one.message) for one in problem.errors]
            faults = list(dict.fromkeys(faults))
        return faults or [FileFault(path, f"{problem.detail} ({problem.code})")]

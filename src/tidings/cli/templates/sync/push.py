"""`tidings templates push`: publishes the templates in a folder."""

from collections.abc import Sequence
from dataclasses import dataclass, field

import msgspec

from tidings.cli.templates.files.faults import FileFault
from tidings.cli.templates.files.folder import PARTIALS, Contents
from tidings.cli.templates.files.places import fault_at
from tidings.cli.templates.printer import Printer
from tidings.cli.templates.sync.changes import Change, Kind, changes, show_change
from tidings.cli.templates.sync.server import ServerTemplates
from tidings.cli.templates.sync.synced import Synced
from tidings.client.api.authoring import AuthoringClient
from tidings.client.http import RemoteProblem
from tidings.contracts.templates import NewTemplate
from tidings.kit.errors import Problem
from tidings.rendering.faults import without_place

_CHANGED_MEANWHILE = "changed_meanwhile"
_PULL_FIRST = (
    "was changed on the server since your last pull or push. Keep the folder in git, run "
    "`tidings templates pull` and bring both together, or overwrite the server's with push --force"
)


@dataclass(slots=True)
class Pushed:
    """The result of a push."""

    done: int = 0
    faults: list[FileFault] = field(default_factory=list)


class TemplatePush:
    """A push from a folder to a server. Both were read before."""

    def __init__(
        self,
        *,
        authoring: AuthoringClient,
        contents: Contents,
        server: ServerTemplates,
        synced: Synced,
        printer: Printer,
        force: bool,
        note: str | None = None,
    ) -> None:
        self._authoring = authoring
        self._contents = contents
        self._server = server
        self._synced = synced
        self._printer = printer
        self._force = force
        self._note = note

    def plan(self) -> Sequence[Change]:
        """The changes, in the order of the push. Equal templates are recorded as in sync."""
        found = list(changes(self._contents, self._server))
        differing = {change.path for change in found}
        for template_id, published in self._server.templates.items():
            if template_id in self._contents.templates and template_id not in differing:
                self._synced.record(template_id, published.etag)
        for name, partial in self._server.partials.items():
            if name in self._contents.partials and f"{PARTIALS}/{name}" not in differing:
                self._synced.record(f"{PARTIALS}/{name}", partial.etag)
        return found

    async def run(self, plan: Sequence[Change]) -> Pushed:
        """Print and push each change. If one is rejected, the others continue."""
        pushed = Pushed()
        try:
            for change in plan:
                show_change(self._printer, change)
                faults = await self._try(change)
                pushed.faults += faults
                pushed.done += not faults
        finally:
            self._synced.save()
        return pushed

    def overwrites(self, change: Change) -> FileFault | None:
        """The error if a change would overwrite another change since the last sync."""
        known = self._synced.tag(change.path)
        if self._force or change.kind is not Kind.CHANGED or known in {None, change.etag}:
            return None
        return FileFault(change.path, _PULL_FIRST)

    async def _try(self, change: Change) -> list[FileFault]:
        overwritten = self.overwrites(change)
        if overwritten:
            return [overwritten]
        try:
            etag, result = await self._make(change)
        except RemoteProblem as refused:
            if refused.problem.code == _CHANGED_MEANWHILE:
                return [FileFault(change.path, _PULL_FIRST)]
            return self._faults(change, refused.problem)
        self._synced.record(change.path, etag)
        self._printer.print(f"{change.path}: {result}", "green")
        return []

    async def _make(self, change: Change) -> tuple[str | None, str]:
        condition = None if self._force else change.etag
        if change.partial is not None:
            source = self._contents.partials[change.partial]
            stored = await self._authoring.put_partial(change.partial, source, if_match=condition)
            return stored.etag, "stored"
        content = self._contents.templates[change.path]
        before = self._server.templates.get(change.path)
        if before and before.content.channels and not content.channels:
            content = msgspec.structs.replace(content, channels=[])  # the server would keep them
        if change.kind is Kind.NEW and change.path not in self._server.drafts:
            new = NewTemplate(id=change.path, note=self._note, **msgspec.structs.asdict(content))
            made = await self._authoring.create(new)
        else:
            made = await self._authoring.publish(change.path, content, note=self._note, if_match=condition)
        for warning in made.value.warnings:
            self._printer.warning(fault_at(self._contents, change.path, warning.field, warning.message))
        return made.etag, f"published as version {made.value.version}"

    def _faults(self, change: Change, problem: Problem) -> list[FileFault]:
        path, partial = change.path, change.partial
        if partial is not None:
            path = self._contents.partial_files[partial]
            faults = [FileFault(path, one.message, without_place(one.message)[0]) for one in problem.errors]
        else:
            faults = [fault_at(self._contents, path, one.field, one.message) for one in problem.errors]
            faults = list(dict.fromkeys(faults))
        return faults or [FileFault(path, f"{problem.detail} ({problem.code})")]

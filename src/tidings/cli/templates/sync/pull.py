"""`tidings templates pull`: writes the published templates to files."""

from collections.abc import Iterator

from tidings.cli.templates.files.content import files_of, normal_lines, same_meaning
from tidings.cli.templates.files.faults import FileFault, InvalidFiles
from tidings.cli.templates.files.folder import PARTIALS, Folder
from tidings.cli.templates.files.names import stands_alone
from tidings.cli.templates.sync.server import ServerTemplates, SyncState
from tidings.contracts.templates import TemplateContent


class TemplatePull:
    """A pull into a folder. Files with the same content do not change, and keep their comments."""

    def __init__(self, folder: Folder, synced: SyncState) -> None:
        self._folder = folder
        self._synced = synced
        self.faults: list[FileFault] = []

    def run(self, server: ServerTemplates) -> Iterator[str]:
        """Write the files that differ; yields a line for each file."""
        for name, partial in sorted(server.partials.items()):
            yield from self._write_partial(name, normal_lines(partial.value.source))
            self._synced.record(f"{PARTIALS}/{name}", partial.etag)
        for template_id, published in sorted(server.templates.items()):
            try:
                yield from self._write_template(template_id, published.content)
            except InvalidFiles as found:
                self.faults += [fault.within(template_id) for fault in found.faults]
            else:
                self._synced.record(template_id, published.etag)
        self._synced.save()

    def _write_partial(self, name: str, source: str) -> Iterator[str]:
        existing = self._folder.texts(PARTIALS)
        ending = "mjml" if "<mj" in source else "html"
        path = next(
            (file for file in (f"{name}.mjml", f"{name}.html") if file in existing), f"{name}.{ending}"
        )
        if existing.get(path) != source:
            yield from self._write_file(f"{PARTIALS}/{path}", source, new=path not in existing)

    def _write_template(self, template_id: str, content: TemplateContent) -> Iterator[str]:
        if template_id == PARTIALS:
            message = "is the folder of the partials, so a template with this id cannot be written"
            raise InvalidFiles(FileFault(PARTIALS, message))
        files = files_of(content)
        existing = self._folder.texts(template_id)
        for name, text in files.items():
            alone = stands_alone(name, files)
            if name not in existing or not same_meaning(name, existing[name], text, alone=alone):
                yield from self._write_file(f"{template_id}/{name}", text, new=name not in existing)
        for name in existing.keys() - files.keys():
            self._folder.remove(f"{template_id}/{name}")
            yield f"removed  {template_id}/{name}"

    def _write_file(self, path: str, text: str, *, new: bool) -> Iterator[str]:
        self._folder.write(path, text)
        yield f"{'added' if new else 'changed'}  {path}"

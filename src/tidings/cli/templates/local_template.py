"""Compiles and renders a template from a folder, in the same way as the server."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from msgspec.structs import replace

from tidings.cli.templates.files.faults import FileFault, InvalidFiles
from tidings.cli.templates.files.folder import Contents
from tidings.cli.templates.files.locations import fault_at
from tidings.contracts.contents import Rendered
from tidings.contracts.templates import CompiledTemplate, TemplateContent
from tidings.kit.errors import FieldFault, Unprocessable
from tidings.rendering.faults import split_line_number
from tidings.templates.compiling.rules import check_partial, compile_checked
from tidings.templates.previews.rendered import preview
from tidings.templates.publishing.samples import check_sample

NEXT = 1
"""Files have no version, so this replaces the version number."""


@dataclass(frozen=True, slots=True)
class LocalTemplate:
    """A compiled template, with its folder."""

    id: str
    folder: Contents
    content: TemplateContent
    compiled: CompiledTemplate

    @classmethod
    def compile(cls, template_id: str, contents: Contents) -> LocalTemplate:
        """Compile the template, with the folder's partials.

        Raises:
            Faulty: it does not compile, or a part is missing.
        """
        content = contents.templates[template_id]
        try:
            compiled = compile_checked(content, contents.partials)
        except Unprocessable as error:
            raise _build_files_error(template_id, contents, error.errors) from error
        return cls(template_id, contents, content, compiled.template(template_id, NEXT, content))

    def check_sample(self) -> None:
        """Render the sample, as publishing does.

        Raises:
            InvalidFiles: the template fails with its sample.
        """
        try:
            check_sample(self.compiled, self.content.sample)
        except Unprocessable as error:
            raise _build_files_error(self.id, self.folder, error.errors) from error

    def render(self, locale: str | None, variables: Mapping[str, Any] | None = None) -> Rendered:
        """Render every channel in one language. `variables` override the sample's.

        Raises:
            Faulty: a value is invalid or missing.
        """
        values = {**self.content.sample, **(variables or {})}
        try:
            rendered = preview(self.compiled, values, locale)
        except Unprocessable as error:
            raise _build_files_error(self.id, self.folder, error.errors) from error
        if self.compiled.category == "marketing":
            return rendered
        # Only the server knows whether recipients can turn another category off.
        warnings = [one for one in rendered.warnings if one.code != "missing_unsubscribe_link"]
        return replace(rendered, warnings=warnings)


def find_broken_partials(contents: Contents) -> Iterator[FileFault]:
    """Errors in the folder's partials, whether or not a template uses them."""
    for name, source in contents.partials.items():
        try:
            check_partial(source)
        except Unprocessable as error:
            for fault in error.errors:
                line, text = split_line_number(fault.message)
                yield FileFault(contents.partial_files[name], text, line)


def _build_files_error(template_id: str, folder: Contents, errors: Sequence[FieldFault]) -> InvalidFiles:
    places = ((error.field.replace("$.variables", "$.sample", 1), error.message) for error in errors)
    return InvalidFiles(*(fault_at(folder, template_id, path, message) for path, message in places))


def fault_of(template: LocalTemplate, path: str, message: str) -> FileFault:
    """Convert a message about a template's body to one about its files."""
    return fault_at(template.folder, template.id, path, message)

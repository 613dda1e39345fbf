"""`tidings templates lint`: finds errors that a server would reject, and probable mistakes."""

from collections.abc import Iterator, Mapping
from pathlib import Path

import click

from tidings.cli.errors import CannotContinue
from tidings.cli.output import counted, exit_unless
from tidings.cli.templates.files.faults import FileFault, InvalidFiles
from tidings.cli.templates.files.folder import Folder, folder_option, only_argument
from tidings.cli.templates.files.names import ABOUT
from tidings.cli.templates.files.requirements import FILE, Requirements, requirements_of, save_requirements
from tidings.cli.templates.local_template import LocalTemplate, fault_of, find_broken_partials
from tidings.cli.templates.printer import Printer
from tidings.contracts.codes import Channel
from tidings.rendering import TemplateReader
from tidings.rendering.locales import nearest_locale
from tidings.templates.previews.defaults import missing_defaults
from tidings.templates.publishing.advice import delivery_warnings


@click.command()
@only_argument
@folder_option
def lint(*, only: tuple[str, ...], folder: Path) -> None:
    """Check the files, and render each template with its sample.

    This needs no server. Exits with code 1 if a file has errors. If the folder has a test-double.json, it is
    brought up to date, so that your unit tests see your changes.
    """
    printer = Printer(folder)
    contents = Folder(folder).read(only)
    faults = dict.fromkeys([*contents.faults, *find_broken_partials(contents)])
    broken = {fault.path for fault in faults}
    warnings = list[FileFault]()
    requirements = dict[str, Requirements]()
    with printer.progress("checking", len(contents.templates)) as advance:
        for template_id in contents.templates:
            try:
                template = LocalTemplate.compile(template_id, contents)
                requirements[template_id] = requirements_of(template.compiled)
                template.check_sample()
                warnings += dict.fromkeys(
                    [*_find_missing_languages(template), *_find_render_warnings(template)]
                )
            except InvalidFiles as found:
                # A broken partial is one error, however many templates use the partial.
                faults |= dict.fromkeys(fault for fault in found.faults if fault.path not in broken)
            advance()
    printer.faults(faults)
    for warning in warnings:
        printer.warning(warning)
    _update_requirements(Folder(folder), requirements, printer)
    counts = ((len(contents.files), "template"), (len(faults), "error"), (len(warnings), "warning"))
    printer.print(", ".join(counted(count, noun) for count, noun in counts))
    exit_unless(not faults)


def _update_requirements(folder: Folder, found: Mapping[str, Requirements], printer: Printer) -> None:
    try:
        if (folder.root / FILE).exists() and save_requirements(folder, found):
            printer.print(f"changed  {FILE}")
    except CannotContinue as error:  # a read-only folder can still be checked
        printer.remark(f"{FILE} is out of date. {error}")


def _find_render_warnings(template: LocalTemplate) -> Iterator[FileFault]:
    """Warnings from rendering every language with the sample."""
    for warning in (
        *missing_defaults(template.compiled, template.content.sample),
        *delivery_warnings(template.content),
    ):
        yield fault_of(template, warning.field, f"{warning.message} ({warning.code})")
    required = {name for names in template.compiled.variables.values() for name in names}
    required.difference_update(template.compiled.provided)
    if required and not template.content.sample:
        message = (
            f"has no sample, so the template was not rendered. Add values for {', '.join(sorted(required))}"
        )
        yield FileFault(f"{template.id}/{ABOUT}", message)
        for warning in TemplateReader(template.compiled.forms).warnings():
            yield fault_of(template, warning.field, f"{warning.message} ({warning.code})")
        return
    for locale in template.content.content:
        for warning in template.render(locale).warnings:
            path = warning.field.replace("$.variables", "$.sample", 1)
            yield fault_of(template, path, f"{warning.message} ({warning.code})")


def _find_missing_languages(template: LocalTemplate) -> Iterator[FileFault]:
    """Languages that one channel has and another lacks. Their readers get the default language."""
    languages = template.content.content
    for channel in Channel:
        present = {locale for locale, local in languages.items() if getattr(local, channel) is not None}
        lacking = [locale for locale in languages if nearest_locale(locale, tuple(present)) is None]
        if present and lacking:
            message = f"the {channel} is missing in {', '.join(lacking)}, but other channels have it"
            yield FileFault(f"{template.id}/{ABOUT}", message)

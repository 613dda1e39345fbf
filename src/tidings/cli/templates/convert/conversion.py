"""`tidings templates convert`: writes converted templates to files."""

import re
from collections.abc import Sequence
from html import unescape
from pathlib import Path

import click

from tidings.cli.output import counted, exit_unless
from tidings.cli.templates.convert.exports import Export, ExportedText, read_exports
from tidings.cli.templates.files.content import files_of
from tidings.cli.templates.files.faults import FileFault, InvalidFiles
from tidings.cli.templates.files.folder import PARTIALS, Folder, folder_option
from tidings.cli.templates.files.names import ABOUT
from tidings.cli.templates.local_template import LocalTemplate
from tidings.cli.templates.printer import Printer
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.templates import TemplateContent
from tidings.rendering.handlebars.translation import Dialect, dialect_of, translate

_TITLE = re.compile(r"<title[^<>]*+>([^<]*+)</title>", re.IGNORECASE)


@click.command()
@click.argument("paths", nargs=-1, required=True, type=click.Path(path_type=Path, exists=True))
@click.option(
    "--from",
    "dialect",
    type=click.Choice(["sendgrid", "postmark"]),
    help="Provider whose Handlebars the files use. [default: detected from the files]",
)
@click.option(
    "--subject", help="Subject of the emails. [default: the exported subject, or the title of the page]"
)
@click.option(
    "--locale",
    metavar="TAG",
    default="en",
    show_default=True,
    help="Language of the files, as a BCP 47 tag such as pt-BR.",
)
@click.option("--partials", is_flag=True, help="Convert the files to partials, which templates can include.")
@folder_option
def convert(
    *,
    paths: tuple[Path, ...],
    dialect: Dialect | None,
    subject: str | None,
    locale: str,
    partials: bool,
    folder: Path,
) -> None:
    """Convert templates from SendGrid or Postmark to files.

    PATHS are html, txt or mjml files, responses of the providers' APIs as .json, or a folder from
    `postmark templates pull`. If something has no equivalent, this prints its line, does not write the
    template, and exits with code 1.
    """
    printer = Printer()
    output = Folder(folder)
    faults = list[FileFault]()
    written = list[str]()
    for export in read_exports(paths, partials=partials):
        try:
            files = _files(export, output, dialect or export.dialect, subject, locale)
        except InvalidFiles as found:
            faults += found.faults
            continue
        for path, text in files.items():
            output.write(path, text)
            printer.print(str(folder / path))
        if not export.is_partial:
            written.append(export.id)
    faults += [fault for template_id in written for fault in _faults(output, template_id)]
    printer.faults(faults)
    printer.remark(f"{counted(len(written), 'template')} written, {counted(len(faults), 'error')}")
    exit_unless(not faults)


def _files(
    export: Export, folder: Folder, dialect: Dialect | None, subject: str | None, locale: str
) -> dict[str, str]:
    """The converted files, by their paths below the folder.

    Raises:
        Faulty: a part of the template has no equivalent, or the files exist already.
    """
    faults = list[FileFault]()
    dialect = dialect or dialect_of("\n".join(source.text for source in export.forms.values()))
    forms = {
        field: _translated(source, dialect, faults, html=field != "text")
        for field, source in export.forms.items()
    }
    if export.is_partial:
        files = {f"{PARTIALS}/{_layout(export.id, field)}.html": text for field, text in forms.items()}
    else:
        line = _translated(_subject(export, subject), dialect, faults, html=False).strip()
        if export.layout:
            for field, text in forms.items():
                layout = _layout(export.layout, field)
                forms[field] = f'{{% extends "{layout}" %}}{{% block content %}}{text}{{% endblock %}}'
        email = EmailContent(subject=line, **forms)
        content = TemplateContent(
            default_locale=locale, content={locale: LocalContent(email=email)}, sample=export.sample
        )
        files = {f"{export.id}/{name}": text for name, text in files_of(content).items()}
        if folder.texts(export.id):  # another language of an existing template
            del files[f"{export.id}/{ABOUT}"]
    faults += [FileFault(path, "already exists") for path in files if (folder.root / path).exists()]
    if faults:
        raise InvalidFiles(*faults)
    return files


def _translated(source: ExportedText, dialect: Dialect, faults: list[FileFault], *, html: bool) -> str:
    text, errors = translate(source.text, dialect, html=html)
    faults += [FileFault(str(source.path), str(error), error.line) for error in errors]
    return text


def _subject(export: Export, given: str | None) -> ExportedText:
    """The subject from the option or the export, otherwise the title of the page."""
    path = next(iter(export.forms.values())).path
    if given is not None:
        return ExportedText(text=given, path=Path("--subject"))
    if export.subject is not None:
        return export.subject
    titles = [found[1].strip() for source in export.forms.values() if (found := _TITLE.search(source.text))]
    if not any(titles):
        raise InvalidFiles(FileFault(str(path), "has no subject. Add one with --subject"))
    return ExportedText(text=unescape(next(filter(None, titles))), path=path)


def _layout(name: str, field: str) -> str:
    return f"{name}-text" if field == "text" else name


def _faults(folder: Folder, template_id: str) -> Sequence[FileFault]:
    contents = folder.read([template_id])
    if contents.faults:
        return contents.faults
    try:
        LocalTemplate.compile(template_id, contents)
    except InvalidFiles as found:
        return found.faults
    return []

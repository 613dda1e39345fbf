"""`tidings templates convert`: writes converted templates to files."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from html import unescape
from importlib import resources
from pathlib import Path

import click

from tidings.cli.output import counted, exit_unless
from tidings.cli.templates.convert.exports import Export, ExportedText, read_exports
from tidings.cli.templates.convert.placeholders import legacy_warnings
from tidings.cli.templates.convert.purpose import Chosen, Purpose, purpose_of
from tidings.cli.templates.files.content import files_of
from tidings.cli.templates.files.faults import FileFault, InvalidFiles
from tidings.cli.templates.files.folder import PARTIALS, Folder, folder_option
from tidings.cli.templates.files.names import ABOUT
from tidings.cli.templates.local_template import LocalTemplate
from tidings.cli.templates.printer import Printer
from tidings.contracts.base import is_slug
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.templates import TemplateContent
from tidings.rendering.handlebars.translation import Dialect, dialect_of, translate
from tidings.rendering.lint.source import is_html_field

_TITLE = re.compile(r"<title[^<>]*+>([^<]*+)</title>", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class _Converted:
    """The files of a template or partial, by their paths below the folder, and what to say about them."""

    files: dict[str, str]
    choices: list[str] = field(default_factory=list)
    warnings: list[FileFault] = field(default_factory=list)


def _check_category(_context: click.Context, _parameter: click.Parameter, value: str | None) -> str | None:
    if value is not None and not is_slug(value):
        raise click.BadParameter(f"{value!r} is not the id of a category, such as security or marketing.")
    return value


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
@click.option(
    "--category",
    metavar="ID",
    callback=_check_category,
    help="Category of the templates, which decides whether users who have unsubscribed get them. "
    "Without it, add `category` to each template.yaml.",
)
@click.option(
    "--secret",
    "secrets",
    metavar="NAME",
    multiple=True,
    help="Variable that only the recipient may see, such as a reset link. Repeat it for each variable.",
)
@click.option("--partials", is_flag=True, help="Convert the files to partials, which templates can include.")
@folder_option
def convert(
    *,
    paths: tuple[Path, ...],
    dialect: Dialect | None,
    subject: str | None,
    locale: str,
    category: str | None,
    secrets: tuple[str, ...],
    partials: bool,
    folder: Path,
) -> None:
    """Convert templates from other email services to files.

    It reads the Handlebars of SendGrid and Postmark, Mailchimp's merge tags, and listmonk's fields and links.

    PATHS are html, txt or mjml files, responses of the providers' APIs as .json, or a folder from
    `postmark templates pull`. If something has no equivalent, this prints its line, does not write the
    template, and exits with code 1. A template without a category is written, but is an error too.

    For each template, it prints where the values come from.
    """
    printer = Printer()
    output = Folder(folder)
    faults = list[FileFault]()
    written = list[str]()
    for export in read_exports(paths, partials=partials):
        try:
            converted = _convert_export(
                export,
                output,
                dialect=dialect or export.dialect,
                subject=subject,
                locale=locale,
                chosen=Chosen(category, secrets),
            )
        except InvalidFiles as found:
            faults += found.faults
            continue
        for path, text in converted.files.items():
            output.write(path, text)
            printer.print(str(folder / path))
        for choice in converted.choices:
            printer.remark(f"  {choice}")
        for warning in converted.warnings:
            printer.warning(warning)
        if not export.is_partial:
            written.append(export.id)
    faults += [fault for template_id in written for fault in _find_faults(output, template_id)]
    printer.faults(faults)
    printer.remark(f"{counted(len(written), 'template')} written, {counted(len(faults), 'error')}")
    exit_unless(not faults)


def _convert_export(
    export: Export,
    folder: Folder,
    *,
    dialect: Dialect | None,
    subject: str | None,
    locale: str,
    chosen: Chosen,
) -> _Converted:
    """Convert a template or a partial, without writing it.

    Raises:
        InvalidFiles: a part of the template has no equivalent, or the files exist already.
    """
    dialect = dialect or dialect_of("\n".join(source.text for source in export.forms.values()))
    if export.is_partial:
        forms = _translate_fields(export.forms, dialect, attributes=False)
        converted = _Converted(
            {f"{PARTIALS}/{_name_layout(export.id, form)}.html": text for form, text in forms.items()}
        )
    else:
        sources = {**export.forms, "subject": _choose_subject(export, subject)}
        partials = {Path(name).stem: text for name, text in folder.texts(PARTIALS).items()}
        fields = _translate_fields(sources, dialect, attributes=chosen.is_for_contacts)
        content = _build_content(export, fields, locale)
        purpose = purpose_of(export, content, partials, chosen)
        converted = _with_purpose(export, content, folder, purpose)
    if existing := [path for path in converted.files if (folder.root / path).exists()]:
        raise InvalidFiles(*(FileFault(path, "already exists") for path in existing))
    return converted


def _translate_fields(
    sources: Mapping[str, ExportedText], dialect: Dialect, *, attributes: bool
) -> dict[str, str]:
    """The translated fields of an email.

    Raises:
        InvalidFiles: a tag has no equivalent.
    """
    fields = dict[str, str]()
    faults = list[FileFault]()
    for name, source in sources.items():
        fields[name], errors = translate(
            source.text, dialect, html=is_html_field(name), attributes=attributes
        )
        faults += [FileFault(str(source.path), str(error), error.line) for error in errors]
    if faults:
        raise InvalidFiles(*faults)
    return fields


def _build_content(export: Export, fields: Mapping[str, str], locale: str) -> TemplateContent:
    forms = {form: fields[form] for form in export.forms}
    if export.layout:
        for form, text in forms.items():
            layout = _name_layout(export.layout, form)
            forms[form] = f'{{% extends "{layout}" %}}{{% block content %}}{text}{{% endblock %}}'
    email = EmailContent(subject=fields["subject"].strip(), **forms)
    return TemplateContent(
        default_locale=locale, content={locale: LocalContent(email=email)}, sample=export.sample
    )


def _with_purpose(export: Export, content: TemplateContent, folder: Folder, purpose: Purpose) -> _Converted:
    files = {f"{export.id}/{name}": text for name, text in files_of(purpose.applied_to(content)).items()}
    is_translation = bool(folder.texts(export.id))  # another language of an existing template
    if is_translation:
        del files[f"{export.id}/{ABOUT}"]
        about = folder.root / export.id / ABOUT
        settings = [f"Category and secret variables: unchanged, because {about} exists. Edit them there."]
    else:
        settings = [*purpose.describe_settings(str(folder.root / export.id))]
    choices = [*settings, *purpose.describe_fields()]
    return _Converted(files, choices, [*_find_warnings(export, purpose)])


def _find_warnings(export: Export, purpose: Purpose) -> Iterator[FileFault]:
    yield from legacy_warnings(export)
    if (resources.files("tidings.templates") / "ready_made" / export.id / ABOUT).is_file():
        message = (
            f"gets the id of the ready-made template {export.id}. Pushing replaces that template, and "
            f"removes its other languages and channels. To keep it, rename the folder {export.id} before "
            "you push, because the folder's name is the id"
        )
        yield FileFault(str(export.path), message)
    if purpose.address_parts:
        message = (
            f"has {', '.join(purpose.address_parts)}, which Tidings does not fill in, so they stay empty "
            "or requests get 422. Delete them and their commas from the converted files, "
            "because `sender.postal_address` contains the whole address"
        )
        yield FileFault(str(export.path), message)


def _choose_subject(export: Export, given: str | None) -> ExportedText:
    """The subject from the option or the export, otherwise the title of the page."""
    if given is not None:
        return ExportedText(text=given, path=Path("--subject"))
    if export.subject is not None:
        return export.subject
    titles = [found[1].strip() for source in export.forms.values() if (found := _TITLE.search(source.text))]
    if not any(titles):
        raise InvalidFiles(FileFault(str(export.path), "has no subject. Add one with --subject"))
    return ExportedText(text=unescape(next(filter(None, titles))), path=export.path)


def _name_layout(name: str, field: str) -> str:
    return f"{name}-text" if field == "text" else name


def _find_faults(folder: Folder, template_id: str) -> Sequence[FileFault]:
    contents = folder.read([template_id])
    if contents.faults:
        return contents.faults
    try:
        LocalTemplate.compile(template_id, contents)
    except InvalidFiles as found:
        return found.faults
    return []

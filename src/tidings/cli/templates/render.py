"""`tidings templates render`: prints a rendered template, or writes it to files."""

from collections.abc import Mapping
from pathlib import Path

import click
import msgspec

from tidings.cli.errors import CannotContinue
from tidings.cli.home import Home
from tidings.cli.notifications.options import parse_variables, variable_options
from tidings.cli.options import gateway_options, run_async, with_options
from tidings.cli.target import find_target
from tidings.cli.templates.files.faults import InvalidFiles
from tidings.cli.templates.files.folder import Folder, folder_option
from tidings.cli.templates.local_template import LocalTemplate
from tidings.cli.templates.printer import Printer
from tidings.client.api.authoring import AuthoringClient
from tidings.contracts.codes import Channel
from tidings.contracts.contents import SHORT, Rendered
from tidings.contracts.templates import RenderRequest


@click.command()
@click.argument("template_id", metavar="ID")
@click.option(
    "--locale", metavar="TAG", help="Language, as a BCP 47 tag such as pt-BR. [default: the template's]"
)
@with_options(variable_options("Value that replaces the one in the sample."))
@click.option("--version", type=click.IntRange(min=1), help="Version to render. [default: the newest]")
@click.option("--draft", is_flag=True, help="Render the draft on the server.")
@click.option("--file", "from_files", is_flag=True, help="Render the files in the folder, without a server.")
@click.option(
    "--show",
    type=click.Choice(["all", "subject", "text", "html", *(one.value for one in Channel if one != "email")]),
    default="all",
    show_default=True,
    help="Part to print. `all` leaves out the HTML, which is for browsers.",
)
@click.option(
    "--output",
    type=click.Path(path_type=Path, file_okay=False),
    help="Write <id>.<locale>.html, .txt and a .json for each other channel to this folder instead.",
)
@folder_option
@gateway_options
@run_async
async def render(
    *,
    template_id: str,
    locale: str | None,
    variables: tuple[str, ...],
    json_variables: str | None,
    version: int | None,
    draft: bool,
    from_files: bool,
    show: str,
    output: Path | None,
    folder: Path,
    home: Path,
    url: str | None,
    api_key: str | None,
) -> None:
    """Render a template and print the result for each channel.

    Warnings go to standard error.
    """
    if sum((version is not None, draft, from_files)) > 1:
        raise click.UsageError("Use only one of --version, --draft and --file.")
    values = parse_variables(variables, json_variables)
    if from_files:
        rendered = _from_files(folder, template_id, locale, values)
    else:
        request = RenderRequest(version=version, draft=draft, locale=locale)
        async with find_target(Home(home), url, api_key).open(AuthoringClient.open) as authoring:
            if values:
                found = await authoring.template(template_id, version=version, draft=draft)
                sample = found.value.sample if found else {}
                request = msgspec.structs.replace(request, variables={**sample, **values})
            rendered = await authoring.render(template_id, request)
    _print_or_write(rendered, show=show, output=output)


def _from_files(
    root: Path, template_id: str, locale: str | None, variables: Mapping[str, object]
) -> Rendered:
    """The content from the files, without a server."""
    contents = Folder(root).read([template_id])
    faults = contents.faults
    if not faults:
        try:
            return LocalTemplate.compile(template_id, contents).render(locale, variables)
        except InvalidFiles as found:
            faults = list(found.faults)
    raise CannotContinue("\n".join(map(str, faults)))


def _print_or_write(rendered: Rendered, *, show: str, output: Path | None) -> None:
    """Print the requested part, or write all parts to files. Warnings go to stderr."""
    printer = Printer()
    for warning in rendered.warnings:
        printer.remark(f"{warning.field}: {warning.message} ({warning.code})")
    if output is not None:
        for path, text in _build_output_files(rendered).items():
            Folder(output).write(path, text)
            printer.print(str(output / path))
        return
    parts = _extract_parts(rendered)
    wanted = {"subject", "text", *SHORT} & parts.keys() if show == "all" else {show}
    if not wanted <= parts.keys():
        raise CannotContinue(f"{rendered.template_id} has no {show} in this language.")
    click.echo("\n\n".join(text.rstrip("\n") for name, text in parts.items() if name in wanted))


def _extract_parts(rendered: Rendered) -> dict[str, str]:
    parts: dict[str, str | None] = {}
    if rendered.email:
        parts = {"subject": rendered.email.subject, "text": rendered.email.text, "html": rendered.email.html}
    for channel in SHORT:
        if fields := rendered.on(channel):
            parts[channel] = msgspec.json.format(msgspec.json.encode(fields)).decode()
    return {name: text for name, text in parts.items() if text is not None}


def _build_output_files(rendered: Rendered) -> dict[str, str]:
    """The files to write, by name."""
    names = {"html": ("email", "html"), "text": ("email", "txt")}
    names |= {str(channel): (str(channel), f"{channel}.json") for channel in SHORT}
    locales = {str(channel): locale for channel, locale in rendered.locales.items()}
    files = {}
    for part, text in _extract_parts(rendered).items():
        if part in names:
            channel, ending = names[part]
            files[f"{rendered.template_id}.{locales[channel]}.{ending}"] = text
    return files

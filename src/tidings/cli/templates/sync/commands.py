"""`tidings templates pull`, `push` and `diff`, which compare and synchronise a folder with a server."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import click

from tidings.cli.errors import CannotContinue
from tidings.cli.options import run_async
from tidings.cli.output import counted, exit_unless
from tidings.cli.target import Target, target_options
from tidings.cli.templates.files.folder import Contents, Folder, folder_option, only_argument
from tidings.cli.templates.files.requirements import save_requirements
from tidings.cli.templates.printer import Printer
from tidings.cli.templates.sync.changes import show_change
from tidings.cli.templates.sync.pull import TemplatePull
from tidings.cli.templates.sync.push import TemplatePush
from tidings.cli.templates.sync.server import ServerTemplates, SyncState, read_server
from tidings.client.api.authoring import AuthoringClient


@click.command()
@only_argument
@folder_option
@target_options
@run_async
async def pull(*, only: tuple[str, ...], folder: Path, target: Target) -> None:
    """Write the published templates to files.

    Files with the same content do not change, nor do templates and partials that exist only in the folder.
    It also writes test-double.json, with which the clients' test doubles check ids and variables.
    """
    printer = Printer(folder)
    async with target.open(AuthoringClient.open) as authoring:
        server = await _read_with_progress(authoring, printer, only or None)
    if absent := sorted(set(only) - server.templates.keys()):
        raise CannotContinue(f"{target.url} has published no template {', '.join(absent)}.")
    run = TemplatePull(Folder(folder), SyncState(folder, target.url))
    written = 0
    for line in run.run(server):
        printer.print(line)
        written += 1
    save_requirements(Folder(folder), server.requirements())
    printer.faults(run.faults)
    files = counted(written, "file")
    printer.remark(f"{counted(len(server.templates), 'template')}, {files} written or removed in {folder}")
    exit_unless(not run.faults)


@click.command()
@only_argument
@folder_option
@click.option("--dry-run", is_flag=True, help="Only show what would change.")
@click.option("--force", is_flag=True, help="Always publish the files, even over a newer edit on the server.")
@click.option("--note", help="Describe the change for the history of each template.")
@target_options
@run_async
async def push(
    *, only: tuple[str, ...], folder: Path, dry_run: bool, force: bool, note: str | None, target: Target
) -> None:
    """Publish the templates that you have changed.

    Unchanged templates get no new version. If a file has an error, or a template fails with its sample,
    nothing is published, and the exit code is 1. Templates and partials that exist only on the server do not
    change.

    An edit in the console stays as long as its files do not change. If both have changed, a working copy that
    has pulled or pushed before rejects the template. But a fresh checkout, as in CI, overwrites the edit even
    without --force. It then warns, shows the lost lines, and exits with code 0.
    """
    async with _prepare_push(target, folder, only, force=force, note=note) as (_, run, printer):
        plan = run.plan()
        if dry_run:
            for change in plan:
                run.announce(change)
                for warning in run.losses(change):
                    printer.warning(warning)
            faults = run.find_faults(plan)
            summary = f"{0 if faults else sum(change.publishes for change in plan)} would change"
            faults += [fault for change in plan if (fault := run.overwrites(change))]
            overwritten = [change.path for change in plan if run.replaced_edit(change)]
        else:
            pushed = await run.run(plan)
            save_requirements(Folder(folder), pushed.requirements)
            faults, summary, overwritten = pushed.faults, f"{pushed.done} changed", pushed.overwritten
    printer.faults(faults)
    summary += f", {counted(len(faults), 'error')}"
    if overwritten:
        verb = "would be overwritten" if dry_run else "overwritten"
        summary += f", {counted(len(overwritten), 'edit')} on the server {verb}: {', '.join(overwritten)}"
    printer.remark(summary)
    exit_unless(not faults)


@click.command()
@only_argument
@folder_option
@target_options
@run_async
async def diff(*, only: tuple[str, ...], folder: Path, target: Target) -> None:
    """Show what `push` would change.

    It also shows newer edits on the server, which `push` keeps. Exits with code 1 if there are differences.
    """
    async with _prepare_push(target, folder, only, force=False) as (contents, run, printer):
        plan = run.plan()
    for change in plan:
        show_change(printer, change)
    printer.faults(contents.faults)
    exit_unless(not (plan or contents.faults))


@asynccontextmanager
async def _prepare_push(
    target: Target, root: Path, only: Sequence[str], *, force: bool, note: str | None = None
) -> AsyncIterator[tuple[Contents, TemplatePush, Printer]]:
    printer = Printer(root)
    contents = Folder(root).read(only)
    async with target.open(AuthoringClient.open) as authoring:
        run = TemplatePush(
            authoring=authoring,
            contents=contents,
            server=await _read_with_progress(authoring, printer, contents.files),
            synced=SyncState(root, target.url),
            printer=printer,
            force=force,
            note=note,
        )
        yield contents, run, printer


async def _read_with_progress(
    authoring: AuthoringClient, printer: Printer, only: Sequence[str] | dict[str, dict[str, str]] | None
) -> ServerTemplates:
    with printer.progress("reading", len(only) if only is not None else None) as advance:
        return await read_server(authoring, only, advance)

"""Checks templates for problems."""

from collections.abc import Iterable, Sequence
from typing import Final

from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.rendering import TemplateReader
from tidings.templates.catalogue.store import TemplateStore
from tidings.templates.compiling.lost_cells import has_lost_cells
from tidings.templates.processes import TemplateProcesses

MAX_NAMED: Final = 10
_EXPIRY_REMEDY: Final = (
    "Run `tidings templates pull`, add a line such as `expires_after: {minutes: valid_minutes}` to each"
    ' template.yaml, and run `tidings templates push`. Or set "Expires after" in the console\'s editor'
)
_TABLE_REMEDY: Final = (
    "Make sure that your requests contain the values in those cells. Then send each template's newest"
    " `version` to POST /v1/templates/{id}/rollback, which publishes it again with all cells"
)
_TIME_ZONE_REMEDY: Final = (
    "Run `tidings templates pull` and `tidings templates lint`, which shows each line. Add the zone, as in"
    ' `time("short", "Europe/London")`, and run `tidings templates push`'
)


def expiry_check(store: TemplateStore) -> DiagnosticCheck:
    """A check for templates in `security` that have secret variables, but no expiry."""
    subject = Subject(Area.SETTINGS, "expiry of codes")

    async def examine() -> Iterable[Finding]:
        found = await store.without_expiry()
        if not found:
            return [subject.ok("Security templates with secret variables have an expiry")]
        message = (
            f"After a delay, codes or links that no longer work can be sent by {_format_template_ids(found)}"
        )
        return [subject.warning(message, _EXPIRY_REMEDY)]

    return DiagnosticCheck(subject, examine)


def time_zone_check(store: TemplateStore) -> DiagnosticCheck:
    """A check for published templates that show a time of day, but choose no time zone for it."""
    subject = Subject(Area.SETTINGS, "times in templates")

    async def has_unzoned_time(template_id: str) -> bool:
        stored = await store.version(template_id, None)
        return bool(stored and TemplateReader(stored.template.content, stored.partials).unzoned_times())

    async def examine() -> Iterable[Finding]:
        found = [one for one in await store.formatting_times() if await has_unzoned_time(one)]
        if not found:
            return [subject.ok("Templates choose a time zone for each time of day")]
        message = f"Times have no time zone, and can show the hour in UTC, in {_format_template_ids(found)}"
        return [subject.warning(message, _TIME_ZONE_REMEDY)]

    return DiagnosticCheck(subject, examine)


def table_check(store: TemplateStore, processes: TemplateProcesses) -> DiagnosticCheck:
    """A check for published templates whose tables lack cells that their Markdown has."""
    subject = Subject(Area.SETTINGS, "tables in templates")

    async def lacks_cells(template_id: str) -> bool:
        source = await store.version(template_id, None)
        compiled = await store.compiled(template_id, source.template.version) if source else None
        if source is None or compiled is None:
            return False
        return await processes.run(has_lost_cells, source.template.content, compiled.forms, source.partials)

    async def examine() -> Iterable[Finding]:
        found = [one for one in await store.with_markdown_tables() if await lacks_cells(one)]
        if not found:
            return [subject.ok("Tables in Markdown have all their cells")]
        message = f"Emails are sent without some cells of a table by {_format_template_ids(found)}"
        return [subject.warning(message, _TABLE_REMEDY)]

    return DiagnosticCheck(subject, examine)


def _format_template_ids(template_ids: Sequence[str]) -> str:
    more = len(template_ids) - MAX_NAMED
    return ", ".join(template_ids[:MAX_NAMED]) + (f" and {more} more" if more > 0 else "")

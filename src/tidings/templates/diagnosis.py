"""Checks templates for problems."""

from collections.abc import Iterable, Sequence
from typing import Final

from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.rendering import TemplateReader
from tidings.templates.catalogue.store import TemplateStore

MAX_NAMED: Final = 10
_EXPIRY_REMEDY: Final = (
    "Run `tidings templates pull`, add a line such as `expires_after: {minutes: valid_minutes}` to each"
    ' template.yaml, and run `tidings templates push`. Or set "Expires after" in the console\'s editor'
)
_TIME_ZONE_REMEDY: Final = (
    "Run `tidings templates pull` and `tidings templates lint`, which shows each line. Add the zone, as in"
    ' `time("short", "Europe/London")`, and run `tidings templates push`'
)


def expiry_check(store: TemplateStore) -> DiagnosticCheck:
    """A check for templates that have secret variables, but no expiry."""
    subject = Subject(Area.SETTINGS, "expiry of codes")

    async def examine() -> Iterable[Finding]:
        found = await store.without_expiry()
        if not found:
            return [subject.ok("Templates with secret variables have an expiry")]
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


def _format_template_ids(template_ids: Sequence[str]) -> str:
    more = len(template_ids) - MAX_NAMED
    return ", ".join(template_ids[:MAX_NAMED]) + (f" and {more} more" if more > 0 else "")

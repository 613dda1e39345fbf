"""Checks whether the categories that templates, their drafts and schedules name exist."""

from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Sequence
from typing import Final

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.templates import Template, Templates
from tidings.contracts.users import Categories
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.postgres.database import Database

MAX_NAMED: Final = 10
NEXT_SCHEDULES: Final = 1000
"""How many schedules are read. Each user may have one, and this check runs regularly."""


def missing_categories_check(
    database: Database, users: ServiceHttp, templates: ServiceHttp
) -> DiagnosticCheck:
    """The diagnostic check for categories that are in use, but were deleted or never created."""

    async def examine() -> Iterable[Finding]:
        published = defaultdict(list)
        others = defaultdict(list)
        for category_id, schedule_id in await database.fetch(_OF_SCHEDULES, NEXT_SCHEDULES):
            others[category_id].append(f"the schedule {schedule_id}")
        try:
            async for category_id, template_id, is_draft in _read_template_categories(templates):
                if is_draft:
                    others[category_id].append(f"the draft of {template_id}")
                else:
                    published[category_id].append(template_id)
            # These are read last, so that a category that is created with its template is not missed.
            categories = (await users.read(Categories, "/categories", params={"limit": "200"})).categories
        except RemoteProblem, RemoteUnavailable:
            return []  # the findings about the services say why
        missing = {*published, *others} - {one.id for one in categories}
        return [_missing_category_finding(one, published[one], others[one]) for one in missing]

    return DiagnosticCheck(Subject(Area.SETTINGS, "categories"), examine)


async def _read_template_categories(templates: ServiceHttp) -> AsyncIterator[tuple[str, str, bool]]:
    """The category and the id of each template that is not archived, and whether they are its draft's."""
    params = {"limit": "200"}
    while True:
        page = await templates.read(Templates, "/templates", params=params)
        for one in page.templates:
            yield one.category, one.id, not one.version
            if one.draft and one.version:
                yield (await templates.read(Template, f"/templates/{one.id}/draft")).category, one.id, True
        if page.next_cursor is None:
            return
        params["cursor"] = page.next_cursor


def _missing_category_finding(category_id: str, published: Sequence[str], others: Sequence[str]) -> Finding:
    subject = Subject(Area.SETTINGS, f"category {category_id}")
    detail = "There is no such category"
    if published:
        detail += f", so requests with these templates are refused: {_format_names(published)}"
    if others:
        detail += f". It is named by {_format_names(others)}"
    remedy = f"Add it with PUT /v1/categories/{category_id}, or name another category there"
    return (subject.error if published else subject.warning)(detail, remedy)


_OF_SCHEDULES = """
select notification ->> 'category', id from (
    select id, sandbox, notification from schedules where due_at is not null order by due_at limit $1
) as upcoming
where not sandbox and notification ->> 'category' is not null order by id
"""


def _format_names(names: Sequence[str]) -> str:
    """The first names, and the number of the others."""
    more = len(names) - MAX_NAMED
    return ", ".join(names[:MAX_NAMED]) + (f" and {more} more" if more > 0 else "")

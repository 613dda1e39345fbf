"""How many recent requests a changed template would reject, before it is published."""

import asyncio
from collections import Counter
from collections.abc import Iterator, Sequence
from difflib import get_close_matches
from time import monotonic
from typing import Annotated, Any, Final
from uuid import UUID

import asyncpg
from litestar.di import NamedDependency
from litestar.params import QueryParameter

from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.secrets import json_path
from tidings.contracts.statistics import RejectedRequests, RejectionCause
from tidings.contracts.templates import Template
from tidings.gateway.access.outages import requiring_service
from tidings.gateway.notifications.storage.short_rows import SIZE_OF_MESSAGE, WHOLE_MESSAGE
from tidings.kit.errors import NotFound
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import AuthenticatedRequest, requires
from tidings.rendering.schemas.variables import check_variables

MAX_CHECKED: Final = 10_000
BATCH: Final = 500
SECONDS: Final = 3.0
"""After this time, the result covers the notifications that were checked until then."""
LARGE: Final = 100_000
"""Notifications with more bytes are skipped."""
MAX_CAUSES: Final = 20
ROOT: Final = "$.variables"

DraftOf = Annotated[
    str, QueryParameter(pattern=r"^[a-z0-9][a-z0-9_.-]{0,99}(?!\n)$", description="Id of the template")
]

_EXAMPLE: Final = RejectedRequests(
    checked=10_000,
    rejected=4_194,
    causes=[RejectionCause(field=f"{ROOT}.phnoe", count=4_194, suggestion="phone")],
)


class DraftImpactChecker(SqlStore):
    """Checks the variables of stored notifications against the draft of their template."""

    async def check(self, draft: Template, *, sandbox: bool) -> RejectedRequests:
        """Count how many of the template's newest 10,000 notifications the draft would reject, and why."""
        before = UUID(int=2**128 - 1)
        ends_at = monotonic() + SECONDS
        read = 0
        checked = 0
        rejected = 0
        causes = Counter[str]()
        sent = Counter[str]()
        while read < MAX_CHECKED and monotonic() < ends_at:
            batch = await self._database.fetch(_READ, draft.id, before, BATCH, LARGE, sandbox)
            rows = [row for row in batch if row["checkable"]]
            found = await asyncio.to_thread(_invalid_fields_per_row, rows, draft)
            read += len(batch)
            checked += len(rows)
            rejected += sum(1 for fields in found if fields)
            for row, fields in zip(rows, found, strict=True):
                causes.update(fields)
                sent.update(row["variables"].keys())
            if len(batch) < BATCH:
                break
            before = batch[-1]["id"]
        names = {*sent, *(name for needed in draft.variables.values() for name in needed)}
        return RejectedRequests(
            checked=checked,
            rejected=rejected,
            causes=[
                RejectionCause(
                    field=field, count=count, suggestion=_suggest_variable_name(field, sent, names)
                )
                for field, count in causes.most_common(MAX_CAUSES)
            ],
        )


routes = Routes("/v1/statistics/rejections", guards=[requires("notifications:read")], tags=["notifications"])


@routes.get(
    summary="Count recent requests that a draft would reject",
    operation_class=example_of(response_body=_EXAMPLE),
    errors={
        404: "`unknown_draft`: the template has no draft",
        422: "`invalid_request`: `errors` lists each invalid field",
        503: "`database_unavailable` or `templates_unavailable`",
    },
)
async def count_rejections(
    template_id: DraftOf,
    request: AuthenticatedRequest,
    templates: NamedDependency[TemplatesClient],
    past_requests: NamedDependency[DraftImpactChecker],
) -> RejectedRequests:
    """Checks the newest 10,000 notifications with a template against its draft, before you publish it.

    Notifications whose content was deleted are skipped. If the check takes more than three seconds, the
    result covers the notifications that were checked until then.
    """
    with requiring_service("templates", to="read the draft"):
        draft = await templates.draft(template_id)
    if draft is None:
        raise NotFound(f"The template {template_id!r} has no draft", code="unknown_draft")
    return await past_requests.check(draft, sandbox=request.user.sandbox)


def _invalid_fields_per_row(rows: Sequence[asyncpg.Record], draft: Template) -> list[set[str]]:
    return [set(_invalid_fields(row, draft)) for row in rows]


def _invalid_fields(row: asyncpg.Record, draft: Template) -> Iterator[str]:
    """The paths of a stored notification's variables that are missing or invalid for a template draft.

    Schema errors in secret values are ignored, because the real values may have been deleted.
    """
    variables: dict[str, Any] = row["variables"]
    missing = [name for name in draft.variables.get(row["channel"], ()) if name not in variables]
    yield from (f"{ROOT}.{name}" for name in missing)
    if draft.schema is not None:
        secrets = {json_path(path) for path in row["secrets"]}
        yield from (one.path for one in check_variables(draft.schema, variables) if one.path not in secrets)


def _suggest_variable_name(field: str, sent: Counter[str], names: set[str]) -> str | None:
    """Suggest a similar name from `names` for a template variable that no request has `sent`."""
    name = field.removeprefix(f"{ROOT}.")
    if name in sent:
        return None
    return next(iter(get_close_matches(name, sorted(names - {name}), n=1)), None)


# The limit includes notifications that cannot be checked. There may be a million of them after each other.
_READ: Final = f"""
select id, channel, checkable,
    case when checkable then coalesce({WHOLE_MESSAGE.format(row="newest")} -> 'variables', '{{}}')
        -- Workers add this to the variables of a digest.
        || case when message @> '{{"is_digest": true}}' then '{{"actors": []}}'::jsonb else '{{}}' end
    end as variables,
    case when checkable then coalesce(message -> 'secrets', '[]') end as secrets
from (
    select id, channel, message, shared_part, user_id, redacted_at is null and {SIZE_OF_MESSAGE} < $4
        and coalesce((message ->> 'sandbox')::boolean, false) = $5 as checkable
    from notifications where template_id = $1 and id < $2 order by id desc limit $3
) newest
order by id desc
"""  # noqa: S608 - a constant of ours

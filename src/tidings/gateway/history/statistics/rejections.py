"""How many recent requests a changed template would reject, before it is published."""

import asyncio
import re
from collections import Counter
from collections.abc import Sequence
from difflib import get_close_matches
from http import HTTPStatus
from time import monotonic
from typing import Annotated, Any, Final
from uuid import UUID

import asyncpg
from litestar.di import NamedDependency
from litestar.params import QueryParameter

from tidings.client.http import RemoteProblem
from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.codes import Channel
from tidings.contracts.secrets import HIDDEN, hidden_variables, json_path, variable_paths
from tidings.contracts.statistics import RejectedRequests, RejectionCause
from tidings.contracts.templates import CompiledTemplate
from tidings.gateway.access.outages import requiring_service
from tidings.gateway.notifications.storage.short_rows import SIZE_OF_MESSAGE, WHOLE_MESSAGE
from tidings.kit.errors import NotFound, Unprocessable
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.database import Database
from tidings.kit.security.auth import AuthenticatedRequest, requires
from tidings.rendering.bounded import BoundedRenderer
from tidings.rendering.faults import Fault
from tidings.rendering.schemas.variables import check_variables
from tidings.rendering.trials import Trial, list_missing, run_trials

MAX_CHECKED: Final = 10_000
BATCH: Final = 500
SECONDS: Final = 3.0
"""After this time, the result covers the notifications that were checked until then."""
TRIAL_SECONDS: Final = 0.5
"""How long one call keeps a process that new requests may need too."""
COMPILE_TIMEOUT: Final = 20.0
"""How long the template service may take to compile the draft."""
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


class DraftImpactChecker:
    """Checks the variables of stored notifications against the draft of their template."""

    def __init__(self, database: Database, renderer: BoundedRenderer) -> None:
        self._database = database
        self._renderer = renderer

    async def check(self, draft: CompiledTemplate, *, sandbox: bool) -> RejectedRequests:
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
            found = await self._find_invalid_fields(rows, draft, ends_at)
            read += len(batch)
            checked += len(found)
            rejected += sum(1 for fields in found if fields)
            for row, fields in zip(rows, found, strict=False):
                causes.update(fields)
                sent.update(row["variables"].keys())
            if len(batch) < BATCH:
                break
            before = batch[-1]["id"]
        names = {*sent, *list_missing(draft, {}, Channel)}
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

    async def _find_invalid_fields(
        self, rows: Sequence[asyncpg.Record], draft: CompiledTemplate, ends_at: float
    ) -> list[set[str]]:
        """The fields for which each row would be rejected. The last rows are left out if the time is up."""
        trials = [_build_trial(row) for row in rows]
        rendered: list[Sequence[Fault]] = []
        while len(rendered) < len(rows) and (not rendered or monotonic() < ends_at):
            found = await self._renderer.run_limited(
                run_trials, draft, trials[len(rendered) :], TRIAL_SECONDS
            )
            if found is None:  # the next request that comes would be rejected in the same way
                found = [[Fault(path=ROOT, message="the template takes too many resources")]]
            rendered += found
        checks = zip(rows, rendered, strict=False)
        return await asyncio.to_thread(lambda: [_invalid_fields(row, draft, found) for row, found in checks])


routes = Routes("/v1/statistics/rejections", guards=[requires("notifications:read")], tags=["notifications"])


@routes.get(
    summary="Count recent requests that a draft would reject",
    operation_class=example_of(response_body=_EXAMPLE),
    errors={
        404: "`unknown_draft`: the template has no draft",
        422: "`invalid_request`, or `template_does_not_compile` if a partial of the draft has changed",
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
        try:
            draft = await templates.compiled_draft(template_id)
        except RemoteProblem as refused:
            if refused.problem.status != HTTPStatus.UNPROCESSABLE_ENTITY:
                raise
            raise Unprocessable(refused.problem.detail, code=refused.code) from refused
    if draft is None:
        raise NotFound(f"The template {template_id!r} has no draft", code="unknown_draft")
    return await past_requests.check(draft, sandbox=request.user.sandbox)


def _build_trial(row: asyncpg.Record) -> Trial:
    """Secret values may have been deleted, so dots replace them. Filters print those unchanged."""
    variables = hidden_variables(row["variables"], variable_paths(row["secrets"]), deleted=HIDDEN)
    return Trial(Channel(row["channel"]), variables, row["locale"])


def _invalid_fields(row: asyncpg.Record, draft: CompiledTemplate, faults: Sequence[Fault]) -> set[str]:
    """The fields of a stored notification that a draft rejects. `faults` are those of its trial.

    Errors that may come from the dots for a secret value are ignored.
    """
    variables: dict[str, Any] = row["variables"]
    secrets = {json_path(path) for path in row["secrets"]}
    fields = {f"{ROOT}.{name}" for name in list_missing(draft, variables, [Channel(row["channel"])])}
    if draft.schema is not None:
        fields |= {one.path for one in check_variables(draft.schema, variables)} - secrets
    if fields or row["is_digest"]:  # the gateway does not render these
        return fields
    return {_without_indexes(one.request_field) for one in faults if one.variable or not secrets} - secrets


def _without_indexes(field: str) -> str:
    return re.sub(r"\[\d+\]", "[*]", field)


def _suggest_variable_name(field: str, sent: Counter[str], names: set[str]) -> str | None:
    """Suggest a similar name from `names` for a template variable that no request has `sent`."""
    name = field.removeprefix(f"{ROOT}.")
    if name in sent:
        return None
    return next(iter(get_close_matches(name, sorted(names - {name}), n=1)), None)


# The limit includes notifications that cannot be checked. There may be a million of them after each other.
_READ: Final = f"""
select id, channel, checkable, message @> '{{"is_digest": true}}' as is_digest,
    case when checkable then {WHOLE_MESSAGE.format(row="newest")} ->> 'locale' end as locale,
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

"""Reads from a request which dead letters it is about: a filter in the query, or an id in the path."""

from dataclasses import dataclass
from datetime import datetime
from typing import Annotated
from uuid import UUID

from litestar.di import NamedDependency, Provide
from litestar.params import QueryParameter

from tidings.contracts.codes import Channel, Reason
from tidings.contracts.dead_letters import DeadLetterFilter
from tidings.gateway.history.search.user_ids import UserIdResolver
from tidings.kit.formats.datetimes import storable_time
from tidings.kit.ids import first_id_at, stored_forms

_NAME = r"^[\w.-]{1,100}(?!\n)$"


@dataclass(frozen=True, kw_only=True)
class DeadLetterQuery:
    """The query parameters for the fields of a `DeadLetterFilter`."""

    ids: Annotated[
        list[UUID] | None,
        QueryParameter(name="id", max_items=200, description="Only the dead letters with these ids"),
    ] = None
    group: Annotated[
        str | None,
        QueryParameter(pattern=r"^[0-9a-f]{12}(?!\n)$", description="Only dead letters with this `group`"),
    ] = None
    reason: Annotated[Reason | None, QueryParameter(description="Only dead letters with this reason")] = None
    channel: Annotated[Channel | None, QueryParameter(description="Only dead letters on this channel")] = None
    template_id: Annotated[
        str | None, QueryParameter(pattern=_NAME, description="Only dead letters with this template")
    ] = None
    provider: Annotated[
        str | None,
        QueryParameter(pattern=_NAME, description="Only dead letters that this provider was the last to try"),
    ] = None
    user_id: Annotated[
        str | None,
        QueryParameter(
            pattern=r"^[^\x00]{1,255}(?!\n)$",
            description="Only dead letters to the user with this `id`, `external_id` or address",
        ),
    ] = None
    since: Annotated[
        datetime | None,
        QueryParameter(
            description="Only dead letters recorded at or after this time. The time needs a UTC offset"
        ),
    ] = None
    until: Annotated[
        datetime | None,
        QueryParameter(
            description="Only dead letters recorded before this time. The time needs a UTC offset"
        ),
    ] = None
    replayed: Annotated[
        bool | None,
        QueryParameter(
            description="With `true` only dead letters that were replayed, with `false` only the others"
        ),
    ] = None
    redacted: Annotated[
        bool | None,
        QueryParameter(
            description="With `true` only dead letters whose content is deleted, with `false` only the others"
        ),
    ] = None


async def filter_in_query(
    asked: NamedDependency[DeadLetterQuery], user_ids: NamedDependency[UserIdResolver]
) -> DeadLetterFilter:
    """Build a `DeadLetterFilter` from the query parameters, with the user's id resolved."""
    return await user_ids.in_filter(DeadLetterFilter(**vars(asked)))


BY_QUERY = {"asked": Provide(DeadLetterQuery, sync_to_thread=False), "wanted": Provide(filter_in_query)}
"""Gives a route the parameter `wanted` with the filter."""


def last_provider_sql(letter: str) -> str:
    """SQL for the provider of the last attempt at the notification of the dead letter in the row `letter`."""
    return f"""(
        select e.provider from events e
        where e.notification_id = {letter}.notification_id and e.provider is not null
        order by e.attempt desc, e.at desc limit 1
    )"""  # noqa: S608 - an alias of ours


GROUP = "left(md5(concat_ws(chr(31), reason, coalesce(provider, ''), coalesce(template_id, ''), cause)), 12)"
LETTERS = f"""
(
    select *, {GROUP} as "group"
    from (
        select d.*, case when last_provider is null then {last_provider_sql("d")}
            else nullif(last_provider, '') end as provider
        from dead_letters d
    ) as with_provider
) as letters
"""  # noqa: S608 - a text of ours
"""SQL for the table of dead letters, with the further columns `provider` and `group`."""
# Not a join, for which PostgreSQL might read all notifications. An index contains only those of test keys.
_IS_TEST = """
(select true from notifications n where n.id = notification_id and (n.message ->> 'sandbox')::boolean)
"""


SLACK_MS = 10_000
"""Maximum difference between the time in an id and `recorded_at`."""
_CONDITIONS = {
    "ids": "id = any({}::uuid[])",
    "group": '"group" = {}',
    "reason": "reason = {}",
    "channel": "channel = {}",
    "template_id": "template_id = {}",
    "provider": "(last_provider = {0} or last_provider is null and provider = {0})",
    "user_id": "user_id = any({0}::text[] || other_user_ids(({0}::text[])[1]))",
    "replayed": "(cardinality(replayed_as) > 0) = {}",
    "redacted": "(redacted_at is not null) = {}",
}


def filter_sql(wanted: DeadLetterFilter, *, only_tests: bool, first: int = 1) -> tuple[str, list[object]]:
    """The SQL conditions of a filter, and their values from `$first` on.

    `only_tests`: include only notifications that were sent with test keys.

    Raises:
        Unprocessable: a time has no UTC offset, or is out of range for PostgreSQL.
    """
    texts = ["true"]
    values = list[object]()

    def bind_parameter(value: object) -> str:
        values.append(value)
        return f"${first + len(values) - 1}"

    for name, text in _CONDITIONS.items():
        value = getattr(wanted, name)
        if value is not None:
            texts.append(text.format(bind_parameter(stored_forms(value) if name == "user_id" else value)))
    # Ids begin with their time, so the primary key finds it.
    if wanted.since is not None:
        since = storable_time("since", wanted.since)
        texts += [
            f"recorded_at >= {bind_parameter(since)}",
            f"id >= {bind_parameter(first_id_at(since, shift_ms=-SLACK_MS))}",
        ]
    if wanted.until is not None:
        until = storable_time("until", wanted.until)
        texts += [
            f"recorded_at < {bind_parameter(until)}",
            f"id <= {bind_parameter(first_id_at(until, shift_ms=SLACK_MS))}",
        ]
    texts += [_IS_TEST] if only_tests else []
    return " and ".join(texts), values

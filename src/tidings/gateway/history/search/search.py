"""Finds the ids of the newest notifications that match a filter.

Two filters can each match many notifications, but none together. PostgreSQL only knows how common each filter
is. It would expect to fill the page from the newest notifications, and read all of them. So such a search
uses the order of the index for both filters, which forces PostgreSQL to use that index: one short lookup for
each combination of values. If no index begins with both filters, PostgreSQL chooses one for each search.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple
from uuid import UUID

from msgspec.structs import replace

from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.notifications import NotificationFilter
from tidings.contracts.topics import is_prefix
from tidings.kit.ids import CLOCK_SLACK_MS, first_id_at, stored_forms
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.planner import IN_INDEX_ORDER, PLAN_EACH_TIME, PLAN_ONCE, PlannerSettings, planned

_NIL = UUID(int=0)
_MAX = UUID(int=2**128 - 1)

_CONDITIONS: Final = {
    "request_id": "request_id = {}",
    "user_id": "user_id = {}",
    "status": "status = any({}::text[])",
    "channel": "channel = {}",
    "template_id": "template_id = {}",
    "reason": "reason = {}",
    "bounced": "(status = 'bounced' or coalesce(reason = 'recipient_refused', false)) = {}",
    "digested": "coalesce(reason = 'digested', false) = {}",
    "since": "accepted_at >= {}",
    "until": "accepted_at < {}",
    "replay_of": "replay_of = {}",
    "schedule_id": "schedule_id = {}",
    "group_id": "group_id = {}",
    "broadcast_id": "broadcast_id = {}",
    "topic": "topic = {}",
    "digest_id": "digest_id = {}",
    "replace_key": "replace_key = {}",
}
# `0` is the character after `/`, and topics are sorted by their bytes.
_BELOW: Final = "(topic = left({0}, -1) or topic >= {0} and topic < left({0}, -1) || '0')"
_TIMES: Final = {"since", "until"}
_MAY_SORT: Final = {"user_id", "request_id", "topic", "group_id", "replace_key"}
"""Filters that usually match few notifications, or may lack an index in the order of ids."""
_KINDS: Final = {"broadcast_id": "uuid"}
"""The types of columns that are not texts."""
# These must match the conditions of the indexes, or PostgreSQL would not use them.
_TESTS: Final = "(message ->> 'sandbox')::boolean"
_SETTLING: Final = "status not in ('accepted', 'queued')"
_FRESH: Final = (Status.ACCEPTED, Status.QUEUED)
_BOUNCED: Final = (Status.BOUNCED, Status.FAILED)
"""The states of notifications that a provider rejected because of the recipient, sooner or later."""


class _Index(NamedTuple):
    """A database index for searches: its `columns` before the id, and the SQL condition on its rows."""

    columns: tuple[str, ...]
    only: str


_BY_STATUS = _Index(("channel", "status"), _SETTLING)
_BY_TEMPLATE = _Index(("template_id", "channel", "status"), _SETTLING)
_BY_USER = _Index(("user_id", "channel", "status"), _SETTLING)
_BY_REASON = _Index(("reason",), "reason is not null")
_BY_BROADCAST = _Index(("broadcast_id", "status"), "broadcast_id is not null")
_TESTS_BY_STATUS = _Index(("channel", "status"), _TESTS)
_FRESH_BY_STATUS = _Index(("status",), "status not in ('sent', 'delivered')")


class NotificationSearch:
    """One search for notifications.

    `before`: the id at which the previous page ended. `only_tests`: include only notifications sent with test
    keys, whatever the filter says. `other_ids`: further ids of the filter's user, from merges. `owner`:
    include only the notifications of this API key.
    """

    def __init__(
        self,
        wanted: NotificationFilter,
        *,
        before: UUID | None,
        only_tests: bool,
        limit: int,
        other_ids: Sequence[str],
        owner: str | None = None,
    ) -> None:
        if wanted.digested and wanted.reason is None:  # Only the reason has an index.
            wanted = replace(wanted, digested=None, reason=Reason.DIGESTED)
        self._values: list[object] = []
        self._wanted = wanted
        self._other_ids = other_ids
        self._owner = owner
        self._user_ids = [*stored_forms(wanted.user_id or ""), *other_ids]
        self._tests = only_tests or wanted.sandbox is True
        self._limit = limit
        # Ids begin with their time, so the primary key finds a time; `accepted_at` is exact to the
        # microsecond.
        first = first_id_at(wanted.since, shift_ms=-CLOCK_SLACK_MS) if wanted.since else _NIL
        end = first_id_at(wanted.until, shift_ms=CLOCK_SLACK_MS) if wanted.until else _MAX
        self._first = self._bind_parameter(first)
        self._end = self._bind_parameter(min(end, before or _MAX))

    async def find_ids(self, connection: Connection) -> list[UUID]:
        """Run the search in the transaction of `connection`. The newest notification comes first."""
        if index := self._choose_index():
            settings = PLAN_ONCE | IN_INDEX_ORDER
            statement = self._all_scans_sql(index)
        else:
            settings = self._choose_settings()
            where = " and ".join([self._id_range_sql, *self._build_conditions()])
            statement = f"select id from notifications where {where} order by id desc limit {self._limit:d}"  # noqa: S608 - names of ours
        async with planned(connection, settings):
            rows = await connection.fetch(statement, *self._values)
        # The statement cannot merge its scans, because it must not sort.
        return sorted((row["id"] for row in rows), reverse=True)[: self._limit]

    def _choose_settings(self) -> PlannerSettings:
        """The planner's settings for a search whose index PostgreSQL chooses."""
        given = {name for name in _CONDITIONS if getattr(self._wanted, name) is not None} - _TIMES
        if given & _MAY_SORT:
            return PLAN_EACH_TIME
        return (PLAN_EACH_TIME if given or self._tests else PLAN_ONCE) | IN_INDEX_ORDER

    def _all_scans_sql(self, index: _Index) -> str:
        """SQL that scans `index`, and another one for the states that it leaves out."""
        wanted = self._wanted.status or (_BOUNCED if self._wanted.bounced else Status)
        # Each value gets its own scan, so a repeated status would list its notifications twice.
        statuses = list(dict.fromkeys(wanted))
        scans = []
        if index.only == _SETTLING:
            fresh = [status for status in statuses if status in _FRESH]
            statuses = [status for status in statuses if status not in _FRESH]
            if fresh:
                scans.append(self._index_scans_sql(_FRESH_BY_STATUS, fresh))
        if statuses:
            scans.append(self._index_scans_sql(index, statuses))
        return " union all ".join(scans)

    @property
    def _id_range_sql(self) -> str:
        return f"id >= {self._first} and id < {self._end}"

    def _build_conditions(self, *, without: Sequence[str] = ()) -> list[str]:
        """SQL conditions for the filter, except for the columns in `without`."""
        given = {name: getattr(self._wanted, name) for name in _CONDITIONS if name not in without}
        forms = self._user_ids if given.get("user_id") else []
        several = len(forms) > 1
        if given.get("user_id"):
            given["user_id"] = None if several else forms[0]
        known = _CONDITIONS | ({"topic": _BELOW} if is_prefix(self._wanted.topic or "") else {})
        texts = [
            known[name].format(self._bind_parameter(value))
            for name, value in given.items()
            if value is not None
        ]
        texts += [f"user_id = any({self._bind_parameter(forms)}::text[])"] if several else []
        if "channel" not in without and not self._wanted.channel:  # a newer release may have others
            texts.append(f"channel = any({self._bind_parameter(list(Channel))}::text[])")
        texts += [f"owner = {self._bind_parameter(self._owner)}"] if self._owner else []
        texts += [_TESTS] if self._tests else []
        texts += [f"not coalesce({_TESTS}, false)"] if self._wanted.sandbox is False else []
        return texts

    def _choose_index(self) -> _Index | None:
        """The index that fits the filter; None to let PostgreSQL choose."""
        wanted = self._wanted
        links = (wanted.replay_of, wanted.schedule_id, wanted.group_id, wanted.digest_id)
        # Most users have few notifications, and PostgreSQL's statistics name the others.
        depends_on_user = wanted.user_id and (wanted.reason or wanted.broadcast_id or self._tests)
        if wanted.request_id or wanted.topic or wanted.replace_key or any(links) or depends_on_user:
            return None
        given = [wanted.user_id, wanted.template_id, wanted.channel, wanted.reason]
        several = len(given) - given.count(None) + self._tests > 1
        if not (several or self._other_ids or wanted.status or wanted.bounced or wanted.broadcast_id):
            return None
        if wanted.broadcast_id or self._tests:
            return _BY_BROADCAST if wanted.broadcast_id else _TESTS_BY_STATUS
        if wanted.reason:
            return _BY_REASON
        if wanted.user_id:
            return _BY_USER
        return _BY_TEMPLATE if wanted.template_id else _BY_STATUS

    def _index_scans_sql(self, index: _Index, statuses: Sequence[Status]) -> str:
        """SQL that scans `index` once for each combination of the filter's values in its columns."""
        wanted = self._wanted
        choices = {
            "status": statuses,
            "channel": [wanted.channel] if wanted.channel else list(Channel),
            "template_id": [wanted.template_id],
            "user_id": self._user_ids,
            "reason": [wanted.reason],
            "broadcast_id": [wanted.broadcast_id],
        }
        choosing = " cross join ".join(
            f"unnest({self._bind_parameter(choices[name])}::{_KINDS.get(name, 'text')}[])"
            f" as its_{name} ({name})"
            for name in index.columns
        )
        first, *others = index.columns
        # With `=` for the first column too, the primary key would have the same order.
        keys = [f"{first} = any(array[its_{first}.{first}])"]
        keys += [f"{name} = its_{name}.{name}" for name in others]
        order = f"{first}, id desc" if index is _FRESH_BY_STATUS else f"{first} desc, id desc"
        where = " and ".join(
            [*keys, self._id_range_sql, index.only, *self._build_conditions(without=index.columns)]
        )
        return f"""
            select found.id from {choosing} cross join lateral (
                select id from notifications where {where} order by {order} limit {self._limit:d}
            ) as found
        """  # noqa: S608 - names of ours

    def _bind_parameter(self, value: object) -> str:
        self._values.append(value)
        return f"${len(self._values)}"

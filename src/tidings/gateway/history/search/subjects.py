"""Finds notifications by the words of their subjects.

It reads the subjects that lists show, which have dots for secrets. There is no index and no copy, so sending
costs nothing more, and a subject that was redacted cannot be found. In return, one request only reads a
limited part of the history.
"""

import re
import unicodedata
from collections import defaultdict
from functools import cache
from typing import Final, NamedTuple
from uuid import UUID

from tidings.contracts.notifications import NotificationFilter
from tidings.contracts.subjects import SubjectSearch
from tidings.contracts.texts import may_read_text
from tidings.gateway.access.merges.store import read_other_ids
from tidings.gateway.history.search.search import NotificationSearch
from tidings.gateway.history.texts import SUBJECT_IS_TEXT
from tidings.kit.errors import invalid_field
from tidings.kit.postgres.database import Connection
from tidings.kit.security.auth import Principal

MAX_READ: Final = 10_000
"""How many attempts one request reads."""
MAX_FILTERED: Final = 1_000
"""How many notifications it reads with a filter, where each needs a lookup of its own."""
_ALPHABETS: Final = (range(0x41, 0x590), range(0x1E00, 0x2000))
"""Latin, Greek, Cyrillic and Armenian letters."""
_QUOTES: Final = "\"'“”„«»\u2018\u2019\u201a\u2039\u203a"
_PREFIXES: Final = re.compile(rf"^(?:[\s{_QUOTES}]*+(?:re|fwd?|aw|wg) ?:)*+", re.IGNORECASE)
"""What mail programs put before the subject of a reply or a forwarded email."""
_LAST: Final = UUID(int=2**128 - 1)


class Matches(NamedTuple):
    """The notification ids that a subject search found. The search can continue below `before`, if set."""

    ids: list[UUID]
    before: UUID | None


async def find_subjects(
    connection: Connection, query: SubjectSearch, reader: Principal, *, before: UUID | None
) -> Matches:
    """Search the subjects of notifications with ids below `before`, in the transaction of `connection`.

    Raises:
        Unprocessable: the text has no word, or contains U+0000.
    """
    text = query.text
    wanted = query.filter
    limit = query.limit
    if "\0" in text or not text.split():
        raise invalid_field("$.text", "The text needs at least one word, and cannot contain U+0000")
    searched: list[UUID] | UUID
    if reader.sandbox or wanted != NotificationFilter():
        other_ids = await read_other_ids(connection, wanted.user_id)
        search = NotificationSearch(
            wanted, before=before, only_tests=reader.sandbox, limit=MAX_FILTERED, other_ids=other_ids
        )
        most = MAX_FILTERED
        source = _FILTERED
        searched = await search.find_ids(connection)
    else:
        most = MAX_READ
        source = _ALL
        searched = before or _LAST
    statement = _FIND.format(source=source, most=most, limit=limit, subject_is_text=SUBJECT_IS_TEXT)
    words = sorted(_split_search_words(text), key=len, reverse=True)  # a long word rules out most subjects
    only_of = None if may_read_text(reader, sent_by=None) else reader.owner
    rows = await connection.fetch(statement, searched, [_word_pattern(word) for word in words], only_of)
    ids = [row["id"] for row in rows if row["fits"]]
    if not rows or (len(rows) < limit and not rows[-1]["is_last"]):
        return Matches(ids, None)
    # The limit may have separated the attempts of the last notification.
    return Matches(ids, UUID(int=rows[-1]["id"].int + (not rows[-1]["fits"])))


def _split_search_words(text: str) -> set[str]:
    """The words of a pasted subject, without quotation marks and `Re:`, unless there is nothing else."""
    words = {word.strip(_QUOTES) for word in _PREFIXES.sub("", text).split()}
    return words - {""} or set(text.split())


def _word_pattern(word: str) -> str:
    """A regular expression that ignores case and accents. PostgreSQL's own rules depend on its locale."""
    spellings = _map_letter_variants()
    return "".join(
        f"[{spellings[_base_letter(one)]}]" if _base_letter(one) in spellings else re.escape(one)
        for one in unicodedata.normalize("NFC", word)
    )


def _base_letter(letter: str) -> str:
    return unicodedata.normalize("NFD", letter)[0].casefold()


@cache
def _map_letter_variants() -> dict[str, str]:
    """Map each base letter to its variants in case and accent, such as `e` to `E`, `e` and `é`."""
    found = defaultdict[str, str](str)
    for letter in filter(str.isalpha, (chr(code) for codes in _ALPHABETS for code in codes)):
        found[_base_letter(letter)] += letter
    return dict(found)


# A path that tests each decision takes five times as long, so the usual places in a trace are tried first.
_USUAL = " ".join(f"when trace -> {at} ->> 0 = 'subject' then trace -> {at} ->> 2" for at in (7, 8, 9))
_ANYWHERE = """jsonb_path_query_first(trace, 'strict $[*] ? (@[0] == "subject")[2]', silent => true) ->> 0"""
# A short row has its subject in a column (short_rows.py). Reports of providers have no attempt.
_SUBJECT = f"coalesce(subject, case {_USUAL} else {_ANYWHERE} end)"
_ALL = f"""
select notification_id as id, {_SUBJECT} as subject from events
where notification_id < $1 and attempt > 0 order by notification_id desc
"""  # noqa: S608 - constants of ours
_FILTERED = f"""
select id, (
    select {_SUBJECT} from events where notification_id = page.id and {_SUBJECT} is not null
    order by attempt desc limit 1
) as subject
from unnest($1::uuid[]) as page (id) order by id desc
"""  # noqa: S608 - the same
# The last row that was read is always returned, because the next request continues there. A subject
# that the reader may not read never fits: even the cursor would tell whether a guessed word is in it.
_FIND = """
select id, coalesce(bool_or(fits), false) as fits, bool_or(place = {most}) as is_last
from (
    select id,
        case when subject ~ all($2::text[]) then $3::text is null or (
            select not {subject_is_text} or owner = $3 or broadcast_of(n.id) is not null
            from notifications n where n.id = newest.id
        ) end as fits,
        row_number() over (order by id desc rows unbounded preceding) as place
    from ({source} limit {most}) as newest
) as judged
where fits or place = {most} group by id order by id desc limit {limit}
"""

"""Finds users by the words of their name, or the beginning of their address or phone number."""

from typing import Final
from uuid import UUID

from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.users import Users, UserSearch
from tidings.kit.errors import invalid_field
from tidings.kit.http.durability import READS_ONLY
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.planner import BY_GIN
from tidings.kit.security.auth import requires
from tidings.users import examples
from tidings.users.people.store import PageQuery, UserStore
from tidings.users.phone_numbers import PhoneNumbers, endings
from tidings.users.validation import NO_NUL


async def _find_user_ids(database: Database, phones: PhoneNumbers, text: str, *, limit: int) -> list[UUID]:
    """The ids of matching users: first by external id, then by phone number, address and name."""
    text = " ".join(text.split())
    backwards = [one[::-1] for one in endings(text)]
    rows = await database.fetch(_BY_BEGINNING, text, limit, phones.beginnings(text), backwards)
    # A short text matches the words of many names, but has usually filled the page already.
    if len({row["id"] for row in rows}) < limit:
        rows += await database.fetch_planned(
            BY_GIN, _BY_WORDS_OR_FORMER_ADDRESS, text, limit, phones.beginnings(text)
        )
    return [*dict.fromkeys(row["id"] for row in rows)][:limit]


routes = Routes("/users/search", guards=[requires("users:read")], tags=["users"])


@routes.post(
    summary="Find users by name, address or phone number",
    status_code=200,
    operation_class=example_of(request=UserSearch(text="love"), response_body=examples.PEOPLE),
    errors={422: "`invalid_request`: `errors` lists each invalid field"},
    opt=READS_ONLY,
)
async def search_users(
    data: JSONBody[UserSearch],
    store: NamedDependency[UserStore],
    database: NamedDependency[Database],
    phones: NamedDependency[PhoneNumbers],
) -> Users:
    """Finds users by the beginning of an address or a phone number, or of words of their name in any order.

    Capital letters and accents do not matter. The complete `external_id` or a complete former address also
    finds a user, and so does a phone number without its country code, or its last four or more digits. The
    text is in the body of the request, so that no name gets into the logs of proxies. There are no further
    pages: if there are too many results, use a longer text.
    """
    if "\0" in data.text:
        raise invalid_field("$.text", NO_NUL)
    ids = await _find_user_ids(database, phones, data.text, limit=data.limit)
    if not ids:
        return Users(users=[])
    found = {user.id: user for user in await store.page(PageQuery(ids=tuple(ids), limit=len(ids)))}
    return Users(users=[found[one] for one in ids if one in found])


def _select_by_prefix(expression: str) -> str:
    """The users in whose index the text is the beginning of an entry.

    These operators compare bytes, as the indexes do. No character comes after U+10FFFF.
    """
    return rf"""
    (select id from users
    where erased_at is null and {expression} ~>=~ search_form($1)
        and {expression} ~<~ (search_form($1) || U&'\+10FFFF')
    order by {expression} using ~<~ limit $2)
    """  # noqa: S608 - constants of ours


def _select_by_phone(expression: str, beginnings: str) -> str:
    """The users in whose index one of the beginnings starts an entry. A colon follows the digit 9."""
    return f"""
    (select found.id from unnest({beginnings}::text[]) as beginning, lateral (
        select id from users
        where erased_at is null and phone is not null
            and {expression} ~>=~ beginning and {expression} ~<~ (beginning || ':')
        order by {expression} using ~<~ limit $2
    ) as found limit $2)
    """  # noqa: S608 - constants of ours


# The expressions must be those of the indexes (migrations/indexes.sql).
_BY_BEGINNING: Final = " union all ".join(
    [
        "(select coalesce(merged_into, id) as id from users where external_id = $1)",
        _select_by_phone("reverse(phone)", "$4"),
        _select_by_phone("phone", "$3"),
        _select_by_prefix("search_form(email)"),
        _select_by_prefix("search_form(name)"),
    ]
)
# An email address is not searched in names. The words contain no quotation marks or backslashes.
_BY_WORDS_OR_FORMER_ADDRESS: Final = """
(select id from users where former_addresses && (lower($1) || $3::text[]) and erased_at is null limit $2)
union all
(select id from users
where erased_at is null and name is not null and strpos($1, '@') = 0 and words_of(search_form(name)) @@ (
    select string_agg(format('%L:*', lexeme), ' & ')::tsquery from unnest(words_of(search_form($1)))
) limit $2)
"""

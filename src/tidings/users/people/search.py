"""Finds users by the beginning of their name, address or phone number."""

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
from tidings.kit.security.auth import requires
from tidings.users import examples
from tidings.users.people.store import PageQuery, UserStore
from tidings.users.phone_numbers import PhoneNumbers, endings
from tidings.users.validation import NO_NUL


async def _find_user_ids(database: Database, phones: PhoneNumbers, text: str, *, limit: int) -> list[UUID]:
    """The ids of matching users: first by external id, then by phone number, address and name."""
    backwards = [one[::-1] for one in endings(text)]
    rows = await database.fetch(_FIND, " ".join(text.split()), limit, phones.beginnings(text), backwards)
    return [*dict.fromkeys(row["id"] for row in rows)][:limit]


routes = Routes("/users/search", guards=[requires("users:read")], tags=["users"])


@routes.post(
    summary="Find users by the beginning of a name, address or phone number",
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
    """Finds users by the beginning of an address, a phone number or any of the first four words of a name.

    Capital letters and accents do not matter. The complete `external_id` also finds a user, and so does a
    phone number without its country code, or its last four or more digits. The text is in the body of the
    request, so that no name gets into the logs of proxies. There are no further pages: if there are too many
    results, use a longer text.
    """
    if "\0" in data.text:
        raise invalid_field("$.text", NO_NUL)
    ids = await _find_user_ids(database, phones, data.text, limit=data.limit)
    if not ids:
        return Users(users=[])
    found = {user.id: user for user in await store.page(PageQuery(ids=tuple(ids), limit=len(ids)))}
    return Users(users=[found[one] for one in ids if one in found])


_SECOND: Final = r"substring(search_form(name) from '^\S+\s+(\S.*)$')"
_THIRD: Final = r"substring(search_form(name) from '^\S+\s+\S+\s+(\S.*)$')"
_FOURTH: Final = r"substring(search_form(name) from '^\S+\s+\S+\s+\S+\s+(\S.*)$')"


def _select_by_prefix(expression: str, *, more: str = "") -> str:
    """The users in whose index the text is the beginning of an entry.

    These operators compare bytes, as the indexes do. No character comes after U+10FFFF.
    """
    return rf"""
    (select id from users
    where erased_at is null{more} and {expression} ~>=~ search_form($1)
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
_FIND: Final = " union all ".join(
    [
        "(select coalesce(merged_into, id) as id from users where external_id = $1)",
        _select_by_phone("reverse(phone)", "$4"),
        _select_by_phone("phone", "$3"),
        _select_by_prefix("search_form(email)"),
        _select_by_prefix("search_form(name)"),
        *(_select_by_prefix(one, more=f" and {one} is not null") for one in (_SECOND, _THIRD, _FOURTH)),
    ]
)

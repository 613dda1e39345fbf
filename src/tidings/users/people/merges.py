"""Merges over HTTP, and the list of merges for services that store data about users."""

from uuid import UUID

import msgspec
from litestar import Response
from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.scopes import Scope
from tidings.contracts.users import UserPatch
from tidings.contracts.users.merges import Merge, MergeResult, Merges, NewMerge
from tidings.contracts.warnings import warning_headers
from tidings.kit.errors import invalid_field
from tidings.kit.http.dry_runs import is_dry_run
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.ids import uuid_of
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.security.auth import AuthenticatedRequest, only_services, requires
from tidings.users import examples
from tidings.users.locks import lock_users
from tidings.users.merged_ids import NAMED_ROW, remaining_id
from tidings.users.merges.store import Merger
from tidings.users.people.api import ERASED_USER, UNKNOWN_USER, UserInPath, Writer
from tidings.users.people.details_of_tests import clear_test_details
from tidings.users.people.erasures import PAGE, After
from tidings.users.people.rules import shown_to
from tidings.users.people.stopped_lists import warn_of_stopped_list
from tidings.users.people.store import SELECT_LISTS, USER, UserStore

MERGE_SECONDS = 5.0
"""A user can follow thousands of topics, and each one is moved."""

_GAVE_EXTERNAL_ID = """
    select user_id from users join merges on user_id = id
    where users.merged_into = $1 and merges.merged_into = $1 and gave_external_id
"""
_SELECT_MERGES = "select * from merges where number > $1 order by number limit $2"

routes = Routes("/users/{user_id:str}/merge", guards=[requires("users:write")], tags=["users"])


@routes.post(
    status_code=200,
    summary="Merge another user into this one",
    operation_class=example_of(
        request=NewMerge(from_user="customer-4712"),
        response_body=MergeResult(
            user=examples.ADA, merged_id=UUID("019a9c2e-7b10-7d42-8a55-3f6c1e0b9d27"), discarded=["name"]
        ),
    ),
    errors={
        404: UNKNOWN_USER,
        409: "`erasure_pending`",
        410: ERASED_USER,
        422: "`invalid_request` or `same_user`",
    },
)
async def merge_user(
    *,
    user_id: UserInPath,
    data: JSONBody[NewMerge],
    database: NamedDependency[Database],
    merger: NamedDependency[Merger],
    store: NamedDependency[UserStore],
    writer: Writer,
    request: AuthenticatedRequest,
) -> Response[MergeResult]:
    """Gives this user the lists, devices, inbox, history and opt-outs of the user in `from`.

    This user's details win, and the other's fill gaps. The ids of both then lead to this user, and a guest's
    addresses count as confirmed. A merge is safe to repeat, and cannot be undone. Without `users:read`, the
    response only contains ids and times.
    """
    caller = request.user
    begin = database.dry_run if is_dry_run(request) else database.transaction
    async with begin(timeout=MERGE_SECONDS, by_key=True) as connection:
        into_id, from_id = await _find_pair(connection, user_id, data.from_user)
        await lock_users(connection, [into_id, from_id])
        await clear_test_details(connection, [], [into_id, from_id], merger.forget)
        received = await writer.list_checker.find_received(connection, [into_id, from_id])
        discarded = await merger.merge(connection, into_id, from_id, actor=caller.owner)
        user = await store.read_user(
            connection, await connection.fetchval(f"select {remaining_id('$1')}", into_id)
        )
        stopped = await writer.list_checker.find_stopped(connection, received)
        lists = [row["id"] for row in await connection.fetch(SELECT_LISTS, user.id)]
    merged_id = into_id if from_id == user.id else from_id  # a merge in the other direction was first
    if not caller.may(Scope.USERS_READ):
        return Response(MergeResult(user=shown_to(caller, user, UserPatch()), merged_id=merged_id))
    result = MergeResult(
        user=user, merged_id=merged_id, discarded=discarded, audiences=lists, stopped_audiences=stopped
    )
    return Response(result, headers=warning_headers(warn_of_stopped_list("$.from", one) for one in stopped))


routes.add_dry_run(
    merge_user,
    name="dryRunMerge",
    summary="Preview a merge",
    text="Responds as the merge would, and changes nothing.",
)

internal_routes = Routes(
    "/merges", guards=[requires("erasures:read"), only_services], include_in_schema=False
)


@internal_routes.get()
async def list_merges(database: NamedDependency[Database], after: After = 0) -> Merges:
    """For Tidings' own services: merges, oldest first, up to 200. The last page is empty."""
    rows = await database.fetch(_SELECT_MERGES, after, PAGE)
    return Merges(merges=[msgspec.convert(dict(row), Merge) for row in rows])


async def _find_pair(connection: Connection, into_name: str, from_name: str) -> tuple[UUID, UUID]:
    """The ids of the two named rows. Merges are not followed, so that a repeated request is not an error."""
    into_id = await _find_row(connection, into_name)
    from_id = await _find_row(connection, from_name)
    if from_id == into_id == uuid_of(into_name) != uuid_of(from_name):
        from_id = await connection.fetchval(_GAVE_EXTERNAL_ID, into_id) or from_id
    if from_id == into_id:
        raise invalid_field("$.from", "This is the user in the path. Name another user", code="same_user")
    return into_id, from_id


async def _find_row(connection: Connection, name: str) -> UUID:
    found: UUID | None = None if "\0" in name else await connection.fetchval(NAMED_ROW, name, uuid_of(name))
    return USER.found(found, name)

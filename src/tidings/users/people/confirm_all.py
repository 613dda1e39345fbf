"""Confirms the addresses that accounts have kept from 1.x, page by page."""

from collections.abc import Sequence
from uuid import UUID

from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.channels import SINGLE_FIELDS
from tidings.contracts.users import ConfirmationResult, NewConfirmation, NewUser
from tidings.kit.audit.entries import AuditedAction
from tidings.kit.audit.store import record_all
from tidings.kit.http.dry_runs import is_dry_run
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.security.auth import AuthenticatedRequest, requires
from tidings.users.addresses import confirmed_in
from tidings.users.people.confirmations import (
    Confirmer,
    lock_with_guests,
    match_guests,
    statements_of,
    unmerged_among,
)
from tidings.users.people.writes import CONFIRMING_SECONDS

_PAGE = "select id from users where id > $1 order by id limit $2"
_ACCOUNTS = f"""
    select id, external_id, confirmations, {", ".join(SINGLE_FIELDS)} from users
    where id = any($1) and external_id is not null order by created_at, id
"""  # noqa: S608 - constants of ours

routes = Routes("/users/confirm", guards=[requires("users:write")], tags=["users"])


@routes.post(
    status_code=200,
    summary="Confirm the addresses of all accounts",
    operation_class=example_of(
        request=NewConfirmation(), response_body=ConfirmationResult(confirmed=120, merged=3)
    ),
    errors={422: "`invalid_request`"},
)
async def confirm_users(
    data: JSONBody[NewConfirmation],
    database: NamedDependency[Database],
    confirmer: NamedDependency[Confirmer],
    request: AuthenticatedRequest,
) -> ConfirmationResult:
    """Confirms the addresses that Tidings 1.x has stored without `confirmed`, and merges their guests.

    Unconfirmed addresses stay so. Each request covers one page, and is safe to repeat.
    """
    actor = request.user.owner
    dry_run = is_dry_run(request)
    async with database.transaction(timeout=CONFIRMING_SECONDS, by_key=True) as connection:
        page = [row["id"] for row in await connection.fetch(_PAGE, data.cursor or UUID(int=0), data.limit)]
        accounts = await (_read_kept if dry_run else _lock_kept)(connection, page)
        statements = {
            user_id: statements_of(one, actor=actor, is_past=True) for user_id, one in accounts.items()
        }
        if dry_run:
            matches = await match_guests(connection, statements)
        else:
            actions = [
                AuditedAction(action="user.changed", subject=str(user_id), detail={"fields": ["confirmed"]})
                for user_id in await confirmer.store_statements(connection, statements)
            ]
            await record_all(connection, actor, actions)
            matches = await confirmer.merge_guests(connection, statements)
    return ConfirmationResult(
        confirmed=len(accounts),
        merged=sum(one.reason is None for one in matches),
        unmerged_guests=unmerged_among(matches),
        next_cursor=page[-1] if len(page) == data.limit else None,
    )


routes.add_dry_run(
    confirm_users,
    name="dryRunConfirmation",
    summary="Preview the confirmation of all accounts",
    text="Changes nothing. A guest who matches accounts on several pages is counted on each of them.",
)


async def _read_kept(connection: Connection, user_ids: Sequence[UUID]) -> dict[UUID, NewUser]:
    """For each account with kept addresses, the request that confirms them."""
    accounts = {}
    for row in await connection.fetch(_ACCOUNTS, user_ids):
        stated = confirmed_in(dict(row))
        if addresses := {name: row[name] for name in SINGLE_FIELDS if row[name] and name not in stated}:
            accounts[row["id"]] = NewUser(external_id=row["external_id"], confirmed=True, **addresses)
    return accounts


async def _lock_kept(connection: Connection, user_ids: Sequence[UUID]) -> dict[UUID, NewUser]:
    """The same with locks. An account whose addresses change before the lock is left out."""
    before = await _read_kept(connection, user_ids)
    await lock_with_guests(connection, list(before.values()))
    locked = await _read_kept(connection, list(before))
    return {user_id: one for user_id, one in locked.items() if one == before[user_id]}

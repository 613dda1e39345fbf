"""SQL that erases users."""

from dataclasses import dataclass
from itertools import chain
from uuid import UUID

from tidings.kit.audit.store import record
from tidings.kit.postgres.database import Database
from tidings.users.addresses import TEXT_FIELDS
from tidings.users.erasures.filters import remove_from_filters
from tidings.users.older_calls.pairs import paired_with, related_to
from tidings.users.older_calls.placeholders import end_placeholders
from tidings.users.opt_outs.store import OptOuts
from tidings.users.people.erasures import ADD_ERASURE, IN_ORDER
from tidings.users.people.identities import LOCK
from tidings.users.people.store import Forget

ERASE_USER = f"""
    update users set
        {", ".join(f"{name} = null" for name in TEXT_FIELDS)},
        attributes = '{{}}', preferences = '{{}}', inherited_details = null, matched_address_sha256 = null,
        erased_at = now(), updated_at = now()
    where id = $1
"""
ERASE_DEVICES = "delete from push_tokens where user_id = $1"
ERASE_REMOVED_DEVICES = "delete from removed_push_tokens where user_id = $1"

_COPY_MUTES = """
    insert into mutes select id, topic, category, channel from mutes, users
    where user_id = $1 and id = any($2) and erased_at is null on conflict do nothing
"""


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Eraser:
    """Erases users."""

    database: Database
    forget: Forget
    opt_outs: OptOuts

    async def erase_user(self, user_id: UUID, *, actor: str, include_paired: bool = False) -> list[UUID]:
        """Erase all personal data, and keep the id with `erased_at`; returns paired and related users.

        Only those who remain are returned. Repeating it is harmless. The suppression list keeps the address,
        and opt-outs keep its digest, so that nothing is sent to the address if it is imported again.
        """
        async with self.database.transaction() as connection:
            others = await paired_with(connection, user_id) if include_paired else []
            rows = await connection.fetch(LOCK, [user_id, *others])
            # Read again, because another external id may have taken over a user before the lock.
            paired, related = await paired_with(connection, user_id), await related_to(connection, user_id)
            erased = [row["id"] for row in rows if row["id"] in {user_id, *paired}]
            # The mutes of an address stay with the external ids that have it.
            alone = [row["id"] for row in rows if row["id"] in erased and row["external_id"] is None]
            heirs = {one: await paired_with(connection, one) for one in alone}
            for one in erased:
                await self.opt_outs.outlive(connection, one)
                await remove_from_filters(connection, one)
                await end_placeholders(connection, [one])
                for statement in (ERASE_USER, ERASE_DEVICES, ERASE_REMOVED_DEVICES):
                    await connection.execute(statement, one)
                await record(connection, actor, "user.erased", str(one))
            await self.forget(connection, [*erased, *paired, *chain.from_iterable(heirs.values())])
            # The lock keeps the numbers of erasures in order, and no heir is being erased at the same time.
            await connection.execute(IN_ORDER)
            await connection.executemany(_COPY_MUTES, heirs.items())
            await connection.executemany(ADD_ERASURE, [(one,) for one in erased])  # last before the commit
        return [one for one in (*paired, *related) if one not in erased]

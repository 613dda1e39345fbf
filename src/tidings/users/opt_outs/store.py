"""SQL for opt-outs. Each belongs to a user, an address or a push token."""

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from contextlib import asynccontextmanager
from uuid import UUID

from asyncpg import Record

from tidings.contracts.channels import SINGLE_KINDS, channels_with, kind_of
from tidings.contracts.decoding import convert
from tidings.contracts.definitions import AddressKind
from tidings.contracts.senders import DEFAULT_SENDER
from tidings.contracts.users import Category, NewUser, OptOut, is_sender_key, sender_key
from tidings.kit.postgres.database import Connection, Database
from tidings.users.addresses import address_columns, compared, is_address, is_device, is_unconfirmed
from tidings.users.older_calls.pairs import PAIRED
from tidings.users.opt_outs.from_suppressions import converting_suppressions
from tidings.users.opt_outs.rules import DIGEST, Choice, padded_keys, refusals, staying_with
from tidings.users.separate_guests import find_guests_to_stop, release_guest

SPREAD_AT_ONCE = 500


def _own_address(kind: AddressKind) -> str:
    """The user's address, unless it is unconfirmed. Such an account shares no opt-outs with the address."""
    return f"case when not {is_unconfirmed(kind, 'users')} then users.{kind.name} end"


def _is_channel_of(kind: AddressKind) -> str:
    channels = ", ".join(f"'{channel}'" for channel in channels_with(kind))
    return f"opt_outs.channel in ({channels})"


def _select_digests(addresses: str) -> str:
    return f"""
        select {DIGEST.format(pads="pads", address="address")}
        from unnest(%s::bytea[]) as pads, unnest(array[{addresses}]) as address
        where address is not null
    """


_DIGESTS = _select_digests(", ".join(map(_own_address, SINGLE_KINDS)))

# Few users opt out. So a look-up only costs some index lookups, and Python evaluates the results.
_FOUND = """
    array(
        select jsonb_build_object(
            'subject', encode(subject, 'hex'), 'channel', channel, 'category', nullif(category, ''),
            'said_at', said_at
        )
        from opt_outs where subject = any(
            array[uuid_send(users.id)] || array({digests})
            || array(select token_sha256 from push_tokens where user_id = users.id)
        ) and {condition}
    )
"""
REFUSED = _FOUND.format(digests=_DIGESTS, condition="true")
"""The opt-outs of the user in a row of `users`; `%s` is the parameter with the padded keys."""

OPT_OUTS_FOR_DELIVERY = _FOUND.format(
    digests=_select_digests(address_columns("users")) % "$2",
    condition=" and ".join(
        f"""(
            not {is_unconfirmed(kind, "users")} or {_is_channel_of(kind)}
            or subject <> all({_select_digests(f"users.{kind.name}") % "$2"})
        )"""
        for kind in SINGLE_KINDS
        if kind.is_personal
    ),
)
"""The same, with the opt-outs of an unconfirmed address from the messages to it. `$2` is the padded keys."""

_REFUSED_AND_DEVICES = f"""
    {REFUSED % "$2"} as refused,
    array(select encode(token_sha256, 'hex') from push_tokens where user_id = users.id) as devices
"""
_READ = f"select {_REFUSED_AND_DEVICES} from users where id = $1"
_IS_GUESTS_COPY = "users.external_id is null and subject = uuid_send(users.id) and said_by <> users.id"
_OWN = _FOUND.format(digests=_DIGESTS, condition=f"({_IS_GUESTS_COPY}) is not true") % "$2"
_READ_WITH_OWN = f"select {_REFUSED_AND_DEVICES}, {_OWN} as own from users where id = $1"

_AT_ADDRESSES = f"""
    select address, channel, nullif(category, '') as category, min(said_at) as since
    from unnest($1::text[]) as address join opt_outs on subject = any(array(
        select {DIGEST.format(pads="pads", address="address")} from unnest($2::bytea[]) as pads
    ))
    group by 1, 2, 3 order by 1, 2, 3
"""

_REFUSE = """
    insert into opt_outs (subject, channel, category)
    select uuid_send(id), given.* from users, unnest($2::text[], $3::text[]) as given
    where id = $1 and erased_at is null on conflict do nothing
"""

# `said_by` lets the account take its own opt-out back. A trigger clears it if anyone else opts out too.
_REFUSE_FOR_GUESTS = """
    insert into opt_outs (subject, channel, category, said_by)
    select uuid_send(guest), given.*, $1::uuid
    from unnest($2::uuid[]) as guest, unnest($3::text[], $4::text[]) as given
    order by 1, 2, 3
    on conflict do nothing
"""

_REFUSE_MANY = """
    insert into opt_outs (subject, channel, category)
    select uuid_send(user_id), channel, category
    from unnest($1::uuid[], $2::text[], $3::text[]) as given (user_id, channel, category)
    order by 1, 2, 3
    on conflict do nothing
"""


# A guest with preferences may have subscribed since the account opted out.
_COPIES_FOR_GUESTS = " union ".join(
    f"""
    select uuid_send(guest.id), channel, category, said_at, account.id, narrowed_from
    from (
        select distinct (select {compared(kind, kind.name)} from users where id = user_id) as address
        from unnest($1::uuid[]) as user_id
    ) as given, lateral (
        select id from users
        where {is_address(kind, "given.address")} and erased_at is null and {is_unconfirmed(kind)} offset 0
    ) as account, lateral (
        select * from opt_outs where subject = uuid_send(account.id) and {_is_channel_of(kind)} offset 0
    ) as refused, lateral (
        select id from users
        where {is_address(kind, "given.address")} and erased_at is null and external_id is null
            and preferences = '{{}}'
        offset 0
    ) as guest
    """
    for kind in SINGLE_KINDS
)
_STOP_GUESTS = f"""
    insert into opt_outs (subject, channel, category, said_at, said_by, narrowed_from)
    {_COPIES_FOR_GUESTS}
    order by 1, 2, 3
    on conflict do nothing returning subject
"""


def _address_for_row(kind: AddressKind) -> str:
    """The user's address of this kind if the row of `opt_outs` stays with it, otherwise null."""
    address = _own_address(kind)
    return address if kind.is_personal else f"case when {_is_channel_of(kind)} then {address} end"


# New opt-outs use the current key. Earlier keys are only for opt-outs that were stored with them.
_SPREAD = f"""
    insert into opt_outs (subject, channel, category, said_by, narrowed_from)
    select distinct reached.subject, opt_outs.channel, opt_outs.category, coalesce(said_by, users.id),
        narrowed_from
    from users join opt_outs on opt_outs.subject = uuid_send(users.id), lateral (
        select {DIGEST.format(pads="($2::bytea[])[1]", address="address")}
        from unnest(array[{", ".join(map(_address_for_row, SINGLE_KINDS))}]) as address
        where address is not null
        union all
        select token_sha256 from push_tokens where user_id = users.id and opt_outs.channel = 'push'
    ) as reached (subject)
    where users.id = any($1)
    order by 1, 2, 3
    on conflict do nothing
"""

_TAKE_OVER = f"""
    insert into opt_outs (subject, channel, category, said_by, narrowed_from)
    select distinct uuid_send(users.id), opt_outs.channel, opt_outs.category, said_by, narrowed_from
    from users join opt_outs on opt_outs.subject = any(array({_DIGESTS % "$2"}))
    where users.id = any($1)
    order by 1, 2, 3
    on conflict do nothing
"""

_LIFT = f"""
    with subjects as (
        select uuid_send(id) as subject from users where id = any($1)
        union
        select unnest(array({_DIGESTS % "$2"})) from users where id = any($1)
        union
        select token_sha256 from push_tokens where user_id = any($1)
        union
        {_select_digests("$5::text") % "$2"}
    )
    delete from opt_outs using unnest($3::text[], $4::text[]) as given (channel, category)
    where opt_outs.channel = given.channel and opt_outs.category = given.category
        and subject in (select subject from subjects)
    returning opt_outs.*
"""

_NARROW = """
    insert into opt_outs (subject, channel, category, said_at, said_by)
    select subject, $4, category, said_at, said_by
    from unnest($1::bytea[], $2::timestamptz[], $3::uuid[]) as lifted (subject, said_at, said_by),
        unnest($5::text[]) as category
    order by 1, 2, 3
    on conflict do nothing
"""

# A statement of its own, because some of these opt-outs may have existed before. '' is the widest.
_MARK_NARROWED = """
    update opt_outs set narrowed_from = least(narrowed_from, $4)
    where subject = any($1) and channel = $2 and category = any($3)
"""

# A category that is deleted and added again keeps its subscribers.
_EXTEND = """
    insert into opt_outs (subject, channel, category, said_at, said_by, narrowed_from)
    select distinct on (subject, channel) subject, channel, $1::text, said_at, said_by, narrowed_from
    from opt_outs
    where narrowed_from in ('', $2) and not exists (
        select from users
        where id = case when length(subject) = 16 then encode(subject, 'hex')::uuid else said_by end
            and preferences #> array['categories', $1, channel] = 'true'
        offset 0
    )
    order by subject, channel, narrowed_from
    on conflict do nothing
"""

# Users who are being changed are skipped, because waiting for them could deadlock.
_LIFT_CHOICE = """
    update users set preferences = preferences #- $2::text[], updated_at = now()
    where id in (
        select id from users where id = any($1) and preferences #> $2::text[] = 'false'
        for no key update skip locked
    )
"""

# The order of the indexes makes PostgreSQL use them, even while its statistics say that the table is empty.
_SAME_ADDRESS = " union all ".join(
    f"""
    select twin.id, '{kind.name}' as kind, twin.is_unconfirmed, own.{kind.name} as address
    from users own, lateral (
        select id, {is_unconfirmed(kind)} as is_unconfirmed
        from users where {is_address(kind, f"own.{kind.name}")} and erased_at is null
        order by created_at desc, id desc
    ) as twin
    where own.id = any($1) and own.{kind.name} is not null
    """
    for kind in SINGLE_KINDS
)
_PAIRED = f"select unnest({PAIRED}) as id from users where id = any($1)"

_WITH_ADDRESSES = """
    select id from unnest($1::text[]) as given (address),
        lateral (select id from users where {} and erased_at is null offset 0) as owners
"""

# Only an account that has had the address as its own can end this opt-out from elsewhere.
_REFUSE_AT_ADDRESSES = f"""
    insert into opt_outs (subject, channel, category, said_by)
    select {DIGEST.format(pads="($1::bytea[])[1]", address="given.address")}, channel, category,
        (
            select id from users where id = given.user_id and erased_at is null and (
                confirmations is null or confirmations ? lower(given.address) or exists (
                    select from left_addresses where address = lower(given.address) and user_id = users.id
                )
            )
        )
    from unnest($2::uuid[], $3::text[], $4::text[], $5::text[]) as given (user_id, address, channel, category)
    order by 1, 2, 3
    on conflict do nothing
"""

_LIFT_COPIES = """
    delete from opt_outs
    where said_by = $1 and (channel, category) in (select * from unnest($2::text[], $3::text[]))
    returning *
"""

# A digest does not lead back to its address, so this looks at the addresses of the users who had the copies.
_HAD_COPIES = f"select user_id as id from push_tokens where {is_device('$2')}" + "".join(
    f"""
    union select unnest(own.id || array(
        select id from users where {is_address(kind, "address")} and erased_at is null
        order by created_at desc, id desc
    ))
    from users own, unnest(own.former_addresses || own.{kind.name}) as address where own.id = any($1)
    """
    for kind in SINGLE_KINDS
)

_FORGET_PERSON = "delete from opt_outs where subject = uuid_send($1)"

_TAKE_UNSPREAD = """
    with taken as (select user_id from opt_outs_to_spread limit $1 for update skip locked)
    delete from opt_outs_to_spread where user_id in (select user_id from taken) returning user_id
"""


class OptOuts:
    """Opt-outs that recipients chose themselves.

    They apply to the user and to the address until the recipient opts in again.

    `secrets`: the service secret, and the earlier ones that it replaced. Like all code that changes a
    contact, this calls `forget` before the commit, here for every user with the address.
    """

    def __init__(
        self, secrets: Sequence[str], forget: Callable[[Connection, Collection[UUID]], Awaitable[None]]
    ) -> None:
        self.keys = [padded_keys(secret) for secret in secrets]
        self._forget = forget

    async def read(self, connection: Connection, user_id: UUID) -> list[Choice]:
        """The opt-outs that apply to a user."""
        row = await connection.fetchrow(_READ, user_id, self.keys)
        return [] if row is None else refusals(row["refused"], row["devices"])

    async def read_borrowed(self, connection: Connection, user_id: UUID) -> list[Choice]:
        """The opt-outs that only apply to a user because another user has made them, and can end them.

        That is an earlier owner of the devices, or an account that has a guest's address unconfirmed.
        """
        (row,) = await connection.fetch(_READ_WITH_OWN, user_id, self.keys)
        own = refusals([one for one in row["own"] if one["subject"] not in row["devices"]], ())
        return [one for one in refusals(row["refused"], row["devices"]) if one not in own]

    async def at_addresses(self, database: Database, addresses: Sequence[str]) -> dict[str, list[OptOut]]:
        """The opt-outs of each address that has any, even if no user has the address."""
        found: dict[str, list[OptOut]] = {}
        for row in await database.fetch(_AT_ADDRESSES, addresses, self.keys):
            found.setdefault(row["address"], []).append(convert(dict(row), OptOut))
        return found

    async def note(
        self, connection: Connection, user_id: UUID, choices: Collection[Choice], address: str | None = None
    ) -> None:
        """Store choices of a recipient: opt-outs or opt-ins. The newest one applies.

        An opt-out also applies to `address`, which the user may not have any more. An opt-in ends the
        opt-outs at the user's present addresses. Anywhere else it only ends the user's own.
        A choice only reaches an unconfirmed address if its owner made it, so if it is `address`.
        But an opt-out stops the guest there, and at a former address while the present one is unconfirmed.
        """
        rows = await connection.fetch(_SAME_ADDRESS, [user_id])
        stopped: list[UUID] = []
        if refused := [choice for choice in choices if not choice.wanted]:
            if address and (kind := kind_of(address)):
                await self._refuse_at(connection, kind, [(user_id, address, refused)])
            await connection.execute(_REFUSE, user_id, *_to_columns(refused))
            await self.spread(connection, [user_id])
            stopped = await _refuse_for_guests(connection, user_id, refused)
        if wanted := [choice for choice in choices if choice.wanted]:
            for kind in SINGLE_KINDS:
                sharing = [row for row in rows if row["kind"] == kind.name]
                owners = {row["id"] for row in sharing if not row["is_unconfirmed"]}
                is_from_owner = any(kind.key(row["address"]) == kind.key(address or "") for row in sharing)
                others = owners - {user_id} if is_from_owner or user_id in owners else set()
                await self._lift_opt_outs(
                    connection,
                    user_id,
                    others,
                    staying_with(kind, wanted),
                    address if is_from_owner else None,
                )
            rows += await _lift_copies(connection, user_id, wanted)
            await release_guest(connection, user_id)
        await self._forget(connection, {user_id, *stopped, *(row["id"] for row in rows)})

    async def refuse(self, connection: Connection, refused: Collection[tuple[UUID, Choice]]) -> None:
        """Store opt-outs of many users from an import. They also apply to the users' addresses."""
        ids = [user_id for user_id, _ in refused]
        await connection.execute(_REFUSE_MANY, ids, *_to_columns([choice for _, choice in refused]))
        await self.spread(connection, set(ids))
        await self.stop_guests(connection, set(ids))

    async def stop_guests(self, connection: Connection, user_ids: Collection[UUID]) -> None:
        """At the addresses of imported users, copy the opt-outs of unconfirmed accounts to the guests."""
        if user_ids and (rows := await connection.fetch(_STOP_GUESTS, list(user_ids))):
            await self._forget(connection, {UUID(bytes=row["subject"]) for row in rows})

    async def refuse_at_addresses(
        self, connection: Connection, lines: Sequence[tuple[UUID | None, NewUser, Collection[Choice]]]
    ) -> None:
        """Store opt-outs from an import at the addresses in its lines, each with its user, if it has one."""
        for kind in SINGLE_KINDS:
            refusing = [
                (user_id, address, refused)
                for user_id, person, refused in lines
                if refused and (address := getattr(person, kind.name))
            ]
            await self._refuse_at(connection, kind, refusing)

    async def _refuse_at(
        self,
        connection: Connection,
        kind: AddressKind,
        refusing: Sequence[tuple[UUID | None, str, Collection[Choice]]],
    ) -> None:
        rows = [
            (user_id, address, choice.channel, choice.category or "")
            for user_id, address, refused in refusing
            for choice in staying_with(kind, refused)
        ]
        if rows:
            await connection.execute(_REFUSE_AT_ADDRESSES, self.keys, *zip(*rows, strict=True))
            addresses = [address for _, address, _ in refusing]
            found = await connection.fetch(
                _WITH_ADDRESSES.format(is_address(kind, "given.address")), addresses
            )
            await self._forget(connection, [row["id"] for row in found])

    async def take_over(self, connection: Connection, user_ids: Collection[UUID]) -> None:
        """Copy opt-outs from the old addresses to the users. Call this before the addresses change.

        Paired users are forgotten, because the pair may end.
        """
        await connection.execute(_TAKE_OVER, list(user_ids), self.keys)
        if rows := await connection.fetch(_PAIRED, list(user_ids)):
            await self._forget(connection, [row["id"] for row in rows])

    async def spread(self, connection: Connection, user_ids: Collection[UUID]) -> None:
        """Copy users' opt-outs to their addresses, so that they apply to all users with the same address.

        Paired users are forgotten even without a new opt-out, because a new address can bring them mutes.
        """
        is_new = await connection.execute(_SPREAD, list(user_ids), self.keys) != "INSERT 0 0"
        if rows := await connection.fetch(_SAME_ADDRESS if is_new else _PAIRED, list(user_ids)):
            await self._forget(connection, [row["id"] for row in rows])

    @asynccontextmanager
    async def moving(self, connection: Connection, user_ids: Collection[UUID]) -> AsyncIterator[None]:
        """A block that changes the addresses of these users, whose opt-outs apply to both."""
        if user_ids:
            await self.take_over(connection, user_ids)
        async with converting_suppressions(connection, user_ids):
            yield
        if user_ids:
            await self.spread(connection, user_ids)

    async def outlive(self, connection: Connection, user_id: UUID) -> None:
        """Keep only the digests of the addresses as opt-outs. Call this before a user is erased."""
        await self.take_over(connection, [user_id])
        await self.spread(connection, [user_id])
        await connection.execute(_FORGET_PERSON, user_id)

    async def spread_some(self, database: Database) -> None:
        """Copy opt-outs to the addresses if the first release has stored them for users alone."""
        while True:
            async with database.transaction() as connection:
                rows = await connection.fetch(_TAKE_UNSPREAD, SPREAD_AT_ONCE)
                ids = [row["user_id"] for row in rows]
                await self.spread(connection, ids)
            if len(ids) < SPREAD_AT_ONCE:
                return

    async def _lift_opt_outs(
        self,
        connection: Connection,
        user_id: UUID,
        others: Collection[UUID],
        wanted: Collection[Choice],
        address: str | None,
    ) -> None:
        """Remove opt-outs of a user, and of `others` with the same address, whose preferences change too."""
        if not wanted:
            return
        lifted = await connection.fetch(_LIFT, [user_id, *others], self.keys, *_to_columns(wanted), address)
        await _keep_exceptions(connection, lifted, wanted)
        for choice in wanted:
            path = ["categories", choice.category, choice.channel] if choice.category else [choice.channel]
            # Without an opt-out to keep the exceptions, another user would get every category.
            subjects = {row["subject"] for row in _rows_about(choice, lifted)}
            changed = [one for one in others if not choice.except_for or one.bytes in subjects]
            await connection.execute(_LIFT_CHOICE, changed, path)


async def extend_opt_outs(connection: Connection, category: Category) -> bool:
    """Turn a new category off for recipients who want only certain ones; returns whether there are any."""
    sender = sender_key(category.sender or DEFAULT_SENDER)
    return await connection.execute(_EXTEND, category.id, sender) != "INSERT 0 0"


async def _refuse_for_guests(
    connection: Connection, account_id: UUID, refused: Collection[Choice]
) -> list[UUID]:
    """Copy opt-outs to an account's separate guests, each on its own channel alone; returns the guests."""
    stopped = []
    for channel in sorted({one.channel for one in refused}):
        if guests := await find_guests_to_stop(connection, account_id, [channel]):
            choices = [one for one in refused if one.channel == channel]
            await connection.execute(_REFUSE_FOR_GUESTS, account_id, guests, *_to_columns(choices))
            stopped += guests
    return stopped


async def _keep_exceptions(
    connection: Connection, lifted: Sequence[Record], wanted: Collection[Choice]
) -> None:
    """Replace removed opt-outs from a channel or a sender by opt-outs from the categories that stay off."""
    for choice in wanted:
        if choice.except_for:
            rows = _rows_about(choice, lifted)
            subjects = [row["subject"] for row in rows]
            origins = [[row[name] for row in rows] for name in ("said_at", "said_by")]
            await connection.execute(_NARROW, subjects, *origins, choice.channel, choice.except_for)
            categories = [one for one in choice.except_for if not is_sender_key(one)]
            await connection.execute(
                _MARK_NARROWED, subjects, choice.channel, categories, choice.category or ""
            )


def _rows_about(choice: Choice, rows: Sequence[Record]) -> list[Record]:
    return [row for row in rows if (row["channel"], row["category"] or None) == choice.switch]


async def _lift_copies(connection: Connection, user_id: UUID, wanted: Collection[Choice]) -> list[Record]:
    """Remove a user's opt-outs from former addresses, devices and other users; returns the affected users."""
    lifted = await connection.fetch(_LIFT_COPIES, user_id, *_to_columns(wanted))
    await _keep_exceptions(connection, lifted, wanted)
    subjects = [row["subject"] for row in lifted]
    heirs = [UUID(bytes=one) for one in subjects if len(one) == len(user_id.bytes)]
    return await connection.fetch(_HAD_COPIES, [user_id, *heirs], subjects) if subjects else []


def _to_columns(choices: Collection[Choice]) -> tuple[list[str], list[str]]:
    return [choice.channel for choice in choices], [choice.category or "" for choice in choices]

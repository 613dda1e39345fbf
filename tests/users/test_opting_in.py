"""An opt-in ends the user's own opt-outs wherever they were copied, and no others at former addresses."""

from uuid import UUID, uuid4

import pytest

from support.servers import SERVICE_SECRET
from tidings.client.internal.links import unsubscribe_path
from users.conftest import fresh_phone
from users.test_opt_outs import ONE_CLICK, choose, new_address, wanted


async def move(users, user_id, **address):
    (await users.patch(f"/users/{user_id}", json=address)).raise_for_status()


def link(user_id, address):
    return unsubscribe_path(SERVICE_SECRET, UUID(user_id), "marketing", address=address)


@pytest.mark.parametrize(
    ("field", "fresh", "channel"), [("email", new_address, "email"), ("phone", fresh_phone, "sms")]
)
async def test_opt_in_reaches_former_addresses(users, add_user, field, fresh, channel):
    """The opt-out does not come back with an old address. Other opt-outs stay there."""
    first, second, third = ({field: fresh()} for _ in range(3))
    ada = await add_user(**first)
    await choose(users, ada, channel, wants=False)
    other = {"categories": {"general": {channel: False}}}
    await users.patch(f"/users/{ada}/preferences", params={"by": "recipient"}, json=other)
    await move(users, ada, **second)
    await move(users, ada, **third)
    heir = await add_user(**second)
    assert not await wanted(users, heir, channel)

    await choose(users, ada, channel, wants=True)

    await move(users, ada, **first)
    assert [await wanted(users, one, channel) for one in (ada, heir)] == [True, True]
    assert [one["category"] for one in (await users.get(f"/users/{heir}")).json()["opt_outs"]] == ["general"]


async def test_opt_in_reaches_a_former_device(users, add_user):
    """The opt-out does not come back when the app registers again."""
    ada, device = await add_user(email=None), {"provider": "fcm", "token": uuid4().hex}
    added = (await users.post(f"/users/{ada}/tokens", json=device)).json()
    await choose(users, ada, "push", wants=False)
    (await users.delete(f"/users/{ada}/tokens/{added['id']}")).raise_for_status()
    await choose(users, ada, "push", wants=True)
    (await users.post(f"/users/{ada}/tokens", json=device)).raise_for_status()
    assert await wanted(users, ada, "push")


async def test_opt_in_reaches_a_user_who_took_the_opt_out_along(users, add_user):
    """The other user never opted out, and only had the address for a while."""
    shared = new_address()
    ada, bob = await add_user(email=shared), await add_user(email=shared)
    await choose(users, ada, "email", wants=False)
    await move(users, bob, email=new_address())
    assert not await wanted(users, bob)
    await choose(users, ada, "email", wants=True)
    assert await wanted(users, bob)


@pytest.mark.parametrize("order", ["before", "after"])
@pytest.mark.parametrize("then", ["stays", "moves", "is erased"])
async def test_opt_in_leaves_the_opt_out_of_another_user(users, add_user, order, then):
    """Even the link of an email to the former address cannot end it."""
    shared = new_address()
    ada, bob = await add_user(email=shared), await add_user(email=shared)
    for user_id in (bob, ada) if order == "before" else (ada, bob):
        await users.post(link(user_id, shared), data=ONE_CLICK)
    await move(users, ada, email=new_address())
    if then == "moves":
        await move(users, bob, email=new_address())
    elif then == "is erased":
        await users.delete(f"/users/{bob}")

    await users.post(link(ada, shared), data={"resume": "1"})

    assert await wanted(users, ada)
    assert not await wanted(users, await add_user(email=shared))
    assert then == "is erased" or not await wanted(users, bob)


async def test_undo_through_the_link_of_a_former_address(users, add_user):
    """It ends the opt-out that the same link has stored."""
    old = new_address()
    ada, heir = await add_user(email=old), await add_user(email=old)
    await move(users, ada, email=new_address())
    await users.post(link(ada, old), data=ONE_CLICK)
    assert not await wanted(users, heir)
    await users.post(link(ada, old), data={"resume": "1"})
    assert [await wanted(users, one) for one in (ada, heir)] == [True, True]


@pytest.mark.parametrize("then", ["moves", "is erased"])
async def test_opt_in_of_the_next_user_only_ends_the_opt_out_at_that_address(users, add_user, then):
    """The user who opted out keeps the opt-out, and so does that user's later address."""
    old, new = new_address(), new_address()
    ada = await add_user(email=old)
    await choose(users, ada, "email", wants=False)
    await move(users, ada, email=new)
    if then == "is erased":
        await users.delete(f"/users/{ada}")
        ada = await add_user(email=new)
    bob = await add_user(email=old)

    await choose(users, bob, "email", wants=True)

    assert [await wanted(users, one) for one in (ada, bob)] == [False, True]
    await move(users, bob, email=new_address())
    await move(users, ada, email=old)
    assert [await wanted(users, one) for one in (ada, bob)] == [False, True]


async def test_opt_outs_do_not_name_an_erased_user(users, add_user, connection):
    """Neither the copies at addresses and other users do, nor an opt-out through a link after the erasure."""
    shared = new_address()
    ada, heir = await add_user(email=shared), await add_user(email=shared)
    await choose(users, ada, "email", wants=False)
    await move(users, heir, email=new_address())
    query = "select count(*) from opt_outs where said_by = $1 or subject = uuid_send($1)"
    assert await connection.fetchval(query, ada) == 4
    await users.delete(f"/users/{ada}")
    (await users.post(link(ada, new_address()), data=ONE_CLICK)).raise_for_status()
    assert await connection.fetchval(query, ada) == 0


@pytest.mark.parametrize("earlier", [0, 2000])
async def test_new_opt_outs_do_not_read_each_other(connection, earlier):
    """An import stores many in one statement, while the statistics say that none has an author."""
    insert = """
        insert into opt_outs (subject, channel, said_by)
        select uuid_send(gen_random_uuid()), 'email', $2 from generate_series(1, $1)
    """
    read = """
        select sum(pg_stat_get_xact_tuples_returned(oid)) from pg_class where relname like 'opt\\_outs%'
    """
    await connection.execute("begin; truncate opt_outs")
    await connection.execute(insert, earlier, None)
    await connection.execute("analyze opt_outs")
    before = await connection.fetchval(read)
    await connection.execute(insert, 200, uuid4())
    assert await connection.fetchval(read) - before <= 200

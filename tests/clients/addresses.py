"""The rule for addresses, as steps that must go the same way with the test double and with a gateway."""

from uuid import uuid4

import pytest

from tidings_client import AsyncTidings, Refused

EMAIL = {"subject": "Receipt", "text": "Thank you", "category": "transactional"}
MESSAGE = {"channel": "inbox", "content": {"inbox": {"title": "Hello"}}, "category": "general"}


def new_person() -> tuple[str, str]:
    """An external id and an address."""
    name = uuid4().hex
    return name, f"{name}@example.com"


async def new_list(client: AsyncTidings) -> str:
    return (await client.put_audience(f"list-{uuid4().hex}", "News", category="marketing")).id


async def only_a_confirmation_merges_the_guest(client: AsyncTidings) -> None:
    news = await new_list(client)
    ada, address = new_person()
    guest = await client.subscribe(news, address)
    account = await client.put_user(ada, email=address)
    assert (account.confirmed, account.merged_ids) == ({"email": False}, [])
    assert (await client.identify(ada, email=address, confirmed=None)).confirmed == {"email": False}
    assert (await client.subscribe(news, f"Ada <{address.upper()}>")).user_id == guest.user_id != account.id
    account = await client.identify(ada, email=address, confirmed=True)
    assert account.merged_ids == [guest.user_id]
    assert (await client.subscribe(news, address)).user_id == account.id


async def a_merge_confirms_the_address_of_a_guest(client: AsyncTidings) -> None:
    ada, address = new_person()
    guest = await client.subscribe(await new_list(client), address)
    await client.identify(ada, email=address)
    assert (await client.merge(ada, from_user=guest.user_id)).user.confirmed == {"email": True}
    bo, address = new_person()
    guest = await client.subscribe(guest.audience, address)
    await client.identify(bo, email=f"other-{address}")
    account = (await client.merge(bo, from_user=guest.user_id)).user
    assert (account.email, account.confirmed) == (f"other-{address}", {"email": False})


async def put_merges_attributes(client: AsyncTidings) -> None:
    ada, address = new_person()
    await client.identify(ada, name="Ada", email=address, attributes={"tags": ["vip"], "old": 1})
    user = await client.put_user(ada, attributes={"plan": "pro", "old": None})
    assert (user.name, user.email, user.attributes) == (None, None, {"tags": ["vip"], "plan": "pro"})


async def an_erasure_waits_for_the_decision(client: AsyncTidings) -> None:
    ada, address = new_person()
    await client.send(address, **EMAIL)
    for erase, decision in (
        (client.erase, {"addresses": []}),
        (client.erase, {"unsubscribe": True}),
        (client.erase_user, {"include_paired": False}),
        (client.erase_user, {"include_paired": True}),
    ):
        await client.send({"external_id": ada, "email": address}, **EMAIL)
        with pytest.raises(Refused, match="guest_at_address"):
            await erase(ada)
        await erase(ada, **decision)
        assert await client.find_user(ada) is None
    assert (await client.erase(addresses=[address])).erased == []


async def a_former_address_counts(client: AsyncTidings) -> None:
    for confirmed in (False, True):
        ada, address = new_person()
        await client.identify(ada, email=address, confirmed=confirmed)
        account = await client.identify(ada, email=f"new-{address}", confirmed=True)
        await client.send(address, **EMAIL)
        if confirmed:
            assert (await client.erase(ada)).erased == [account.id]
        else:
            with pytest.raises(Refused, match="guest_at_address"):
                await client.erase(ada)
            assert len((await client.erase(ada, addresses=address)).erased) == 2


async def a_former_address_subscribes_as_a_guest(client: AsyncTidings) -> None:
    ada, address = new_person()
    account = await client.identify(ada, email=address, confirmed=True)
    await client.identify(ada, email=f"new-{address}", confirmed=True)
    assert (await client.subscribe(await new_list(client), address)).user_id != account.id


async def wrong_requests_are_refused(client: AsyncTidings) -> None:
    news = await new_list(client)
    ada, address = new_person()
    account = await client.identify(ada, email=address, confirmed=True)
    with pytest.raises(Refused, match="address_not_stored"):
        await client.subscribe(news, {"external_id": ada, "email": f"new-{address}", "name": "Eve"})
    assert (await client.find_user(ada)).name is None
    for name in (address, account.id):
        with pytest.raises(Refused, match="not_an_external_id"):
            await client.erase(name)
    with pytest.raises(Refused, match="no address to confirm"):
        await client.identify(ada, confirmed=True)
    with pytest.raises(Refused, match="no address to confirm"):
        await client.send({"external_id": ada, "confirmed": True}, **EMAIL)
    assert (await client.find_user(ada)).email == address


async def a_missing_id_names_no_account(client: AsyncTidings) -> None:
    _, address = new_person()
    to = {"external_id": "None", "email": address}
    with pytest.raises(Refused, match="text of a missing value"):
        await client.identify("None", email=address)
    with pytest.raises(Refused, match="text of a missing value"):
        await client.send(to, **EMAIL)
    with pytest.raises(Refused, match="text of a missing value"):
        await client.subscribe(await new_list(client), to)
    assert await client.find_user("None") is None


async def a_shared_address_chooses_no_account(client: AsyncTidings) -> None:
    ada, address = new_person()
    await client.identify(ada, email=address, confirmed=True)
    await client.identify(f"other-{ada}", email=address)
    await client.send(address, **MESSAGE)
    await client.identify(f"other-{ada}", email=address, confirmed=True)
    with pytest.raises(Refused, match="shared_address"):
        await client.send(address, **MESSAGE)
    await client.send(address, **EMAIL)


CASES = (
    only_a_confirmation_merges_the_guest,
    a_merge_confirms_the_address_of_a_guest,
    put_merges_attributes,
    an_erasure_waits_for_the_decision,
    a_former_address_counts,
    a_former_address_subscribes_as_a_guest,
    wrong_requests_are_refused,
    a_missing_id_names_no_account,
    a_shared_address_chooses_no_account,
)

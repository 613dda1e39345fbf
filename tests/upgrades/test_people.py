"""Merges and confirmed addresses with the users that release 1.0 has stored."""

from functools import partial

from upgrades.conftest import FIFTH_FORMAT

ADDRESS = "ada@example.com"


async def store_pair(client, name):
    """Store a guest, and give its address to an existing account; returns the ids of both."""
    address = {"email": f"{name}@example.com"}
    guest = (await client.post("/users", json=address)).json()["id"]
    await client.put(f"/users/external/{name}", json={})
    account = (await client.put(f"/users/external/{name}", json=address)).json()["id"]
    await client.post(f"/users/{guest}/mutes", json={"add": [{"topic": "a"}]})
    await client.patch(f"/users/{account}/preferences?by=recipient", json={"email": False})
    return guest, account


async def use_pair(client, name, guest, account):
    """Make calls of release 1.0 with a pair, and erase it; returns their effects."""
    roles = {guest: "guest", account: "account"}
    address = f"{name}@example.com"
    replaced = (await client.put(f"/users/external/{name}", json={"email": address})).json()
    wanted = [{"to": to, "actor": "test"} for to in (address, {"external_id": name, "email": address})]
    found = (await client.post("/recipients", json={"recipients": wanted})).json()["recipients"]
    contacts = [(await client.get(f"/users/{one}/contact")).json() for one in roles]
    export = (await client.get(f"/users/{name}/export?include_paired=true")).json()
    erasure = await client.delete(f"/users/{guest}")
    return {
        "fields": [sorted(one) for one in (replaced, *contacts, export)],
        "paired": [roles[one] for one in replaced["paired_with"]],
        "recipients": [roles[one["user_id"]] for one in found],
        "choices": [(one["mutes"], one["preferences"]) for one in contacts],
        "exported": [roles[one["user"]["id"]] for one in export["paired"]],
        "erasure": (erasure.status_code, erasure.headers["Link"].replace(account, "account")),
        "inherited mutes": (await client.get(f"/users/{name}/contact")).json()["mutes"],
    }


async def read_users(client, user_ids):
    return [(await client.get(f"/users/{one}")).json() for one in user_ids]


async def test_stored_pairs_stay_until_a_confirmation(users_service, earlier_users_service):
    """A pair that 1.0 stored behaves as before, until a confirmation merges it."""
    async with earlier_users_service(FIFTH_FORMAT) as earlier:
        pairs = {name: await store_pair(earlier, name) for name in ("before", "after", "ada", "bo")}
        effects = await use_pair(earlier, "before", *pairs["before"])
        read_pairs = partial(read_users, user_ids=[*pairs["ada"], *pairs["bo"]])
        stored = await read_pairs(earlier)
    assert effects["paired"] == ["guest"]

    async with users_service() as client:
        assert await read_pairs(client) == stored
        assert await use_pair(client, "after", *pairs["after"]) == effects
        await client.post("/users/identify", json={"external_id": "ada", "email": ADDRESS, "confirmed": True})
        assert (await client.post("/users/confirm", json={})).json()["merged"] == 1
        for name in ("ada", "bo"):
            guest, account = pairs[name]
            user = (await client.get(f"/users/{guest}")).json()
            assert (user["id"], user["merged_ids"], user["paired_with"]) == (account, [guest], [])
            assert user["preferences"]["email"] is False

"""Users that an earlier release stored twice."""

import msgspec
import pytest

from tidings.kit.ids import now
from upgrades.conftest import FOURTH_FORMAT

ADDRESS = "ada@example.com"


@pytest.fixture
def users_settings(users_settings):
    """The operator has turned takeovers on, which are off for data from before 1.0."""
    return msgspec.structs.replace(users_settings, take_over_guests=True)


async def test_pairs_of_an_earlier_release(users_service, earlier_users_service):
    """Both users open whole and share their choices. Older requests undo no change of either release."""

    async def send(client, written_at, **to):
        wanted = {"to": to, "actor": "test", "written_at": written_at.isoformat()}
        (await client.post("/recipients", json={"recipients": [wanted]})).raise_for_status()
        return (await client.get(f"/users/{to['external_id']}")).json()["email"]

    # This is the last release in which PUT stores a second user for an address.
    async with earlier_users_service(FOURTH_FORMAT) as earlier:
        alone = (await earlier.post("/users", json={"email": ADDRESS})).json()["id"]
        own = (await earlier.put("/users/external/ada", json={"email": ADDRESS})).json()["id"]
        await earlier.post(f"/users/{alone}/tokens", json={"provider": "fcm", "token": "of-ada"})
        await earlier.post(f"/users/{alone}/mutes", json={"add": [{"topic": "a"}]})
        await earlier.post(f"/users/{own}/mutes", json={"add": [{"topic": "b"}]})
        await earlier.patch(f"/users/{own}/preferences?by=recipient", json={"email": False})
        stored = [(await earlier.get(f"/users/{one}")).json() for one in (alone, own)]
        await earlier.put("/users/external/bo", json={"email": "bo@old.example.com"})
        before_upgrade = now()
        await earlier.put("/users/external/bo", json={"email": "bo@new.example.com"})

    async with users_service() as client:
        for user, other in zip(stored, (own, alone), strict=True):
            assert (await client.get(f"/users/{user['id']}")).json() == user | {"paired_with": [other]}
            contact = (await client.get(f"/users/{user['id']}/contact")).json()
            assert [one["topic"] for one in contact["mutes"]] == ["a", "b"]
            assert contact["preferences"]["email"] is False
        assert (await client.put("/users/external/ada", json={"email": ADDRESS})).json()["id"] == own
        export = (await client.get("/users/ada/export?include_paired=true")).json()
        assert [len(one["user"]["tokens"]) for one in (export, *export["paired"])] == [0, 1]
        assert (await client.delete("/users/ada?include_paired=true")).status_code == 204
        assert (await client.get("/users", params={"email": ADDRESS})).json()["users"] == []

        older = {"external_id": "bo", "email": "bo@old.example.com"}
        assert await send(client, before_upgrade, **older) == "bo@new.example.com"
        after_upgrade = now()
        await client.put("/users/external/bo", json={"email": "bo@newest.example.com"})
        assert await send(client, after_upgrade, **older) == "bo@newest.example.com"
        assert await send(client, now(), **older) == "bo@old.example.com"

        guest = (await client.post("/users", json={"email": "cy@example.com"})).json()["id"]
        cy = (await client.put("/users/external/cy", json={"email": "cy@example.com"})).json()["id"]
        assert cy == guest
        assert (await client.get(f"/users/{cy}/contact")).json()["external_id"] == "cy"

"""The migration of guests and accounts that share an address, as the user service shows it."""

import random
from functools import partial

import pytest

from support.polling import eventually
from support.servers import PATIENCE
from tidings.contracts.kept_contacts import contact_key
from tidings.kit.ids import now
from tidings.kit.postgres.urls import connected
from tidings.kit.redis.cache import open_redis
from upgrades.conftest import FIFTH_FORMAT, FORMATS, FOURTH_FORMAT, PREVIOUS, as_parameters

pytestmark = pytest.mark.expensive

ADDRESS = "ada@example.com"
HOUSEHOLDS = 40
CHANGES = 8


async def call(client, method, path, body=None):
    response = await client.request(method, path, json=body)
    assert response.is_success, response.text
    return response.json()


async def add_guest(client, **fields):
    return (await call(client, "POST", "/users", fields))["id"]


async def add_account(client, name, **fields):
    """Store an account, and then its addresses, so that it takes over no guest."""
    await call(client, "PUT", f"/users/external/{name}", {})
    return (await call(client, "PUT", f"/users/external/{name}", fields))["id"]


async def switch_offers(client, user_id, *, wanted, by="caller"):
    patch = {"categories": {"marketing": {"email": wanted}}}
    await call(client, "PATCH", f"/users/{user_id}/preferences?by={by}", patch)


async def read_choices(client, user_id):
    """The switches that stop notifications to a user, and the muted topics."""
    contact = await call(client, "GET", f"/users/{user_id}/contact")
    parts = {"all": contact["preferences"], **contact["preferences"]["categories"]}
    off = {
        f"{name} by {channel}" for name, part in parts.items() for channel, on in part.items() if on is False
    }
    return off | {mute["topic"] for mute in contact.get("mutes", ())}


async def gets_offers(client, user_id):
    return "marketing by email" not in await read_choices(client, user_id)


async def find_recipient(client, to, **fields):
    wanted = {"to": to, "actor": "test", **fields}
    return (await call(client, "POST", "/recipients", {"recipients": [wanted]}))["recipients"][0]["user_id"]


async def has_spread_opt_outs(users_url):
    """Whether the service has done the part of the migration that needs its secret."""
    async with connected(users_url) as connection:
        return not await connection.fetchval("select exists (select from users.opt_outs_to_spread)")


class Household:
    """Two guests and two accounts, who draw from two email addresses and two phone numbers."""

    def __init__(self, client, data_format, number):
        self._client = client
        self._format = data_format
        self._chance = random.Random(random.getrandbits(64))  # noqa: S311 - the run's seed decides
        self._names = [f"{name}-{number}" for name in ("ada", "bo")]
        self.emails = [f"{name}@example.com" for name in self._names]
        self._phones = [f"+4915123456{number:02}{last}" for last in "12"]
        self.user_ids = []

    async def live(self):
        """Store the users in any order, and change them."""
        for name in self._chance.sample([None, None, *self._names], 4):
            add = partial(add_account, self._client, name) if name else partial(add_guest, self._client)
            self.user_ids.append(await add(**self._draw_addresses(is_account=bool(name))))
            await self._choose()
        for _ in range(CHANGES):
            await self._chance.choice([self._choose, self._choose, self._mute, self._move])()

    def _draw_addresses(self, *, is_account):
        fields = {"email": self._chance.choice([*self.emails, self.emails[0].replace("ada", "Ada"), None])}
        if self._format >= 3:
            fields["phone"] = self._chance.choice([*self._phones, self._phones[0], None])
        if self._format >= 6 and is_account and any(fields.values()) and self._chance.random() < 0.4:
            fields |= self._chance.choice([{"confirmed": False}, {"confirmed": True, "merge": False}])
        return fields

    async def _choose(self):
        switch = {
            self._chance.choice(
                ["email", "push", "sms"][: 3 if self._format >= 3 else 2]
            ): self._chance.random() < 0.3
        }
        patch = self._chance.choice(
            [switch, {"categories": {self._chance.choice(["general", "marketing"]): switch}}]
        )
        query = self._chance.choice(["", "?by=recipient"]) if self._format >= 2 else ""
        method = "PATCH" if self._format >= 2 else "PUT"
        await call(
            self._client, method, f"/users/{self._chance.choice(self.user_ids)}/preferences{query}", patch
        )

    async def _mute(self):
        if self._format >= 4:
            mutes = {"add": [{"topic": self._chance.choice("abcd")}]}
            await call(self._client, "POST", f"/users/{self._chance.choice(self.user_ids)}/mutes", mutes)

    async def _move(self):
        """Change one address of an account, so that its statement leaves out the other."""
        fields = self._draw_addresses(is_account=True)
        fields.pop(self._chance.choice(["email", "phone"]), None)
        if not (fields.get("email") or fields.get("phone")):
            return
        account = await call(self._client, "GET", f"/users?external_id={self._chance.choice(self._names)}")
        await call(self._client, "PATCH", f"/users/{account['users'][0]['id']}", fields)


async def describe(client, user_ids):
    """The ids, addresses, confirmations and choices of users."""
    described = {}
    for user_id in user_ids:
        user = await call(client, "GET", f"/users/{user_id}")
        stored = {name: user.get(name) for name in ("id", "external_id", "email", "phone", "updated_at")}
        described[user_id] = (stored, user.get("confirmed") or {}, await read_choices(client, user_id))
    return described


@pytest.mark.parametrize("data_format", as_parameters(*FORMATS, long=range(1, 7)))
async def test_random_households_keep_their_choices(
    users_service, earlier_users_service, users_url, data_format
):
    """No choice is lost or added, no user is merged or confirmed, and each address means the same user."""
    async with earlier_users_service(FORMATS[data_format]) as earlier:
        households = [Household(earlier, data_format, number) for number in range(HOUSEHOLDS)]
        for household in households:
            await household.live()
        emails = [email for one in households for email in one.emails] if data_format >= 2 else []
        meant = {email: await find_recipient(earlier, email) for email in emails}
        user_ids = {*meant.values(), *(user_id for one in households for user_id in one.user_ids)}
        before = await describe(earlier, user_ids)

    async with users_service() as client:
        await eventually(partial(has_spread_opt_outs, users_url))
        assert await describe(client, user_ids) == before
        assert {email: await find_recipient(client, email) for email in emails} == meant


async def test_address_of_more_than_a_hundred_users(users_service, earlier_users_service, users_url):
    """Only the first hundred users of an address have shared their choices, and they keep doing so."""
    async with earlier_users_service(PREVIOUS) as earlier:
        user_ids = [await add_guest(earlier, email=ADDRESS)]
        user_ids += [await add_account(earlier, f"account-{number}", email=ADDRESS) for number in range(100)]
        guest, *_, last_paired, too_late = user_ids
        for user_id, topic in {guest: "a", last_paired: "b", too_late: "c"}.items():
            await call(earlier, "POST", f"/users/{user_id}/mutes", {"add": [{"topic": topic}]})
        await switch_offers(earlier, too_late, wanted=False)
        before = await describe(earlier, [guest, last_paired, too_late])
        assert await read_choices(earlier, guest) == {"a", "b"}

    async with users_service() as client:
        await eventually(partial(has_spread_opt_outs, users_url))
        assert await describe(client, before) == before


async def test_account_can_undo_its_own_no(users_service, earlier_users_service, users_url):
    """That starts the guest again, unless the guest or a second account has said no too."""
    async with earlier_users_service(PREVIOUS) as earlier:
        guests, accounts = {}, {}
        for name in ("paired", "unconfirmed", "left", "own", "twice"):
            fields = {"email": f"{name}@example.com"}
            guests[name] = await add_guest(earlier, **fields)
            stated = {"confirmed": False} if name in {"unconfirmed", "left", "own"} else {}
            accounts[name] = await add_account(earlier, name, **fields, **stated)
        await call(earlier, "PUT", "/users/external/left", {"email": "new@example.com", "confirmed": False})
        ways = {"paired": "caller", "twice": "caller"}
        for name, account in accounts.items():
            await switch_offers(earlier, account, wanted=False, by=ways.get(name, "recipient"))
        await switch_offers(earlier, guests["own"], wanted=False, by="recipient")
        await switch_offers(
            earlier, await add_account(earlier, "second", email="twice@example.com"), wanted=False
        )

    async with users_service() as client:
        await eventually(partial(has_spread_opt_outs, users_url))
        assert not any([await gets_offers(client, guest) for guest in guests.values()])
        for name, account in accounts.items():
            await switch_offers(client, account, wanted=True, by=ways.get(name, "recipient"))
        started = [name for name, guest in guests.items() if await gets_offers(client, guest)]
        assert started == ["paired", "unconfirmed", "left"]


async def test_stored_no_stops_later_guests(users_service, earlier_users_service, users_url):
    """It reaches a guest who comes after the upgrade, but not one who has subscribed again before it."""
    ways = {
        "opt-out": ({"confirmed": False}, "recipient"),
        "switch": ({"confirmed": False}, "caller"),
        "kept": ({}, "caller"),
    }
    async with earlier_users_service(PREVIOUS) as earlier:
        for name, (stated, by) in ways.items():
            account = await add_account(earlier, name, email=f"{name}@example.com", **stated)
            await switch_offers(earlier, account, wanted=False, by=by)
        subscriber = await add_guest(earlier, email=ADDRESS)
        account = await add_account(earlier, "ada", email=ADDRESS, confirmed=False)
        await switch_offers(earlier, account, wanted=False, by="recipient")
        await switch_offers(earlier, subscriber, wanted=True, by="recipient")

    async with users_service() as client:
        await eventually(partial(has_spread_opt_outs, users_url))
        guests = {name: await add_guest(client, email=f"{name}@example.com") for name in ways}
        assert [name for name, guest in guests.items() if await gets_offers(client, guest)] == []
        assert await gets_offers(client, subscriber)


async def test_kept_address_until_a_change_or_a_statement(users_service, earlier_users_service):
    """Calls without `confirmed` leave it with its account. A confirmation merges the guest of a pair."""
    async with earlier_users_service(FIFTH_FORMAT) as earlier:
        guests = {name: await add_guest(earlier, email=f"{name}@example.com") for name in ("ada", "bo")}
        names = (*guests, "kept", "moved", "stated")
        accounts = {name: await add_account(earlier, name, email=f"{name}@example.com") for name in names}

    async with users_service() as client:
        await call(client, "PUT", "/users/external/kept", {"email": "kept@example.com"})
        await call(client, "POST", "/users/identify", {"external_id": "kept", "email": "kept@example.com"})
        await call(client, "PUT", "/users/external/moved", {"email": "new@example.com"})
        await call(
            client, "PUT", "/users/external/stated", {"email": "stated@example.com", "confirmed": False}
        )
        meant = [
            await find_recipient(client, f"{name}@example.com") for name in ("kept", "moved", "new", "stated")
        ]
        assert [one in accounts.values() for one in meant] == [True, False, False, False]

        await call(
            client, "POST", "/users/identify", {"external_id": "ada", "email": ADDRESS, "confirmed": True}
        )
        assert (await call(client, "POST", "/users/confirm", {}))["merged"] == 1
        for name, guest in guests.items():
            assert (await call(client, "GET", f"/users/{guest}"))["id"] == accounts[name]


async def test_cached_contacts_are_not_used(users_service, earlier_users_service, valkey_url):
    """The migration changes quiet hours, which Redis still has in their earlier form."""

    async def read_quiet_channels(client):
        contacts = (await call(client, "POST", "/contacts", {"user_ids": [user_id]}))["contacts"]
        return contacts[user_id]["preferences"]["quiet_hours"][0]["channels"]

    async with earlier_users_service(PREVIOUS) as earlier:
        user_id = await add_guest(earlier, email=ADDRESS, time_zone="UTC")
        hours = {"start": "22:00", "end": "07:00", "channels": ["email", "push"]}
        await call(earlier, "PATCH", f"/users/{user_id}/preferences", {"quiet_hours": [hours]})
        async with open_redis(valkey_url, seconds=PATIENCE) as redis:
            await redis.delete(contact_key(user_id))  # the change has barred it for half a minute

            async def is_cached():
                assert await read_quiet_channels(earlier) == ["email", "push"]
                return bool(await redis.get(contact_key(user_id)))

            await eventually(is_cached)

    async with users_service() as client:
        assert "sms" in await read_quiet_channels(client)


async def test_older_requests_undo_no_change(users_service, earlier_users_service):
    """A request that was written before a change of either release leaves the address alone."""

    async def send(client, written_at):
        to = {"external_id": "bo", "email": "bo@old.example.com"}
        await find_recipient(client, to, written_at=written_at.isoformat())
        return (await call(client, "GET", "/users/bo"))["email"]

    async with earlier_users_service(FOURTH_FORMAT) as earlier:
        await earlier.put("/users/external/bo", json={"email": "bo@old.example.com"})
        before_upgrade = now()
        await earlier.put("/users/external/bo", json={"email": "bo@new.example.com"})

    async with users_service() as client:
        assert await send(client, before_upgrade) == "bo@new.example.com"
        after_upgrade = now()
        await client.put("/users/external/bo", json={"email": "bo@newest.example.com"})
        assert await send(client, after_upgrade) == "bo@newest.example.com"
        assert await send(client, now()) == "bo@old.example.com"

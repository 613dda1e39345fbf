"""Unsubscribing beside 2.0, which takes the first prefix of any topic for a workspace."""

from uuid import UUID, uuid4

import pytest

from support.polling import eventually
from support.servers import SERVICE_SECRET
from tidings.client.internal.links import UNSUBSCRIBE, preferences_path, unsubscribe_path
from tidings.kit.security.signed_links import as_text, sign
from upgrades.conftest import EIGHTH_FORMAT
from users.obstacles import identify, obstacles_of
from users.pages import page_of

pytestmark = pytest.mark.expensive

ONE_CLICK = {"List-Unsubscribe": "One-Click"}
MARKETING = {"topic": "carts/", "category": "marketing", "channel": "email"}


async def add_account(users, address=None):
    name = uuid4().hex
    return await identify(users, name, email=address or f"{name}@example.com", confirmed=True)


async def click(users, user_id, category="marketing"):
    """Press the mail program's button in an email that 2.0 has sent about `carts/17`."""
    claims = {"u": as_text(UUID(user_id).bytes), "c": category, "t": "carts/"}
    link = f"/unsubscribe/{sign(SERVICE_SECRET, UNSUBSCRIBE, claims)}"
    (await users.post(link, data=ONE_CLICK)).raise_for_status()


async def read_choices(users, user_id):
    """The categories of a user's opt-outs and mutes."""
    opt_outs = (await users.get(f"/users/{user_id}")).json()["opt_outs"]
    mutes = (await users.get(f"/users/{user_id}/mutes")).json()["mutes"]
    return [one["category"] for one in opt_outs], [one["category"] for one in mutes]


async def test_clicks_in_marketing_become_opt_outs(earlier_users_service, users_service):
    """So do those that 2.0 stores after the migration. Deliberate mutes and other categories stay mutes."""
    async with earlier_users_service(EIGHTH_FORMAT) as old:
        moved = await add_account(old, "old@example.com")
        early, late, deliberate, other = [await add_account(old) for _ in range(4)]
        for user_id in (early, moved):
            await click(old, user_id)
        await click(old, other, "general")
        await old.post(f"/users/{deliberate}/mutes", json={"add": [MARKETING]})
        await old.patch(f"/users/{moved}", json={"email": "new@example.com", "confirmed": True})
        assert await read_choices(old, early) == ([], ["marketing"])

        async with users_service() as new:
            await click(old, late)
            for users in (old, new):
                for user_id in (early, moved, late):
                    assert await read_choices(users, user_id) == (["marketing"], [])
                assert await read_choices(users, deliberate) == ([], ["marketing"])
                assert await read_choices(users, other) == ([], ["general"])
            at_addresses = [await add_account(new, f"{one}@example.com") for one in ("old", "new")]

            async def are_stopped():
                return all(["marketing" in await obstacles_of(new, one) for one in at_addresses])

            await eventually(are_stopped)
            await new.post(unsubscribe_path(SERVICE_SECRET, UUID(late), "marketing"), data={"resume": "1"})
            assert await obstacles_of(new, late) == {}


async def test_click_that_also_stopped_a_list(earlier_users_service, users_service):
    """If a list's category had replaced `marketing`, the click is an opt-out from both, and from no other."""
    async with earlier_users_service(EIGHTH_FORMAT) as old:
        user_id = await add_account(old)
        await old.put("/audiences/weekly", json={"name": "Weekly", "category": "marketing"})
        await old.post("/audiences/weekly/members", json={"add": [user_id]})
        await old.put("/audiences/weekly", json={"name": "Weekly", "category": "weekly"})
        await click(old, user_id, "general")
        await click(old, user_id)
    async with users_service() as new:
        assert await read_choices(new, user_id) == (["marketing", "weekly"], ["general"])


async def test_links_and_pages_served_by_2_0(earlier_users_service, users_service):
    """Our links and our buttons that leave stop at least as much there."""
    async with earlier_users_service(EIGHTH_FORMAT) as old, users_service() as new:
        for category, form, expected in [
            ("marketing", ONE_CLICK, (["marketing"], [])),
            ("general", ONE_CLICK, ([], ["general"])),
            ("general", {"workspace": "1"}, (["general"], [])),
        ]:
            user_id = await add_account(new)
            await old.post(
                unsubscribe_path(SERVICE_SECRET, UUID(user_id), category, topic="acme/1"), data=form
            )
            assert await read_choices(new, user_id) == expected

        user_id = await add_account(new)
        path = preferences_path(SERVICE_SECRET, UUID(user_id))
        await old.post(path, data=page_of(await new.get(path)).form(channel_email=False))
        assert await read_choices(new, user_id) == ([None], [])

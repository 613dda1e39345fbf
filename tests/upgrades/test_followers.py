"""Followers, mutes and digests, while a user service that does not know them still runs."""

from uuid import UUID

import pytest

from support.servers import SERVICE_SECRET
from tidings.client.internal.links import mute_path, preferences_path, unsubscribe_path
from users.pages import page_of

DIGEST = {"template_id": "news-digest", "every": "10m", "per_topic": False}


@pytest.mark.parametrize("release", ["cc78712"])
async def test_earlier_user_service(users_service, earlier_users_service):
    """It keeps digests and frequencies, takes no button for muting as an opt-out, and erases topics."""
    async with users_service() as client, earlier_users_service() as earlier:
        await client.put("/categories/news", json={"name": "News", "digest": DIGEST})
        ada = UUID((await client.post("/users", json={"email": "ada@example.com"})).json()["id"])
        await client.patch(f"/users/{ada}/preferences", json={"categories": {"news": {"every": "day"}}})
        await client.post("/topics/acme/1/followers", json={"add": [str(ada)]})
        mute, centre = mute_path(SERVICE_SECRET, ada, "acme/1"), preferences_path(SERVICE_SECRET, ada)
        await client.post(mute)

        assert (await earlier.post(mute)).status_code == 404
        unmute = dict(page_of(await client.get(centre)).submits)
        assert (await earlier.post(centre, data={"was": "", **unmute})).is_success
        assert (await earlier.post(unsubscribe_path(SERVICE_SECRET, ada, "news", topic="acme/1"))).is_success
        assert (await earlier.put("/categories/news", json={"name": "The news"})).is_success
        user = (await client.get(f"/users/{ada}")).json()
        assert [(one["category"], one["channel"]) for one in user["opt_outs"]] == [("news", "email")]
        assert user["preferences"]["categories"]["news"]["every"] == "day"
        assert (await client.get("/categories/news")).json()["digest"] == DIGEST

        assert (await earlier.put("/categories/news", json={"name": "News", "required": True})).is_success
        assert (await client.get("/categories/news")).json()["digest"] is None
        assert (await earlier.delete(f"/users/{ada}")).is_success
        export = (await client.get(f"/users/{ada}/export")).json()
        assert (export["topics"], export["mutes"]) == ([], [])

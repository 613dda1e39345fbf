"""Creates obstacles to a user's notifications, and reads them."""

import json


async def obstacles_of(users, user_id, channel="email"):
    """The reason for each category that does not arrive on a channel."""
    choices = (await users.get(f"/users/{user_id}/choices?include_obstacles=true")).raise_for_status().json()
    return {
        one["category"]: one["reason"] for one in choices.get("obstacles", []) if one["channel"] == channel
    }


async def choose(users, user_id, by="recipient", **patch):
    """Patch preferences, and return the fields with a warning."""
    return warned_fields(await users.patch(f"/users/{user_id}/preferences", params={"by": by}, json=patch))


def warned_fields(response):
    """The fields in the warnings of a successful write."""
    return [
        one["field"] for one in json.loads(response.raise_for_status().headers.get("Tidings-Warning", "[]"))
    ]


async def suppress(users, address, reason):
    """Add an entry to the suppression list, and return its id."""
    response = await users.post("/suppressions", json={"email": address, "reason": reason})
    return response.raise_for_status().json()["id"]


async def identify(users, external_id, **fields):
    """Store an account, and return its id."""
    response = await users.post("/users/identify", json={"external_id": external_id, **fields})
    return response.raise_for_status().json()["id"]

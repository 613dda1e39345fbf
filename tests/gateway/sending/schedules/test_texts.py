"""Who can read the text of a schedule."""

import pytest

from gateway.keys import add_key

MARK = "sesame"
SCOPES = ("notifications:read", "notifications:write", "users:read")
WITH_CONTENT = {
    "template_id": None,
    "variables": {},
    "category": "general",
    "content": {"email": {"subject": "Your link", "text": MARK, "html": f"<p>{MARK}</p>"}},
    "email": {
        "headers": {"X-Link": MARK},
        "attachments": [{"filename": "a.pdf", "url": f"https://example.com/{MARK}"}],
    },
}


@pytest.mark.parametrize("notification", [WITH_CONTENT, {"variables": {"name": MARK}}])
async def test_text_in_an_export(gateway, new_schedule, admin, person, notification):
    """Only the key that created the schedule and keys with `content:read` see its text."""
    creator, reader, other = [
        {"Authorization": f"Bearer {await add_key(admin, *SCOPES, *more)}"}
        for more in ([], ["content:read"], [])
    ]
    body = new_schedule(notification=notification | {"user_id": person})
    added = (await gateway.post("/v1/schedules", json=body, headers=creator)).raise_for_status().json()
    exports = [
        await gateway.get(f"/v1/users/{person}/export", headers=one) for one in (creator, reader, other)
    ]
    assert [MARK in one.text for one in exports] == [True, True, False]
    assert [one["id"] for one in exports[-1].json()["schedules"]] == [added["id"]]


@pytest.mark.parametrize(("confidential", "is_shown"), [(None, False), (True, False), (False, True)])
async def test_security_content_is_confidential(gateway, add, confidential, is_shown):
    """Even the creator sees neither subject nor text, unless `confidential` is false."""
    content = {"email": {"subject": MARK, "text": MARK}}
    secure = {"category": "security", "content": content, "confidential": confidential, "email": None}
    added = await add(notification=WITH_CONTENT | secure)
    listed = (await gateway.get("/v1/schedules", params={"limit": 1})).text
    assert [MARK in str(added), MARK in listed] == [is_shown] * 2

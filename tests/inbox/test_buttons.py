"""The buttons and links of inbox messages: which ones are accepted, and how a press is recorded."""

from uuid import uuid4

import pytest

from support.polling import eventually

BUTTONS = [{"id": "agree", "title": "Yes"}, {"id": "refuse", "title": "No"}, {"id": "ask", "title": "Ask"}]


@pytest.fixture
async def invitation(installation):
    """A message with three buttons: its id, and the browser of its recipient."""
    name = uuid4().hex
    content = {"inbox": {"title": "Join the team?", "link": "/teams/4", "actions": BUTTONS}}
    sent = await installation.notify(name, "", content=content)
    async with installation.browser(await installation.token_for(name)) as browser:

        async def has_arrived():
            return (await browser.get("/v1/inbox")).json()["items"]

        await eventually(has_arrived)
        yield sent, browser


async def test_every_button_is_recorded(installation, invitation):
    """The link and each button are in the timeline once, in whichever order and however often they come."""
    sent, browser = invitation
    revisions = []
    for action in (None, "refuse", "refuse", None, "agree"):
        answer = await browser.post(f"/v1/inbox/{sent}/click", json={"action": action})
        revisions.append(answer.json()["counts"]["revision"])

    async def clicks():
        timeline = (await installation.api.get(f"/v1/notifications/{sent}")).json()["timeline"]
        return [(one["detail"], one["target"]) for one in timeline if one["reason"] == "clicked"]

    async def has_last():
        return ("agree", "button:agree") in await clicks()

    await eventually(has_last)
    assert await clicks() == [(None, None), ("refuse", "button:refuse"), ("agree", "button:agree")]
    assert [one - revisions[0] for one in revisions] == [0, 1, 1, 1, 2]  # other devices load the list again
    [item] = (await browser.get("/v1/inbox")).json()["items"]
    assert [one["pressed"] for one in item["actions"]] == [True, True, False]


async def test_every_button_has_its_own_callback(installation, invitation):
    """The link and two buttons are three callbacks, and a repeated press adds none."""
    sent, browser = invitation
    wanted = {"url": f"{installation.url}/no-receiver", "events": ["notification.clicked"]}
    created = (await installation.api.post("/v1/callback-endpoints", json=wanted)).raise_for_status()
    endpoint = f"/v1/callback-endpoints/{created.json()['id']}"
    for action in (None, "refuse", "refuse", "agree"):
        await browser.post(f"/v1/inbox/{sent}/click", json={"action": action})

    async def has_last():
        return "button:agree" in (await installation.api.get(f"/v1/notifications/{sent}")).text

    await eventually(has_last)
    deliveries = (await installation.api.get(f"{endpoint}/deliveries")).json()["deliveries"]
    await installation.api.delete(endpoint)
    assert [one["notification_id"] for one in deliveries].count(sent) == 3


async def test_unknown_button_is_rejected(invitation):
    """A button that the message does not have changes nothing, and the error lists the real ones."""
    sent, browser = invitation
    answer = await browser.post(f"/v1/inbox/{sent}/click", json={"action": "pay"})
    assert answer.status_code == 422
    assert "agree, refuse, ask" in answer.text
    assert (await browser.get("/v1/inbox/counts")).json()["unread"] == 1


@pytest.mark.parametrize(
    ("content", "field"),
    [
        ({"actions": [BUTTONS[0], BUTTONS[1], BUTTONS[0]]}, "actions[2].id"),
        ({"actions": [{"id": "agree", "title": " \u00a0"}]}, "actions[0].title"),
        ({"actions": [{**BUTTONS[0], "link": "shop.example.co.uk/x"}]}, "actions[0].link"),
        ({"link": "www.example.com/x"}, "link"),
        ({"link": "Example.com"}, "link"),
        ({"link": "https://a b"}, "link"),
    ],
)
async def test_unusable_button_or_link_is_rejected(installation, content, field):
    """Own content and templates follow the same rules, and the error names the field."""
    inbox = {"title": "News", **content}
    request = {"request_id": uuid4().hex, "channel": "inbox", "to": {"external_id": uuid4().hex}}
    sent = await installation.api.post(
        "/v1/notifications", json={**request, "category": "general", "content": {"inbox": inbox}}
    )
    template = {
        "id": uuid4().hex,
        "default_locale": "en",
        "category": "general",
        "content": {"en": {"inbox": inbox}},
    }
    stored = await installation.api.post("/v1/templates", json=template)
    for answer in (sent, stored):
        assert answer.status_code == 422
        assert answer.json()["errors"][0]["field"].endswith(f"inbox.{field}"), answer.text


@pytest.mark.parametrize("link", ["orders.html", "index.php/orders", "v1.2/notes", "https://example.com/a b"])
async def test_paths_with_dots_are_links(installation, link):
    """A path that only resembles a host is accepted."""
    await installation.notify(uuid4().hex, "", content={"inbox": {"title": "News", "link": link}})


@pytest.mark.parametrize("recipient", [" ", {"external_id": "\u00a0"}])
async def test_blank_recipient_gets_no_token(installation, recipient):
    """People whose id is missing do not share an inbox."""
    assert (await installation.api.post("/v1/tokens", json={"recipient": recipient})).status_code == 422

"""Secrets in inbox messages, which only the recipient reads."""

from datetime import timedelta
from uuid import uuid4

import pytest

from support.polling import eventually
from tidings.contracts.secrets import HIDDEN
from tidings.kit.ids import now

SECRET = "kqzwvhxjmtrbnpdfgs"


async def send(installation, inbox):
    """Send SECRET as the variable `code` of a template, or without one as confidential content."""
    api, name = installation.api, f"s{uuid4().hex}"
    fields = {
        "category": "general",
        "content": {"inbox": {"title": SECRET, "link": f"/reset/{SECRET}"}},
        "confidential": True,
    }
    if inbox is not None:
        schema = {"properties": {"code": {"type": "string", "writeOnly": True}}}
        template = {"id": name, "schema": schema, "category": "general", "content": {"en": {"inbox": inbox}}}
        stored = await api.post("/v1/templates", json=template | {"sample": {"code": "long-enough"}})
        assert stored.is_success, stored.text
        fields = {"template_id": name, "variables": {"code": SECRET}}
    request = {"request_id": name, "channel": "inbox", "to": {"external_id": name}, **fields}
    path = f"/v1/notifications/{(await api.post('/v1/notifications', json=request)).json()['id']}"

    async def is_finished():
        return (await api.get(path)).json()["settled"]

    await eventually(is_finished)
    return name, (await api.get(path)).json()


@pytest.mark.parametrize(
    ("inbox", "for_others"),
    [
        (
            {"title": "Code {{ code }}", "link": "/in/{{ code }}", "data": {"a": "{{ code }}"}},
            f"Code {HIDDEN}",
        ),
        ({"title": "Code {{ code }}", "body": "{{ 12 // (code | length - 6) }}"}, HIDDEN),
        (None, HIDDEN),
    ],
    ids=["variable", "template that fails with dots", "confidential"],
)
async def test_only_the_recipient_reads_secrets(installation, inbox, for_others):
    """The recipient reads the secret. The back end and the export get dots, even with the scope `*`."""
    recipient, sent = await send(installation, inbox)
    async with installation.browser(await installation.token_for(recipient)) as browser:
        assert SECRET in (await browser.get("/v1/inbox")).json()["items"][0]["title"]
        marked = await browser.patch(f"/v1/inbox/{sent['id']}", json={"read": True})
        assert SECRET in marked.json()["item"]["title"]
    for path, field in (("inbox", "items"), ("export", "inbox_messages")):
        shown = await installation.api.get(f"/v1/users/{sent['user_id']}/{path}")
        assert [one["title"] for one in shown.json()[field]] == [for_others]
        assert SECRET not in shown.text


async def test_export_contains_variables_and_content(installation):
    """The export contains what a notification came with, even before it is sent, but no secrets."""
    name, later = uuid4().hex, (now() + timedelta(days=1)).isoformat()
    plain = await installation.notify(name, "Order 17", send_at=later)
    secret = await installation.notify(name, SECRET, send_at=later, confidential=True)
    user_id = (await installation.api.get(f"/v1/notifications/{plain}")).json()["user_id"]
    contents = (await installation.api.get(f"/v1/users/{user_id}/export")).json()["contents"]
    titles = {one["notification_id"]: one["content"]["inbox"]["title"] for one in contents}
    assert titles == {plain: "Order 17", secret: HIDDEN}


async def test_error_quotes_no_part_of_a_secret(installation):
    """An invalid link is quoted in the error, except if it may contain a secret that was cut or changed."""
    link = "{{ 'shop://open/account/reset?token=' if code | length > 15 }}{{ code | upper }}/and/more"
    # The attribute leaves the rendering to the worker.
    _, failed = await send(installation, {"title": "Reset {{ person.plan | text }}", "link": link})
    assert failed["reason"] == "render_failed"
    assert SECRET[:4] not in str(failed).lower()

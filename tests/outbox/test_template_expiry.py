"""Rows whose template has `expires_after`."""

from datetime import timedelta
from uuid import uuid4

from outbox.conftest import welcome
from support.world import fresh_address


async def test_expiry_counts_from_the_row(outbox, installation):
    """A row's wait counts, however it names its user. A row for a later time keeps the whole time."""
    name, api = f"code-{uuid4().hex}", installation.api
    content = {"en": {"email": {"subject": "Hi", "text": "Hi"}}}
    template = {"id": name, "category": "general", "content": content, "expires_after": {"hours": 2}}
    (await api.post("/v1/templates", json=template, headers={"Idempotency-Key": name})).raise_for_status()
    user = (await api.put(f"/v1/users/external/{name}", json={"email": fresh_address()})).json()
    by_id = {"channel": "email", "user_id": user["id"], "template_id": name}
    waited = [await outbox.add(request, due_in="-3 h") for request in (welcome(template_id=name), by_id)]
    await outbox.value("update {} set created_at = send_at")
    planned = await outbox.add(by_id, due_in="-2 s")
    await outbox.value("update {} set created_at = send_at - interval '1 day' where id = $1", planned)
    await outbox.run("send")
    query = """
        select (message ->> 'expires_at')::timestamptz - accepted_at from notifications where request_id = $1
    """
    left = [await installation.admin.fetchval(query, f"outbox-{row}") for row in (*waited, planned)]
    assert [round(one / timedelta(hours=1)) for one in left] == [-1, -1, 2]

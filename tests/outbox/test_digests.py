"""Rows in a category with a digest."""

from uuid import uuid4

from outbox.conftest import welcome


async def test_row_with_its_own_time_is_not_held(outbox, installation):
    """A row whose `send_at` is before or after its creation is sent now. Others wait for the digest."""
    name, api = f"news-{uuid4().hex}", installation.api
    content = {"en": {"email": {"subject": "Hi", "text": "Hi"}}}
    category = {"name": "News", "digest": {"template_id": name, "every": "7d"}}
    template = {"id": name, "category": name, "content": content}
    (await api.put(f"/v1/categories/{name}", json=category)).raise_for_status()
    (await api.post("/v1/templates", json=template, headers={"Idempotency-Key": name})).raise_for_status()
    plain, ordered, slow, later = [await outbox.add(welcome(template_id=name)) for _ in range(4)]
    past = await outbox.add(welcome(template_id=name), due_in="-2 min")
    local = await outbox.add(welcome(template_id=name, send_at_local="2020-01-01T08:00:00"), due_in="-2 min")
    await outbox.value("update {} set created_at = send_at - interval '5 ms' where id = $1", ordered)
    await outbox.value("update {} set created_at = send_at + interval '50 s' where id = $1", slow)
    await outbox.value("update {} set created_at = send_at - interval '1 day' where id = $1", later)
    await outbox.run("send")
    query = "select digest_key is not null from notifications where request_id = $1"
    held = [
        await installation.admin.fetchval(query, f"outbox-{row}")
        for row in (plain, ordered, slow, later, past, local)
    ]
    assert held == [True, True, True, False, False, False]

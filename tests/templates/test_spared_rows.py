"""A change of one template or partial leaves all others alone."""

from uuid import uuid4

from tidings.contracts.scopes import HIDDEN_TEMPLATES_SCOPE
from tidings.kit.postgres.urls import connected

ROWS = """
    select row from (
        select templates::text from templates.templates
        union all select versions::text from templates.versions
        union all select drafts::text from templates.drafts
        union all select newest_leases::text from templates.newest_leases
        union all select partials::text from templates.partials
    ) as stored (row) where strpos(row, $1) > 0 order by row
"""


async def test_changes_spare_other_templates(
    *, templates, templates_database, service_token, fresh_id, email
):
    """Another template keeps its state, version, draft, lease and hash, and another partial its source."""
    spared, own, drafted = [fresh_id() for _ in range(3)]
    hidden = f"tidings-broadcast.{uuid4()}"
    for name in (spared, own):
        (await templates.post("/templates", json={"id": name, **email("v1")})).raise_for_status()
        (await templates.put(f"/templates/{name}/draft", json=email("d1"))).raise_for_status()
        (await templates.put(f"/partials/{name}", json={"source": "Footer"})).raise_for_status()
    headers = {"Authorization": f"Bearer {service_token('templates', '*', HIDDEN_TEMPLATES_SCOPE)}"}

    async with connected(templates_database) as connection:
        await connection.execute("insert into templates.newest_leases values ($1, now())", spared)
        await connection.execute("insert into templates.templates (id, newest) values ($1, 0)", hidden)
        before = await connection.fetch(ROWS, spared)
        for method, path, body in [
            ("POST", f"/templates/{own}/publish", None),
            ("POST", "/template-hashes", {"templates": {own: "hash"}, "partials": {own: "hash"}}),
            ("POST", "/templates?draft=true", {"id": drafted, **email()}),
            ("DELETE", f"/templates/{drafted}/draft", None),
            ("DELETE", f"/templates/{own}", None),
            ("DELETE", f"/templates/{hidden}", None),
            ("DELETE", f"/partials/{own}", None),
            ("GET", f"/templates/{own}/compiled", None),
        ]:
            (await templates.request(method, path, json=body, headers=headers, auth=None)).raise_for_status()
            assert await connection.fetch(ROWS, spared) == before, (method, path)
        assert (len(before), await connection.fetch(ROWS, hidden)) == (5, [])


async def test_same_hashes_are_not_stored_again(templates, template_id):
    """A second push of the same files adds no entry to the audit log."""
    (await templates.put(f"/partials/{template_id}", json={"source": "Footer"})).raise_for_status()
    hashes = {"templates": {template_id: "hash"}, "partials": {template_id: "hash"}}
    logs = []
    for _ in range(2):
        (await templates.post("/template-hashes", json=hashes)).raise_for_status()
        logs.append((await templates.get("/audit-log", params={"action": "template_hashes.saved"})).json())
    assert logs[0] == logs[1]
    assert logs[0]["entries"][0]["detail"] == {"templates": 1, "partials": 1}

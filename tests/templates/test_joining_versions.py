"""The service recognises the versions from before 1.0, whose `+` joins texts."""

import json
from functools import partial
from importlib.resources import files

from msgspec.structs import replace

from support.servers import client_of
from tidings.kit.postgres.urls import connected
from tidings.templates.app import open_app

SOURCE = "{{ (year + month)|int }}"
EMAIL = {"email": {"subject": SOURCE, "text": "Text"}}
EMAIL_OF_1_0 = {"email": {**EMAIL["email"], "text_late": False}}
PUSH = {"email": None, "push": {"title": SOURCE}}
HISTORY = [
    (PUSH, "202611"),
    (EMAIL, "202611"),
    (PUSH, "2037"),  # 1.0 may have stored it
    (EMAIL_OF_1_0, "2037"),
    (PUSH, "2037"),
    (EMAIL, "202611"),  # after going back to the previous release
]
ADD = """
insert into versions (template_id, version, default_locale, content, forms, variables, created_at)
values ('period', $1, 'en', $2, $3, '{}', now() - make_interval(days => 10 - $1))
"""


async def store_history(url):
    """Create the tables of 1.0, with one version a day."""
    async with connected(url) as connection:
        await connection.execute("set search_path to templates")
        await connection.execute(
            "create table migrations (number text primary key, run_at timestamptz default now())"
        )
        for script in sorted((files("tidings.templates") / "migrations").glob("000*.sql")):
            await connection.execute(script.read_text())
            await connection.execute("insert into migrations values ($1)", script.name[:4])
        await connection.execute("insert into templates values ('period', $1)", len(HISTORY))
        for version, (form, _) in enumerate(HISTORY, 1):
            content = PUSH if form is PUSH else EMAIL
            await connection.execute(ADD, version, json.dumps({"en": content}), json.dumps({"en": form}))


async def render(client, version):
    request = {"version": version, "variables": {"year": "2026", "month": "11"}}
    rendered = (await client.post("/templates/period/render", json=request)).raise_for_status().json()
    return rendered["email"]["subject"] if rendered["email"] else rendered["push"]["title"]


async def test_stored_versions_keep_their_rules(service_database, templates_settings, service_token, email):
    """Versions of 1.0 and new ones add, and their compiled form has no new field."""
    url = await service_database("templates")
    await store_history(url)
    async with (
        open_app(replace(templates_settings, database_url=url)) as app,
        client_of(app, partial(service_token, "templates")) as client,
    ):
        for version, (_, text) in enumerate(HISTORY, 1):
            assert await render(client, version) == text, version
        assert (await client.get("/templates/period/compiled")).json()["joins_texts"] is True

        published = await client.put("/templates/period", json=email(SOURCE, text="Changed"))
        assert await render(client, published.json()["version"]) == "2037"
        assert "joins_texts" not in (await client.get("/templates/period/compiled")).json()

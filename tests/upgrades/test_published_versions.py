"""Template versions that earlier releases have published."""

import shutil
from functools import partial

import pytest

from cli.test_templates_sync import _push
from support.connections import http_client
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, client_of, create_database, provision
from support.serving import service_process
from tidings.client.api.authoring import AuthoringClient
from tidings.client.http import ServiceHttp, open_session
from tidings.templates.app import open_app
from tidings.templates.settings import TemplatesSettings
from upgrades.conftest import (
    PREVIOUS,
    RELEASE_1_3,
    SEVENTH_FORMAT,
    SIXTH_FORMAT,
    as_parameters,
    extract_release,
)

OLDER = (SIXTH_FORMAT, SEVENTH_FORMAT, RELEASE_1_3)
MARKDOWN = """\
# Hello {{ person.name }}

<!-- a note -->

| Tea | Price |
|---|---|
| **Assam** | 4.50 |

![Tea](https://example.com/tea.png) [Order now](https://example.com/shop)
"""
NEWSLETTER = {
    "category": "marketing",
    "content": {"en": {"email": {"subject": "News", "preheader": "New teas", "markdown": MARKDOWN}}},
}


@pytest.fixture
async def settings(postgres_admin_url, valkey_url):
    """The settings of a template service on an empty database."""
    return TemplatesSettings(
        port=free_port(),
        environment="development",
        service_secret=SERVICE_SECRET,
        database_url=await provision(await create_database(postgres_admin_url), "templates"),
        cache_url=valkey_url,
        database_seconds=PATIENCE,
    )


@pytest.fixture
def ready_made(tmp_path_factory, tmp_path, release):
    """A copy of the ready-made templates of the release, because pushing writes there."""
    source = extract_release(tmp_path_factory, release) / "src" / "tidings" / "templates" / "ready_made"
    return shutil.copytree(source, tmp_path / "templates")


async def render(templates, template_ids):
    """Each template with its sample, without the warnings, which are not sent."""
    rendered = {}
    for template_id in template_ids:
        response = await templates.post(f"/templates/{template_id}/render", json={})
        assert response.is_success, response.text
        rendered[template_id] = response.json() | {"warnings": None}
    return rendered


@pytest.mark.parametrize("release", as_parameters(*OLDER, PREVIOUS, long=OLDER))
async def test_versions_render_as_before(settings, ready_made, process_of_then, service_token):
    """Ready-made templates and a newsletter in Markdown have the same content after the upgrade."""
    url, token = f"http://127.0.0.1:{settings.port}", partial(service_token, "templates")
    template_ids = ["newsletter", *(about.parent.name for about in ready_made.glob("*/template.yaml"))]
    assert "welcome" in template_ids

    async with (
        service_process("templates", settings, process_of_then),
        open_session() as session,
        http_client(url) as earlier,
    ):
        authoring = AuthoringClient(ServiceHttp(session, url, token, seconds=PATIENCE), prefix="")
        assert (await _push(authoring, ready_made)).faults == []
        earlier.headers["Authorization"] = f"Bearer {token()}"
        (await earlier.put("/templates/newsletter", json=NEWSLETTER)).raise_for_status()
        before = await render(earlier, template_ids)

    async with open_app(settings, background=False) as app, client_of(app, token) as current:
        assert await render(current, template_ids) == before

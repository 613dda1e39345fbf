"""Templates beside the template service of the previous release, and after a rollback."""

from functools import partial

import msgspec
import pytest

from support.commands import run_command
from support.connections import http_client
from support.migrated import create_migrated_database
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, client_of, provision
from support.serving import service_process
from tidings.console.templates.fields import content_of, fields_of
from tidings.console.templates.previews import as_typed
from tidings.contracts.templates import Template
from tidings.templates.app import open_app
from tidings.templates.settings import TemplatesSettings
from upgrades.third_format import within

EMAIL = {"subject": "Hi", "text": "Hi"}
PLAIN = {"content": {"en": {"email": EMAIL, "push": {"title": "Hi"}}}}
ANDROID = {"title": "Hi", "manner": {"android_channel": "news"}}
OPTIONAL_FIELDS = {
    "expires_after": PLAIN | {"expires_after": {"hours": 1}},
    "unless: reached": PLAIN | {"channels": ["push"], "fallback": {"channel": "email", "unless": "reached"}},
    "android_channel": {"content": PLAIN["content"] | {"de": {"push": ANDROID}}},
    "markdown": {"content": PLAIN["content"] | {"de": {"email": {"subject": "Hi", "markdown": "Hi"}}}},
}


@pytest.fixture
async def settings(postgres_admin_url, valkey_url):
    """The settings of a template service on a database with the current schemas."""
    return TemplatesSettings(
        port=free_port(),
        environment="development",
        service_secret=SERVICE_SECRET,
        database_url=await provision(await create_migrated_database(postgres_admin_url), "templates"),
        cache_url=valkey_url,
        database_seconds=PATIENCE,
    )


@pytest.fixture
async def current(settings, service_token):
    """A client of the current template service, which has the template `plain`."""
    async with (
        open_app(settings, background=False) as app,
        client_of(app, partial(service_token, "templates")) as client,
    ):
        (await client.put("/templates/plain", json=PLAIN)).raise_for_status()
        yield client


@pytest.fixture
def call_earlier(settings, service_token):
    """Calls the template service that runs as a process."""

    async def call(method, path, body=None):
        headers = {"Authorization": f"Bearer {service_token('templates')}"}
        async with http_client(f"http://127.0.0.1:{settings.port}") as http:
            return await http.request(method, path, json=msgspec.to_builtins(body), headers=headers)

    return call


async def test_editor_works_with_the_previous_release(settings, current, call_earlier, process_of_then):
    """That template service accepts the previews and drafts of the current console."""
    fields = fields_of(msgspec.json.decode((await current.get("/templates/plain")).content, type=Template))
    async with service_process("templates", settings, process_of_then):
        preview = await call_earlier("POST", "/templates/plain/render", as_typed(content_of(fields), "en"))
        draft = await call_earlier("PUT", "/templates/plain/draft", content_of(fields))
    assert preview.is_success, preview.text
    assert draft.is_success, draft.text


async def test_rollback(settings, current, call_earlier, process_of_then):
    """`--prepare-rollback` finds nothing, and the previous release reads our versions and drafts."""
    paths = []
    for at, body in enumerate(OPTIONAL_FIELDS.values()):
        for path in (f"/templates/with-{at}", f"/templates/with-{at}/draft"):
            (await current.put(path, json=body)).raise_for_status()
            paths.append(path)
        paths.append(f"/templates/with-{at}/compiled")
    environment = {"TIDINGS_TEMPLATES_DATABASE_URL": settings.database_url}
    _, shown = await run_command("migrate", "templates", "--prepare-rollback", env=environment)
    assert "Nothing was found" in shown
    async with service_process("templates", settings, process_of_then):
        for path in paths:
            ours = (await current.get(path)).raise_for_status().json()
            theirs = (await call_earlier("GET", path)).json()
            assert theirs == within(ours, theirs), path

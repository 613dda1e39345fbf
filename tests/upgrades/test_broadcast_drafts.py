"""Drafts of broadcasts beside the template service of the previous release."""

import pytest

from gateway.conftest import API_KEY, Gateway
from support.migrated import create_migrated_database
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, provision
from support.serving import service_process
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from tidings.templates.settings import TemplatesSettings
from tidings.users.settings import UsersSettings
from upgrades.third_format import call

DRAFT = {"values": {"text": "Hi"}}
TEXT = {
    "source": {"content": {"en": {"email": {"subject": "Hi", "text": "Hi"}}}, "expires_after": {"hours": 1}}
}


@pytest.fixture
async def settings(postgres_admin_url, valkey_url):
    """The settings of a gateway and its two services, by name."""
    database = await create_migrated_database(postgres_admin_url)

    async def of(kind, name, **own):
        return kind(
            port=free_port(),
            environment="development",
            service_secret=SERVICE_SECRET,
            database_url=await provision(database, name),
            cache_url=valkey_url,
            database_seconds=PATIENCE,
            **own,
        )

    users = await of(UsersSettings, "users")
    templates = await of(TemplatesSettings, "templates")
    gateway = await of(
        GatewaySettings,
        "gateway",
        broker_url=await provision(database, "broker"),
        users_url=f"http://127.0.0.1:{users.port}",
        templates_url=f"http://127.0.0.1:{templates.port}",
        bootstrap_api_key=API_KEY,
        look_up_seconds=PATIENCE,
    )
    return {"users": users, "templates": templates, "gateway": gateway}


async def test_draft_is_published_and_sent(settings, process_of_then):
    """That service stores the hidden template, and the broadcast can use it."""
    async with (
        service_process("templates", settings["templates"], process_of_then),
        service_process("users", settings["users"]),
        open_app(settings["gateway"], background=False) as app,
        Gateway(app) as gateway,
    ):
        draft = await call(gateway, "POST", "broadcasts/drafts", DRAFT)
        await call(gateway, "POST", f"broadcasts/drafts/{draft['id']}/publish", TEXT)
        notification = {"channel": "email", "template_id": draft["template_id"]}
        request = {"request_id": "news", "audience": "everyone", "notification": notification}
        broadcast = await call(gateway, "POST", "broadcasts", request)
        sent_draft = await call(gateway, "GET", f"broadcasts/drafts/{draft['id']}")
        assert sent_draft["broadcast_id"] == broadcast["id"]

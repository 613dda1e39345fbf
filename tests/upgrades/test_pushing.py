"""Today's `tidings templates push` with the template service of release 1.0."""

import pytest

from cli.test_templates_sync import _email, _push, _write
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, create_database, provision
from support.serving import service_process
from tidings.client.api.authoring import AuthoringClient
from tidings.client.http import ServiceHttp, open_session
from tidings.templates.settings import TemplatesSettings
from upgrades.conftest import FIFTH_FORMAT


@pytest.fixture
def release():
    return FIFTH_FORMAT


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


async def test_push_to_a_server_without_hashes(settings, process_of_then, service_token, tmp_path, capsys):
    """That release keeps no hashes, so a fresh checkout publishes its files without a complaint."""
    async with service_process("templates", settings, process_of_then), open_session() as session:
        url = f"http://127.0.0.1:{settings.port}"
        http = ServiceHttp(session, url, lambda: service_token("templates"), seconds=PATIENCE)
        for subject in ("First", "Second"):
            _write(tmp_path / subject, "hello", _email(subject))
            pushed = await _push(AuthoringClient(http, prefix=""), tmp_path / subject)
            assert (pushed.done, pushed.faults) == (1, [])
    assert "cannot remember" not in capsys.readouterr().err

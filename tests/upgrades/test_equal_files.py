"""Release 2.0 sends and deletes the files that requests to the current release share."""

from base64 import b64encode
from datetime import timedelta
from functools import partial

import asyncpg
import httpx
import pytest

from support.locks import until_waiting
from support.polling import eventually
from support.servers import create_database, provision
from support.serving import SERVICE_PROCESSES
from support.timeouts import TIMEOUT
from tidings.gateway.notifications.storage.attachments import UNUSED, AttachmentFile
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.migrations import migrate
from upgrades.conftest import EIGHTH_FORMAT
from upgrades.installation import API_KEY, open_installation
from upgrades.third_format import NEWS, call, has

pytestmark = pytest.mark.expensive

TERMS = {"attachments": [{"filename": "terms.txt", "content": b64encode(b"Our terms").decode()}]}


@pytest.fixture
async def database(postgres_admin_url):
    return await create_database(postgres_admin_url)


@pytest.fixture
async def installation(database, valkey, simulator):
    broker_url = await provision(database, "broker")
    async with open_installation(database, broker_url, valkey, simulator, is_new=True) as installation:
        yield installation


@pytest.fixture
async def admin(database):
    connection = await asyncpg.connect(database, server_settings={"search_path": "gateway"})
    yield connection
    await connection.close()


@pytest.mark.parametrize("release", [EIGHTH_FORMAT])
async def test_earlier_gateway_deletes_a_file_with_its_last_use(installation, process_of_then, admin):
    """The file stays if it gains a use during an erasure, and goes if its last two uses end together."""
    await installation.start(SERVICE_PROCESSES.start, "users", "templates", "gateway")
    headers = {"Authorization": f"Bearer {API_KEY}"}
    async with httpx.AsyncClient(base_url=installation.gateway, headers=headers, timeout=TIMEOUT) as http:

        async def schedule(name, **fields):
            later = (now() + timedelta(days=1)).isoformat()
            body = NEWS | {"request_id": str(new_id()), "to": f"{name}@example.com", "send_at": later}
            accepted = await call(http, "POST", "notifications", body | fields)
            return await call(http, "GET", f"notifications/{accepted['id']}")

        async def erase_during(notification, statement, other):
            async with admin.transaction():
                await admin.execute(statement, other["id"])
                assert (await http.delete(f"/v1/users/{notification['user_id']}")).is_success
                await until_waiting(admin, "attachment_uses")
            await eventually(partial(has, http, f"notifications/{notification['id']}", "user_id", "erased"))

        ada, bob = await schedule("ada", email=TERMS), await schedule("bob")
        await installation.stop("gateway")
        await installation.start(process_of_then, "gateway")
        use = "insert into attachment_uses select $1, id from attachments"
        await erase_during(ada, use, bob)
        assert await admin.fetchval("select count(*) from attachments") == 1

        eve = await schedule("eve")
        await admin.execute(use, eve["id"])
        await erase_during(bob, "delete from attachment_uses where notification_id = $1", eve)
        assert await admin.fetchval("select count(*) from attachments") == 0


@pytest.mark.parametrize("release", [EIGHTH_FORMAT])
async def test_earlier_gateway_sends_a_shared_file(installation, process_of_then, admin):
    """It serves the file to its email service, also for a repeat, and stores new files as before."""
    await installation.start(SERVICE_PROCESSES.start, "users", "templates", "gateway")
    headers = {"Authorization": f"Bearer {API_KEY}"}
    async with httpx.AsyncClient(base_url=installation.gateway, headers=headers, timeout=TIMEOUT) as http:

        async def send():
            body = NEWS | {"request_id": str(new_id()), "to": "ada@example.com", "email": TERMS}
            return (await call(http, "POST", "notifications", body))["id"]

        ids = [await send(), await send()]
        await installation.stop("gateway")
        await installation.start(process_of_then, "gateway", "email")
        ids += [await send(), (await call(http, "POST", f"notifications/{ids[0]}/repeat", {}))["id"]]
        for one in ids:
            await eventually(partial(has, http, f"notifications/{one}", "status", "sent"))
    assert await admin.fetchval("select count(*) from attachments") == 2


@pytest.mark.parametrize("release", [EIGHTH_FORMAT])
async def test_earlier_gateway_deletes_unused_files(installation, process_of_then, admin):
    """It deletes the download of a rejected request, and keeps one whose request may still commit."""
    await migrate(installation.settings["gateway"].database_url, "gateway", "tidings.gateway")
    for content, age in ((b"rejected", timedelta(hours=1)), (b"waiting", timedelta())):
        await admin.execute(
            "insert into attachments (id, notification_id, filename, content_type, content, stored_at)"
            " values ($1, $2, '', '', $3, now() - $4::interval)",
            AttachmentFile.of_owner("shop", content).id,
            UNUSED,
            content,
            age,
        )
    await installation.start(process_of_then, "gateway")

    async def has_only_the_waiting_file():
        return await admin.fetchval("select array_agg(content) from attachments") == [b"waiting"]

    await eventually(has_only_the_waiting_file)

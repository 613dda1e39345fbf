"""Before and after the upgrade, the same people get the same mail, and see the same history and inbox."""

from functools import partial

import httpx
import pytest

from support.polling import eventually
from support.servers import create_database, provision
from support.serving import SERVICE_PROCESSES
from support.timeouts import TIMEOUT
from tidings.kit.postgres.urls import connected
from upgrades.conftest import FORMATS, as_parameters, create_first_schemas, process_of_release
from upgrades.customers import Customers, store_templates
from upgrades.installation import API_KEY, open_installation
from upgrades.third_format import call, has

pytestmark = pytest.mark.expensive

SMS_PROVIDERS = """
[providers.simulator]
kind = "http"
url = "URL/sms/gateway"
from = "+15005550006"
json = { to = "{{to}}", from = "{{from}}", text = "{{text}}" }
accepted = { field = "status", is = "accepted" }
"""
WITHOUT_TAKEOVER = {3, 4}
"""The formats with an inbox in which Tom's account leaves his guest a separate user."""
MAKE_NOTIFICATIONS_DUE = """
update gateway.notifications set dispatch_at = now(), send_at = case when send_at is not null then now() end
where dispatch_at > now() + interval '10 minutes'
"""
END_HOLDS = "update broker.message set available_at = now() where owner is null"
MAKE_BROADCASTS_DUE = """
update gateway.broadcasts set request = request - 'warm_up', due_at = now() where status = 'running';
update gateway.broadcasts set starts_at = now(), listing_at = now() where status = 'scheduled'
"""


@pytest.fixture
async def installation(postgres_admin_url, valkey, simulator, tmp_path, data_format):
    """Services on an empty database, also for text messages."""
    sms_file = tmp_path / "sms-providers.toml"
    sms_file.write_text(SMS_PROVIDERS.replace("URL", str(simulator.http.base_url).rstrip("/")))
    database = await create_database(postgres_admin_url)
    if data_format == 1:
        await create_first_schemas(database)
    engines = (database, await provision(database, "broker"), valkey, simulator)
    async with open_installation(*engines, is_new=True, sms_file=sms_file) as installation:
        yield installation


@pytest.fixture
async def http(installation):
    """A client of the gateway."""
    headers = {"Authorization": f"Bearer {API_KEY}"}
    async with httpx.AsyncClient(base_url=installation.gateway, headers=headers, timeout=TIMEOUT) as client:
        yield client


async def is_finished(http):
    """Whether all notifications are finished, of which there are several pages."""
    path = "notifications?limit=200"
    page = await call(http, "GET", path)
    while all(one["settled"] for one in page["notifications"]):
        if page["next_cursor"] is None:
            return True
        page = await call(http, "GET", f"{path}&cursor={page['next_cursor']}")
    return False


async def finish(customers, installation, http, simulator):
    """Let the time pass for all that waits, and send more. Returns what the customers have then."""
    await customers.end_quiet_hours()
    async with connected(installation.settings["gateway"].broker_url) as connection:
        await connection.execute(END_HOLDS)
    async with connected(installation.settings["gateway"].database_url) as connection:
        await connection.execute(MAKE_NOTIFICATIONS_DUE)
        if customers.broadcast_id:
            await connection.execute(MAKE_BROADCASTS_DUE)
            await eventually(partial(has, http, f"broadcasts/{customers.broadcast_id}", "status", "finished"))
    await eventually(customers.are_erased)
    await customers.send_offers("new")
    await customers.send_news()
    await eventually(partial(is_finished, http))
    return await customers.describe(simulator)


def end_inbox_reminder(guest):
    """The one intended change: a guest beside an account that has not confirmed gets no inbox message."""
    guest["inbox"].remove("reminder")
    guest["history"]["inbox", "general", "sent"] -= 1
    guest["history"]["inbox", "general", "suppressed"] += 1


@pytest.mark.parametrize("data_format", as_parameters(*FORMATS, long=range(1, 7)))
async def test_same_mail_history_and_inbox(installation, simulator, http, tmp_path_factory, data_format):
    """A release stores two equal sets of users. It serves the first, and the current release the second."""
    services = ["users", "templates", "gateway", "email", *(("inbox", "sms") if data_format >= 3 else ())]
    await installation.start(process_of_release(tmp_path_factory, FORMATS[data_format]), *services)
    await store_templates(http, data_format)
    first = Customers(http, data_format, 1)
    await first.store()
    await first.send_offers("queued")
    before = await finish(first, installation, http, simulator)

    second = Customers(http, data_format, 2)
    await second.store()
    await installation.stop("email")
    await second.send_offers("queued")
    await installation.stop()
    await installation.start(SERVICE_PROCESSES.start, *services)
    if data_format in WITHOUT_TAKEOVER:
        end_inbox_reminder(before["guest tom"])
    assert await finish(second, installation, http, simulator) == before

    assert before["mailbox gil"].keys() >= {f"{one} for guest gil" for one in ("scheduled", "queued", "new")}
    assert before["mailbox quinn"] == {"held": 1}
    assert ("new for guest pat" in before["mailbox pat"]) == (data_format < 5), "pairs came with 1.0"
    assert ("digest of review for guest gil" in before["mailbox gil"]) == (data_format >= 4)
    assert ("broadcast" in before["mailbox gil"]) == (data_format >= 3)
    if data_format >= 5:
        assert before["guest tom"]["inbox"] == [], "a takeover has closed it, also for what was waiting"

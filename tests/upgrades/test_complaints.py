"""The complaints that release 2.0 stores stop only optional emails, unless an operator has added them."""

from functools import partial
from uuid import UUID

import pytest

from support.connections import http_client
from support.migrated import create_migrated_database
from support.polling import eventually
from support.servers import SERVICE_SECRET, open_schema, provision
from support.serving import SERVICE_PROCESSES
from tidings.contracts.codes import Channel
from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.contracts.queues import topology
from tidings.delivery.receipts.publisher import receipts_publisher
from tidings.kit.broker import open_broker
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.reader import open_reader
from tidings.kit.postgres.urls import connected
from tidings.kit.security.auth import ServiceTokens
from tidings.users.restore.store import copy_suppressed_emails
from upgrades.conftest import EIGHTH_FORMAT
from upgrades.installation import API_KEY
from upgrades.third_format import NEWS, call, has

pytestmark = pytest.mark.expensive

CAUSES = {
    "newsletter": {"category": "marketing"},
    "receipt": {"category": "transactional"},
    "code": {"category": "security"},
    "unidentified": {},
    "pending": {"is_category_pending": True},
    "drop": {"is_drop": True},
}
"""The reports of a worker of release 2.0."""
REPORTED = [
    *([one] for one in CAUSES),
    ["pending", "code"],
    ["newsletter", "unidentified"],
    ["receipt", "code"],
    ["import_users", "wait", "unidentified"],
]
ADDED = [
    ["add"],
    ["import_list"],
    *(["unidentified", one] for one in ("add", "import_list")),
    *(["code", one] for one in ("add", "import_list")),
    *([one, "code"] for one in ("add", "import_list")),
    ["newsletter", "add", "unidentified"],
]
"""The steps that lead to an entry, with those of an operator."""
BACKDATE = "update users.suppressions set created_at = now() - interval '1 day' where email = $1"


def address_of(steps):
    return f"{'.'.join(steps)}@example.com"


ALLOWS = {address_of(one): "required" for one in REPORTED} | {address_of(one): None for one in ADDED}


async def take_step(users, step, address):
    entry = {"email": address, "reason": "complaint"}
    if step == "add":
        response = await users.post("/suppressions", json=entry)
    elif step == "import_list":
        lines = {"Content-Type": "application/x-ndjson"}
        response = await users.post("/suppressions/import", json=entry, headers=lines)
    elif step == "import_users":
        path = "/users/import?means=complaints"
        response = await users.post(path, content=f"email\n{address}\n", headers={"Content-Type": "text/csv"})
    else:
        worker = {"Authorization": f"Bearer {ServiceTokens('email', SERVICE_SECRET).sign('users')}"}
        report = {"entry": entry | {"source": "relay: spam"}, "cause": CAUSES[step]}
        response = await users.post("/suppression-causes/reports", json=report, headers=worker)
    response.raise_for_status()


async def store_complaints(users, users_url):
    """Take the steps of each sequence for its own address."""
    async with connected(users_url) as owner:
        for steps in (*REPORTED, *ADDED):
            for step in steps:
                if step == "wait":
                    await owner.execute(BACKDATE, address_of(steps))
                else:
                    await take_step(users, step, address_of(steps))


async def assert_reach(users):
    """Every entry stops marketing, and only those of operators stop more."""
    added = [address_of(one) for one in ADDED]
    for category, expected in (("marketing", list(ALLOWS)), ("transactional", added), ("security", added)):
        found = await users.post("/suppressions/check", json={"emails": list(ALLOWS), "category": category})
        assert found.json()["suppressed"] == expected, category


async def test_stored_complaints_are_migrated(earlier_users_service, users_service, users_url):
    """A security email that was tried no longer counts, and release 2.0 reads the result."""
    async with earlier_users_service(EIGHTH_FORMAT) as earlier:
        await store_complaints(earlier, users_url)
        tried = {"email": address_of(["receipt"]), "notification_id": str(new_id())}
        (await earlier.post("/suppression-causes/tries", json=tried)).raise_for_status()
        async with users_service() as users:
            await assert_reach(users)
            assert "next_try_at" not in (await users.get("/suppressions")).text
        await assert_reach(earlier)


@pytest.mark.parametrize("writer", ["earlier", "current"])
async def test_complaints_during_the_upgrade(earlier_users_service, users_service, users_url, writer):
    """Either user service may get the reports of an earlier worker, and both read them in the same way."""
    async with earlier_users_service(EIGHTH_FORMAT) as earlier, users_service() as current:
        await store_complaints(earlier if writer == "earlier" else current, users_url)
        await assert_reach(current)
        await assert_reach(earlier)


async def test_restore_copies_complaints_with_their_new_reach(
    earlier_users_service, users_url, postgres_admin_url
):
    """The old database was never migrated."""
    async with earlier_users_service(EIGHTH_FORMAT) as earlier:
        await store_complaints(earlier, users_url)
    restored_url = await provision(await create_migrated_database(postgres_admin_url), "users")
    async with open_reader(users_url) as old, open_schema(restored_url, "users", pool_size=1) as restored:
        assert [await copy_suppressed_emails(old, restored) for _ in range(2)] == [len(ALLOWS), 0]
        assert dict(await restored.fetch("select email, allows from suppressions")) == ALLOWS


async def test_report_whose_audit_entry_was_dropped(earlier_users_service, users_service, users_url):
    """It is recognised if its source names a notification."""
    sources = {"ada@example.com": f"relay: spam (notification {new_id()})", "bob@example.com": "api"}
    add = """
        insert into users.suppressions (id, email, reason, source, created_at)
        values (gen_random_uuid(), $1, 'complaint', $2, now())
    """
    async with earlier_users_service(EIGHTH_FORMAT), connected(users_url) as owner:
        await owner.executemany(add, sources.items())
    async with users_service() as users:
        found = await users.post("/suppressions/check", json={"emails": [*sources], "category": "security"})
    assert found.json()["suppressed"] == ["bob@example.com"]


@pytest.mark.parametrize("release", [EIGHTH_FORMAT])
@pytest.mark.parametrize("earlier", [("email",), ("email", "users"), ("gateway", "users")], ids="+".join)
async def test_complaint_between_releases(installation, process_of_then, earlier):
    """An earlier worker asks for the category, at a route that the current gateway lacks."""
    await installation.start(SERVICE_PROCESSES.start, "users", "templates")  # this migrates
    if "users" in earlier:
        await installation.stop("users")
    await installation.start(process_of_then, *earlier)
    await installation.start(SERVICE_PROCESSES.start, *({"gateway", "email"} - {*earlier}))
    address = "rex@example.com"
    settings = installation.settings["email"]
    async with (
        http_client(installation.gateway, headers={"Authorization": f"Bearer {API_KEY}"}) as http,
        open_broker(settings.broker_url, topology(settings.retry_delays)) as broker,
    ):

        async def send(category, status):
            request = NEWS | {"request_id": str(new_id()), "to": address, "category": category}
            sent = (await call(http, "POST", "notifications", request))["id"]
            await eventually(partial(has, http, f"notifications/{sent}", "status", status))
            return sent

        reported = await send("security", "sent")
        complaint = Receipt(
            event_id="1",
            kind=ReceiptKind.COMPLAINT,
            notification_id=UUID(reported),
            at=now(),
            provider="relay",
            address=address,
        )
        await receipts_publisher(broker, Channel.EMAIL)([complaint])
        await eventually(partial(has, http, f"notifications/{reported}", "status", "delivered"))
        await send("marketing", "suppressed")
        for category in ("security", "transactional"):
            await send(category, "sent")

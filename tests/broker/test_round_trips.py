"""The round trips of one lone email, from the request until `sent` is recorded, on each broker.

At ordinary rates, no other notification shares them, so they decide what an email costs. The services reach
their servers and each other through proxies, which list the calls. Two rules keep the speed of the machine
out of the result:

- The calls in `TIMED` do not count. So the test does not notice if one of them becomes more frequent.
- Other calls only count if each of several emails has them. That leaves out new connections, rare jobs and
  the second attempt after a lost race, but also a new call that only some emails make.
"""

import operator
import re
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from functools import partial, reduce
from urllib.parse import urlsplit

import httpx
import pytest

from simulator.running import running, settings_in
from support.connections import http_client
from support.migrated import create_migrated_database
from support.patience import patient
from support.polling import eventually
from support.ports import free_port
from support.servers import SERVICE_SECRET, provision
from support.serving import serving
from support.taps import tap
from support.world import WELCOME
from tidings.email.app import open_app as open_email
from tidings.email.settings import EmailSettings
from tidings.gateway.app import open_app as open_gateway
from tidings.gateway.settings import GatewaySettings
from tidings.templates.app import open_app as open_templates
from tidings.templates.settings import TemplatesSettings
from tidings.users.app import open_app as open_users
from tidings.users.settings import UsersSettings

pytestmark = pytest.mark.expensive

ON_EACH_BROKER = [
    ("caller HTTP POST /v1/notifications", "the request"),
    ("gateway SQL select … from receipts_of(…", "finds a repeat, which must not store an erased user again"),
    ("gateway HTTP POST /recipients", "asks who `to` is"),
    ("users SQL select given.place, …", "finds the user, and sees that nothing changes"),
    ("users SQL select id as user_id, …", "reads the contact for the worker, after the response"),
    ("users Redis EVALSHA users:contact:*", "caches the contact"),
    ("gateway Redis EVALSHA gateway:limits:requests:…", "counts the request and the email against limits"),
    ("gateway SQL with claimed as ( insert into idempotency_keys …", "commits the notification"),
    (
        "… Redis MGET users:contacts:generation users:contact:*",
        "the worker, or users for it, gets the contact",
    ),
    ("email SMTP MAIL", "names the sender, in one round trip with the next two"),
    ("email SMTP RCPT", "names the recipient"),
    ("email SMTP DATA", "asks to send the body"),
    ("email Redis EVALSHA delivery:* delivery-owner:*", "claims the send in the ledger"),
    ("email SMTP .", "sends the body"),
    ("email Redis EVALSHA delivery:* delivery-owner:*", "records the response in the ledger"),
    ("gateway SQL begin;", "begins to store the report"),
    ("gateway SQL select id, status, reason, …", "locks the notification"),
    ("gateway SQL insert into events …", "writes the timeline"),
    ("gateway SQL update notifications n set status = moved.status, …", "sets the state to `sent`"),
    ("gateway SQL commit;", "commits the report"),
    ("gateway SQL select (select extract(epoch from pg_postmaster_start_time())…", "the commit barrier"),
]
"""Each call with its purpose. A call begins with its client, and `…` stands for any text."""
BY_BROKER = {
    "amqp": [
        ("gateway AMQP Basic.Publish email", "queues the email"),
        ("email AMQP Basic.Publish status", "queues the report"),
        ("email AMQP Basic.Ack", "acknowledges the email"),
        ("gateway AMQP Basic.Ack", "acknowledges the report"),
    ],
    "postgresql": [
        ("gateway SQL with stored as ( insert into broker.message …", "commits the email, wakes the worker"),
        ("email SQL update broker.message set owner = $2, …", "commits the lease of the email"),
        ("email SQL with stored as ( insert into broker.message …", "commits the report, wakes the gateway"),
        ("email SQL delete from broker.message where seq …", "commits the acknowledgement of the email"),
        ("gateway SQL update broker.message set owner = $2, …", "commits the lease of the report"),
        ("gateway SQL delete from broker.message where seq …", "commits the acknowledgement of the report"),
    ],
}
TIMED = [
    # These renew what a process remembers for a second or less, so all emails of that time share them.
    ("gateway HTTP GET /templates/welcome/compiled", "checks for a newer version"),
    ("templates SQL select newest, archived_at …", "finds the newest version"),
    ("… HTTP POST /contacts", "gets categories and senders, and permission to read the cache"),
    ("users SQL select pg_sequence_last_value(…", "checks that the cache is in use"),
    ("users Redis MGET users:contacts:generation", "reads the generation of the cache"),
    ("users SQL select … from categories order by id", "reads the categories"),
    ("users SQL select * from senders", "reads the senders"),
    ("users SQL select … from default_brand", "reads the default brand"),
    ("… SQL update broker.message set owner = null, …", "frees the messages of dead consumers"),
    ("… SQL select extract(epoch from available_at …", "finds the next delayed message"),
    ("email SMTP RSET", "probes a connection that was idle"),
    # These depend on how long the email or its statements take, or on the jobs in between.
    ("gateway SQL with locked as ( … then 'queued' …", "sets the state to `queued` if the report is late"),
    ("email Redis EVALSHA delivery-owner:*", "renews the worker's lease, or ends it after a send"),
    ("email Redis INCRBY delivery-owner:*", "checks that Redis has lost nothing, more often after a send"),
    ("email Redis SET delivery-ledger", "shows gateways that this Redis holds the ledger"),
    ("… SQL set session enable_seqscan = off; …", "prepares a connection for look-ups by key"),
    ("… SQL set session enable_seqscan = default; …", "prepares a connection for other statements"),
    ("… SQL discard plans", "has look-ups planned again"),
    # Polls make these, at least every two seconds while anything is written.
    ("… SQL select pg_current_snapshot()::text", "looks for writes"),
    ("… SQL select clock_timestamp(), least(…", "polls for due jobs"),
    ("… SQL select least( $2::float8, … from broker.message …", "polls for messages"),
    ("… Redis ZRANGE processes", "looks for processes of other releases"),
    ("gateway SQL select … from callback_endpoints", "reads the callback endpoints"),
    ("gateway HTTP GET /changes", "polls for changes that callbacks announce"),
    ("users SQL select exists (select from replies where pending) …", "finds these changes"),
]
"""Calls that the clock causes. On a slow machine, each email would have them."""

EMAILS = 20
API_KEY = "tdg_live_" + "k" * 32
ACKNOWLEDGEMENT = re.compile(r"AMQP Basic\.Ack|SQL delete from broker\.message where seq")


@pytest.fixture
def calls() -> list[str]:
    """The calls of all services so far."""
    return []


@pytest.fixture
async def gateway(
    engine, postgres_admin_url, own_valkey_url, tmp_path, calls
) -> AsyncIterator[httpx.AsyncClient]:
    """A client of a gateway with users, templates and an email worker, whose calls are added to `calls`."""
    database = await create_migrated_database(postgres_admin_url)
    ports = {service: free_port() for service in ("users", "templates", "gateway", "email")}
    urls = {f"{service}_url": f"http://127.0.0.1:{port}" for service, port in ports.items()}
    urls |= {"broker_url": engine.url, "cache_url": own_valkey_url}

    async with AsyncExitStack() as stack:
        enter = stack.enter_async_context

        async def start(service, open_app, settings_class, **settings) -> None:
            fields = settings_class.__struct_fields__
            servers = {**urls, "database_url": await provision(database, service)}
            for name in servers.keys() & fields:
                settings[name] = await enter(tap(servers[name], service, calls))
            app = await enter(
                open_app(
                    patient(settings_class, port=ports[service], service_secret=SERVICE_SECRET, **settings)
                )
            )
            await enter(serving(app, ports[service]))

        simulator = await enter(running(settings_in(tmp_path)))
        smtp = urlsplit(await enter(tap(f"smtp://127.0.0.1:{simulator.smtp_port}", "email", calls)))
        relay = {"smtp_host": smtp.hostname, "smtp_port": smtp.port, "smtp_tls": "none"}
        await start("users", open_users, UsersSettings)
        await start("templates", open_templates, TemplatesSettings)
        await start("gateway", open_gateway, GatewaySettings, bootstrap_api_key=API_KEY)
        await start("email", open_email, EmailSettings, sender="Tidings <hello@example.com>", **relay)
        client = await enter(http_client(await enter(tap(urls["gateway_url"], "caller", calls))))
        client.headers["Authorization"] = f"Bearer {API_KEY}"
        yield client


async def test_lone_email_causes_only_the_listed_round_trips(gateway, engine, calls):
    """An email from a template to a stored user, whose contact is not cached, causes the listed calls."""
    listed = Counter(call for call, _ in ON_EACH_BROKER + BY_BROKER[urlsplit(engine.url).scheme])
    template = {"id": "welcome", "category": "general", "content": {"en": {"email": WELCOME["email"]}}}
    (await gateway.post("/v1/templates", json=template)).raise_for_status()
    users = [
        {"external_id": f"ada-{n}", "email": f"ada{n}@example.com", "name": "Ada"} for n in range(EMAILS)
    ]
    for user in users:
        (await gateway.post("/v1/users", json=user)).raise_for_status()

    ids, counts = [], []
    for user in users:
        calls.clear()
        request = {"channel": "email", "template_id": "welcome", "to": user, "variables": {"name": "Ada"}}
        response = await gateway.post("/v1/notifications", json={"request_id": user["email"], **request})
        ids.append(response.raise_for_status().json()["id"])
        await eventually(partial(_is_finished, calls))
        counts.append(_count(calls, listed))

    for one in ids:
        assert (await gateway.get(f"/v1/notifications/{one}")).json()["status"] == "sent"
    found = reduce(operator.and_, counts)
    changes = [f"added: {call}" for call in (found - listed).elements()]
    changes += [f"gone: {call}" for call in (listed - found).elements()]
    if changes:
        pytest.fail("\n".join(["The round trips of a lone email differ from the list:", *changes]))


def _is_finished(calls: list[str]) -> bool:
    """Whether the worker has acknowledged the email, and the gateway its report."""
    return {call.split()[0] for call in calls if ACKNOWLEDGEMENT.search(call)} == {"email", "gateway"}


def _count(calls: list[str], listed: Counter[str]) -> Counter[str]:
    """The calls that are not timed. Those that match an entry of the list count under that entry."""
    untimed = [call for call in calls if not any(_matches(call, entry) for entry, _ in TIMED)]
    return Counter(next((entry for entry in listed if _matches(call, entry)), call) for call in untimed)


def _matches(call: str, entry: str) -> bool:
    return re.fullmatch(".*".join(map(re.escape, entry.split("…"))), call) is not None

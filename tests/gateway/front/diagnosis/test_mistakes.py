"""An installation on its own servers, set up as in the manual, and then with many mistakes at the same time.

One more mistake, a replaced RabbitMQ node, needs a cluster: `tests/broker/test_rabbitmq_diagnosis.py`.
"""

import json
from asyncio import to_thread
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from urllib.parse import urlsplit

import asyncpg
import httpx
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from msgspec.structs import replace
from redis.asyncio import Redis

from docs.markdown import ROOT, blocks
from gateway.conftest import API_KEY
from gateway.front.diagnosis.broken import clock_ahead, refusing_relay
from support.commands import run_command
from support.dns_server import dns_server
from support.patience import patient
from support.polling import eventually
from support.ports import free_port
from support.postgres import PostgresNode
from support.postgres_replica import PostgresReplica
from support.rabbitmq import RabbitNode
from support.servers import ValkeyNode, create_database, provision
from support.serving import service_process
from support.timeouts import TIMEOUT
from tidings.email.settings import EmailSettings
from tidings.gateway.settings import GatewaySettings
from tidings.templates.settings import TemplatesSettings

pytestmark = [pytest.mark.rabbitmq, pytest.mark.long]

SERVICE_SECRET = "4b1f0c9e7d2a8356bf90e1c2d3a4958677fedcba01234567"
DNS = {
    ("mail.acme.com", "TXT"): ['"v=spf1 include:_spf.relay.net -all"'],
    ("mail.acme.com", "MX"): ["10 mx.acme.com."],
    ("_dmarc.acme.com", "TXT"): ['"v=DMARC1; p=reject"'],
}
MISTAKES = {
    "wrong database password": (
        ("services", "templates"),
        "password authentication failed",
        "Correct this setting",
    ),
    "wrong vhost in one of two workers": (
        ("broker", "broker_url"),
        "/staging, but most",
        "TIDINGS_BROKER_URL",
    ),
    "clock off by 40 s": (("clocks", "redis"), "40 s ahead", "NTP"),
    "no public URL": (("settings", "public_url"), "their own machine", "TIDINGS_PUBLIC_URL"),
    "relay that refuses": (("providers", "smtp"), "your address is not on our list", "allow this machine"),
    "missing DKIM record": (
        ("dns", "DKIM at tidings._domainkey.mail.acme.com"),
        "no public key",
        "v=DKIM1; k=ed25519; p=",
    ),
    "queue policy with a TTL": (("broker", "policy tidy"), "message-ttl on email.", "Change its pattern"),
    "full RabbitMQ disk": (("broker", "the node"), "disk is nearly full", "Free space"),
    "Redis that evicts": (("cache", "redis memory"), "allkeys-lru", "maxmemory-policy noeviction"),
    "user service down": (("services", "users"), "not responding", "restart its process or container"),
    "asynchronous PostgreSQL replica": (
        ("database", "postgresql replicas"),
        "asynchronous",
        "synchronous_standby_names = 'ANY 1 (*)'",
    ),
}
"""The doctor's findings, each with a part of its advice."""


@pytest.fixture(scope="module")
def rabbit():
    """RabbitMQ, set up with the commands in the manual."""
    node = RabbitNode(management=True)
    try:
        node.start()
        for script in manual("rabbitmqctl add_user"):
            node.run(script)
        yield node
    finally:
        node.remove()


@pytest.fixture(scope="module")
async def redis():
    """Redis, with the user from the manual."""
    node = ValkeyNode()
    (command,) = manual("ACL SETUSER")
    async with Redis.from_url(node.hasty_url) as redis:
        await redis.config_set("appendonly", "yes")
        await redis.execute_command(*command.replace("SECRET", "secret").split())
    yield node
    node.stop()


@pytest.fixture(scope="module")
def postgres():
    """A PostgreSQL server that can have replicas."""
    node = PostgresNode(durable=True)
    node.start()
    yield node
    node.remove()


@pytest.fixture(scope="module")
async def dns():
    """The DNS of the sender's domain, with a missing record."""
    async with dns_server() as server:
        server.records = DNS
        yield server


def manual(command):
    """The shell blocks about RabbitMQ and Redis that contain this command."""
    return [block.text for block in blocks(ROOT / "docs/backing-services.md") if command in block.text]


@pytest.fixture(scope="module")
async def installation(rabbit, redis, postgres, dns, tmp_path_factory):
    """The doctor's findings at a gateway and a worker, before and after most mistakes are made."""
    key = tmp_path_factory.mktemp("dkim") / "dkim.pem"
    pem = Ed25519PrivateKey.generate().private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    key.write_bytes(pem)
    database = await create_database(postgres.admin_dsn)
    shared = {
        "service_secret": SERVICE_SECRET,
        "broker_url": rabbit.url_of("tidings", "secret", vhost="tidings"),
        "cache_url": redis.url.replace("//", "//tidings:secret@"),
        "users_url": f"http://127.0.0.1:{free_port()}",
        "templates_url": f"http://127.0.0.1:{free_port()}",
    }
    async with AsyncExitStack() as stack:
        email = patient(
            EmailSettings,
            **shared,
            port=free_port(),
            sender="Acme <hello@mail.acme.com>",
            smtp_host="127.0.0.1",
            smtp_port=await stack.enter_async_context(refusing_relay()),
            smtp_tls="none",
            dkim_key_file=str(key),
            dns_server=dns.address,
        )
        gateway = patient(
            GatewaySettings,
            **shared,
            port=free_port(),
            database_url=await provision(database, "gateway"),
            email_url=f"http://127.0.0.1:{email.port}",
            rabbitmq_api_url=rabbit.api_url.replace("guest:guest", "tidings-monitor:secret"),
            bootstrap_api_key=API_KEY,
        )
        await stack.enter_async_context(service_process("gateway", gateway))
        await stack.enter_async_context(service_process("email", email))
        before = {}

        async def answers_in_time():
            # On a busy machine, a slow server causes another finding, which is named after the program.
            before.clear()
            before.update(await diagnosis_of(gateway))
            return {("broker", "rabbitmq"), ("cache", "redis")}.isdisjoint(before)

        with suppress(AssertionError):  # the test shows the findings
            await eventually(answers_in_time)

        # In threads, because the simulated servers run in this one.
        everything = {"configure": ".*", "write": ".*", "read": ".*"}
        policy = {"pattern": r"^email\.", "definition": {"message-ttl": 60_000}}
        async with httpx.AsyncClient(base_url=f"{rabbit.api_url}/api/", timeout=TIMEOUT) as api:
            (await api.put("vhosts/staging")).raise_for_status()
            (await api.put("permissions/staging/tidings", json=everything)).raise_for_status()
            (await api.put("policies/tidings/tidy", json=policy)).raise_for_status()
        port = await stack.enter_async_context(clock_ahead(urlsplit(redis.hasty_url).port))
        second = replace(
            email,
            port=free_port(),
            broker_url=rabbit.url_of("tidings", "secret", vhost="staging"),
            cache_url=f"redis://tidings:secret@127.0.0.1:{port}",
        )
        await stack.enter_async_context(service_process("email", second))
        await start_with_wrong_password(postgres, await provision(database, "templates"), shared)
        replica = await to_thread(PostgresReplica, postgres)
        stack.callback(replica.remove)
        await to_thread(replica.start)
        async with Redis.from_url(redis.hasty_url) as admin:
            await admin.config_set("maxmemory", "1gb")
            await admin.config_set("maxmemory-policy", "allkeys-lru")
        await to_thread(rabbit.control, "set_disk_free_limit", "1000000GB")
        after = {}

        async def all_found():
            after.update(await diagnosis_of(gateway))
            after["broker", "the node"] = after.pop(("broker", rabbit.name))
            wrong = {place for place, one in after.items() if one["severity"] in {"warning", "error"}}
            return {place for place, *_ in MISTAKES.values()} <= wrong

        with suppress(AssertionError):  # the tests show what is missing
            await eventually(all_found)
        yield before, after


async def start_with_wrong_password(postgres, url, shared):
    """Start the template service with a wrong password for PostgreSQL."""
    admin = await asyncpg.connect(postgres.admin_dsn)
    add_rule(Path(await admin.fetchval("show hba_file")), "local all tidings_templates scram-sha-256")
    await admin.execute("alter role tidings_templates password 'right'")
    await admin.execute("select pg_reload_conf()")
    await admin.close()
    settings = patient(
        TemplatesSettings,
        service_secret=SERVICE_SECRET,
        port=free_port(),
        database_url=url.replace("tidings_templates@", "tidings_templates:mistyped@"),
        cache_url=shared["cache_url"],
    )
    with pytest.raises(AssertionError, match="ended with"):
        async with service_process("templates", settings):
            pass


def add_rule(file, rule):
    """Insert an access rule of PostgreSQL before all others."""
    file.write_text(f"{rule}\n{file.read_text()}")


async def diagnosis_of(gateway):
    """The findings of `tidings doctor`, the worst one for each subject."""
    url = f"http://127.0.0.1:{gateway.port}"
    code, shown = await run_command("doctor", "--json", "--url", url, "--api-key", API_KEY)
    assert code in {0, 1, 2}, shown
    assert "secret@" not in shown
    assert "mistyped" not in shown
    found = {}
    for one in json.loads(shown)["findings"]:
        found.setdefault((one["area"], one["subject"]), one)
    return found


def test_commands_of_the_manual(installation):
    """With the users and permissions of the manual, the doctor sees all of RabbitMQ and Redis."""
    before, _ = installation
    found = {place: one for place, one in before.items() if place[0] in {"broker", "cache"}}
    assert {"rabbitmq", "redis"}.isdisjoint(subject for _, subject in found)
    assert {one["severity"] for one in found.values()} == {"ok"}, found


@pytest.mark.parametrize("mistake", MISTAKES)
def test_mistakes(installation, mistake):
    """Each mistake is found, with advice that fixes it."""
    _, after = installation
    place, message, advice = MISTAKES[mistake]
    assert place in after, list(after)
    found = after[place]
    assert found["severity"] in {"warning", "error"}, found
    assert message in found["detail"], found
    assert advice in found["remedy"], found

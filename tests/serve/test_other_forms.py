"""A container with optional services and without a disk, whose settings are not the usual seven variables."""

import json
import os

import psutil
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from deploy.installation import PORTS, SMS_PROVIDERS
from serve.hosting import PUBLIC_URL, open_platform
from support.connections import http_client
from tidings.cli.installation.serve_listeners import default_listeners
from tidings.kit.security.signed_links import as_text
from tidings.lab.simulator.app import API as SIMULATOR
from tidings.outbox.app import API as OUTBOX
from tidings.push.providers.webpush.keys import public_point, read_private_key
from tidings.users.imports.lines import IN_MEMORY

pytestmark = pytest.mark.expensive

READ_ONLY_DISK = """
import errno, os, sys

def reject_writes(event, arguments):
    if event == "open" and arguments[2] & os.O_ACCMODE and isinstance(arguments[0], str):
        if not arguments[0].startswith(("/dev/", "/proc/")):
            raise OSError(errno.EROFS, "Read-only file system")

sys.addaudithook(reject_writes)
"""
"""A `sitecustomize.py`, because a real read-only mount needs root."""
PUSH_PROVIDERS = """
[providers.browsers]
kind = "webpush"
subject = "mailto:ops@shop.example"
private_key = "${TIDINGS_PUSH_VAPID_PRIVATE_KEY}"
"""


@pytest.fixture(scope="module")
async def platform(postgres_admin_url):
    async with open_platform(postgres_admin_url) as platform:
        yield platform


@pytest.fixture(scope="module")
async def container(platform):
    (platform.folder / "sitecustomize.py").write_text(READ_ONLY_DISK)
    (platform.folder / "database").write_text(platform.variables["DATABASE_URL"] + "\n")
    dkim_key = Ed25519PrivateKey.generate().private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return await platform.start(
        PYTHONPATH=os.pathsep.join(filter(None, [str(platform.folder), os.environ.get("PYTHONPATH")])),
        TMPDIR="",
        DATABASE_URL="mysql://meant-for-another-program",
        TIDINGS_DATABASE_URL_FILE=str(platform.folder / "database"),
        REDIS_URL=f'"{platform.variables["REDIS_URL"]}"\r',
        TIDINGS_PUBLIC_URL=f"'{PUBLIC_URL}/'",
        TIDINGS_LOG_LEVEL="WARNING",
        TIDINGS_LOG_FORMAT="console",
        TIDINGS_EMAIL_PROVIDERS="",
        TIDINGS_EMAIL_SMTP_HOST="127.0.0.1",
        TIDINGS_EMAIL_SMTP_PORT=str(platform.simulator.smtp_port),
        TIDINGS_EMAIL_SMTP_TLS="none",
        TIDINGS_EMAIL_DKIM_KEY=dkim_key.decode().replace("\n", "\\n"),
        TIDINGS_EMAIL_DKIM_SELECTOR="own",
        TIDINGS_PUSH_PROVIDERS=PUSH_PROVIDERS,
        TIDINGS_OPTIONAL_SERVICES="inbox,sms,chat",
        TIDINGS_SMS_PROVIDERS=f'countries = ["GB"]\n{SMS_PROVIDERS.read_text()}',
        SIMULATOR_URL=str(platform.simulator.http.base_url).rstrip("/"),
    )


async def test_email_with_its_own_key(platform, container):
    """The variable's key signs it, no other is stored, and its link has the public address."""
    email = await platform.deliver_welcome(container)
    assert "a=ed25519-sha256;" in email
    assert "s=own;" in email
    assert f"<{PUBLIC_URL}/unsubscribe/" in email
    assert [row["name"] for row in await platform.sql("table gateway.stored_keys")] == [
        "push_vapid_private_key"
    ]


async def test_stored_key_in_a_providers_file(platform, container):
    """Browsers get the public part of the key that `--print-settings` shows."""
    printed = await platform.printed_settings()
    key = read_private_key(printed["TIDINGS_PUSH_VAPID_PRIVATE_KEY"])
    assert await container.push_key() == as_text(public_point(key.public_key()))


async def test_console_on_the_public_address(container):
    """Neither quotes nor a final slash count as a path."""
    assert (await container.http.get("/sign-in")).status_code == 200


def test_all_ports_are_on_loopback(container):
    """Without TIDINGS_HOST, no other machine reaches Tidings."""
    sockets = psutil.Process(container.process.pid).net_connections()
    assert {one.laddr.ip for one in sockets if one.status == psutil.CONN_LISTEN} == {"127.0.0.1"}


def test_settings_of_the_log(container):
    """They apply from the first line."""
    assert " degraded " in container.log
    assert "key_generated" not in container.log
    assert "listening" not in container.log


async def test_large_import_without_a_disk(platform, container):
    """Its rows wait in shared memory."""
    padded = {"reason": "manual", "comment": "x" * (IN_MEMORY // 100)}
    items = [{"email": f"user{number}@example.com", **padded} for number in range(101)]
    response = await container.http.post(
        "/v1/suppressions/import", json=items, headers=platform.authorization
    )
    assert json.loads(response.text.splitlines()[-1])["summary"]["created"] == len(items), response.text


async def test_all_routes_can_be_prepared(container):
    """A service's description prepares all of its routes, so it fails if a handler has a wrong signature."""
    assert SIMULATOR.document["paths"]
    assert OUTBOX.document["paths"]
    listeners = default_listeners(container.variables)
    for service in PORTS:
        async with http_client(f"http://127.0.0.1:{listeners[f'TIDINGS_{service.upper()}_PORT']}") as http:
            response = await http.get("/schema/openapi.json")
        assert response.status_code == 200, (service, response.text)

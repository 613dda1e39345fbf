"""The pods of the manual's Helm command, started as processes."""

import asyncio
import secrets
import ssl
from dataclasses import dataclass

import pytest

from deploy.chart import manual_commands, manual_values, pods_of, render
from deploy.installation import SMS_PROVIDERS, Installation
from deploy.node import Node
from simulator.running import running, settings_in
from support.certificates import Certificates
from support.commands import folder_for_homes
from support.polling import eventually
from support.programs import require_program
from support.servers import PATIENCE
from tidings.lab.simulator.providers.smtp.login import PASSWORD, USERNAME


@dataclass
class Release:
    """The installed chart. `servers` has PostgreSQL, RabbitMQ, Redis and the simulator."""

    node: Node
    servers: Installation
    values: dict
    certificates: Certificates

    def save_secret(self, key, text):
        (self.servers.folder / "secrets" / key).write_text(text)

    def save_certificate(self, kind):
        for key in ("intake_certificate", "intake_key"):
            self.save_secret(key, self.certificates.file(kind).read_text())

    async def deliver(self, **request):
        """Send a notification, and wait until its provider has accepted it."""
        body = {"request_id": secrets.token_hex(8), "category": "transactional", **request}
        response = await self.node.http.post("/v1/notifications", json=body)
        assert response.status_code == 202, response.text

        async def is_sent():
            found = await self.node.http.get(f"/v1/notifications/{response.json()['id']}")
            return found.json().get("status") in {"sent", "delivered"}

        await eventually(is_sent)


async def write_secrets(servers):
    """Run the manual's commands that fill the folder, with the addresses and the password of the tests."""
    (servers.folder / "secrets").mkdir(mode=0o700)
    script = "\n".join(line for line in manual_commands() if line.startswith(("tidings ", "echo ")))
    examples = {
        "'postgresql://admin:secret@db/tidings'": '"$ADMIN"',
        "amqp://tidings:secret@mq:5672/tidings": servers.settings()["TIDINGS_BROKER_URL"],
        "redis://cache:6379/0": servers.settings()["TIDINGS_CACHE_URL"],
        "smtp-secret": PASSWORD,
    }
    for example, ours in examples.items():
        assert example in script
        script = script.replace(example, ours)
    await servers.run(script)


@pytest.fixture(scope="module")
async def release():
    """What the manual's commands install, with the simulator as a mail server with STARTTLS and a login."""
    require_program("sh")
    with folder_for_homes() as folder:
        async with (
            running(settings_in(folder, tls=True)) as simulator,
            Installation(folder, simulator) as servers,
        ):
            await write_secrets(servers)
            values = manual_values()
            values["settings"] |= {
                "TIDINGS_EMAIL_SMTP_HOST": "localhost",
                "TIDINGS_EMAIL_SMTP_PORT": simulator.smtp_port,
                "TIDINGS_EMAIL_SMTP_USERNAME": USERNAME,
                "TIDINGS_DATABASE_SECONDS": PATIENCE,
                "TIDINGS_LOOK_UP_SECONDS": PATIENCE,
            }
            node = Node(folder, folder / "secrets", {"SSL_CERT_FILE": simulator.ca_file})
            release = Release(node, servers, values, Certificates(folder / "certificates"))
            release.save_secret("SIMULATOR_URL", str(simulator.http.base_url).rstrip("/"))
            release.save_certificate("self_signed")
            key = (folder / "secrets" / "gateway_bootstrap_api_key").read_text().strip()
            node.http.headers["Authorization"] = f"Bearer {key}"
            try:
                await node.apply(render(values))
                yield release
            finally:
                await node.close()


async def test_manual_command_delivers_email(release):
    """All pods become ready, and an email passes a mail server with a login."""
    await release.deliver(to="ada@example.com", content={"email": {"subject": "Hello", "text": "Hello"}})


async def test_installation_stores_ready_made_templates(release):
    """The templates are there without a further command."""
    assert (await release.node.http.get("/v1/templates/welcome")).status_code == 200


async def test_pods_get_only_their_own_files(release):
    """A service sees neither another service's secrets nor, if it only uses the API, the shared ones."""
    files = release.node.files
    assert files("console") == {"metrics_token"}
    assert files("intake") == {"metrics_token", "intake_certificate", "intake_key"}
    pods = pods_of(render(release.values))
    assert [name for name in pods if "email_smtp_password" in files(name)] == ["email"]
    assert [name for name in pods if "users_database_url" in files(name)] == ["users"]


async def test_intake_follows_renewed_certificate(release):
    """A new certificate in the Secret reaches a running intake, whose pod still stops cleanly."""
    trusting = ssl.create_default_context(cafile=release.certificates.authority)

    async def is_trusted():
        port = release.node.intake_tls_port
        try:
            _, writer = await asyncio.open_connection(
                "127.0.0.1", port, ssl=trusting, server_hostname="localhost"
            )
        except ssl.SSLCertVerificationError:
            return False
        writer.transport.abort()
        return True

    assert not await is_trusted()
    release.save_certificate("good")
    release.node.update_secret("intake")
    await eventually(is_trusted)
    assert await release.node.stop("intake") == [0, 0]


async def test_two_steps_turn_on_sms(release):
    """A providers file in the Secret and an entry in the list are enough, and `${NAME}` is another key."""
    release.save_secret("sms_providers.toml", f'countries = ["GB"]\n{SMS_PROVIDERS.read_text()}')
    values = release.values | manual_values("sms") | {"readyMadeTemplates": False}
    await release.node.apply(render(values), only={"gateway", "users", "sms"})
    await release.deliver(channel="sms", to="+447400123456", content={"sms": {"text": "Hello"}})


async def test_migration_job_finds_its_database(release):
    """A Job that migrates gets the secrets of its service."""
    jobs = pods_of(render(release.values | {"migrations": {"job": True}}), "Job")
    (pod,) = (pod for name, pod in jobs.items() if name.startswith("migrate-inbox"))
    await release.node.start("migration", pod)
    assert "inbox: up to date" in release.node.log("migration")

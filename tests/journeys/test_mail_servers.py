"""Email through real Postfix and Exim servers. Their mailboxes are compared with the states in Tidings."""

import json
import secrets
from base64 import b64encode
from dataclasses import dataclass, field

import dkim
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from support.commands import folder_for_homes
from support.mail_servers import BOUNCE_DOMAIN, PASSWORD, READERS, USERNAME, MailServer, install_both
from support.polling import eventually
from support.skips import needs_root
from support.smtp_provider import config_at, email, smtp_sending
from support.stack import Stack
from support.timeouts import LONG_TIMEOUT
from tidings.contracts.codes import ErrorOwner
from tidings.contracts.stored_details import SENT_AGAIN

pytestmark = [pytest.mark.long, needs_root]

PROVIDERS = """
[providers.own]
kind = "smtp"
host = "{server.host}"
port = {server.port}
tls = "starttls"
ca_file = "{server.certificate}"
username = "{username}"
password = "{password}"
"""
TEXT = "Grüße\n.\nFrom here on, a line is long: " + "word " * 300


@dataclass
class Mailing:
    """The emails of one test, which have their own subject. Tidings sends them to `server`."""

    stack: Stack
    server: MailServer
    other: MailServer
    subject: str = field(default_factory=lambda: secrets.token_hex(8))

    async def call(self, method, path, **request):
        response = await self.stack.http.request(method, f"{self.stack.gateway}/v1{path}", **request)
        assert response.is_success, response.text
        return response

    async def list_all(self, path, key, **params):
        found, cursor = [], {}
        while True:
            page = (await self.call("GET", path, params={**params, **cursor, "limit": 200})).json()
            found += page[key]
            if page["next_cursor"] is None:
                return found
            cursor = {"cursor": page["next_cursor"]}

    def notification(self):
        content = {"subject": self.subject, "text": TEXT, "html": f"<p>{TEXT}</p>"}
        return {"channel": "email", "category": "marketing", "content": {"email": content}}

    async def send(self, to, **fields):
        request = {"request_id": secrets.token_hex(8), "to": to, **self.notification(), **fields}
        return (await self.call("POST", "/notifications", json=request)).json()["id"]

    async def broadcast(self, addresses):
        await self.call("PUT", f"/audiences/{self.subject}", json={"name": "Readers"})
        lines = "\n".join(json.dumps({"email": address}) for address in addresses)
        kind = {"Content-Type": "application/x-ndjson"}
        await self.call("POST", f"/users/import?audience={self.subject}", content=lines, headers=kind)
        request = {
            "request_id": self.subject,
            "audience": self.subject,
            "notification": self.notification(),
            "stop_if_refused_over": 1,
        }
        return (await self.call("POST", "/broadcasts", json=request)).json()["id"]

    async def recipients(self, broadcast):
        """The recipients of a broadcast, by address."""
        found = await self.list_all(f"/broadcasts/{broadcast}/recipients", "recipients", addresses=True)
        return {one["address"]: one for one in found}

    async def progress(self, broadcast):
        return (await self.call("GET", f"/broadcasts/{broadcast}")).json()["progress"]

    async def wait_for_progress(self, broadcast, condition):
        async def holds():
            return condition(await self.progress(broadcast))

        await eventually(holds, within=LONG_TIMEOUT)

    async def wait_for_mailbox(self, addresses):
        """Wait until exactly these addresses have the email. Returns how often each was sent it."""

        def has_all():
            return self.server.submissions(self.subject).keys() == set(addresses)

        await eventually(has_all, within=LONG_TIMEOUT)
        await eventually(lambda: self.server.queue() == "")  # it may still contain duplicates
        return self.server.submissions(self.subject)

    async def wait_for_bounce(self, notification_id):
        """The last event of a notification, as soon as it has bounced."""

        async def has_bounced():
            return (await self.stack.notification(notification_id))["status"] == "bounced"

        await eventually(has_bounced)
        return (await self.stack.notification(notification_id))["timeline"][-1]

    async def wait_for_suppression(self, addresses):
        async def are_suppressed():
            return {one["email"] for one in await self.list_all("/suppressions", "suppressions")} >= set(
                addresses
            )

        await eventually(are_suppressed)

    def readers(self, count):
        return [f"reader{number}@{self.server.domain}" for number in range(count)]


@pytest.fixture(scope="module")
def folder():
    with folder_for_homes() as folder:
        yield folder


@pytest.fixture(scope="module")
async def servers(folder):
    postfix, exim = await install_both(folder)
    try:
        await postfix.start()
        await exim.start()
        yield {"postfix": postfix, "exim": exim}
    finally:
        postfix.kill()
        exim.kill()


@pytest.fixture(scope="module")
def dkim_key():
    return rsa.generate_private_key(65537, 2048)


@pytest.fixture(scope="module", params=["postfix", "exim"])
async def installation(request, servers, folder, dkim_key):
    """A Tidings that sends through one of the servers, then that server and the other one."""
    server = servers[request.param]
    (other,) = (one for one in servers.values() if one is not server)
    providers, key = folder / "providers.toml", folder / "dkim.pem"
    providers.write_text(PROVIDERS.format(server=server, username=USERNAME, password=PASSWORD))
    key.write_bytes(
        dkim_key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
    )
    settings = {
        "TIDINGS_EMAIL_PROVIDERS_FILE": str(providers),
        "TIDINGS_EMAIL_SENDER": "Shop <hello@shop.example>",
        "TIDINGS_EMAIL_DKIM_KEY_FILE": str(key),
        "TIDINGS_EMAIL_BOUNCE_DOMAIN": BOUNCE_DOMAIN,
        "TIDINGS_EMAIL_BOUNCE_PORT": str(server.bounce_port),
    }
    stack = await Stack.start(folder / f"tidings-{request.param}", env=settings)
    yield stack, server, other
    await stack.stop()


@pytest.fixture
def mailing(installation):
    return Mailing(*installation)


async def test_signature_survives_relaying(mailing, dkim_key):
    """An email goes to one server with STARTTLS and a login, and on to the other. Its signature is valid."""
    await mailing.send(f"ada@{mailing.other.domain}")
    await eventually(lambda: bool(mailing.other.arrivals(mailing.subject)))
    (arrival,) = mailing.other.arrivals(mailing.subject)
    assert "with ESMTPSA".lower() in arrival.submission.lower()
    public = dkim_key.public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    assert dkim.verify(arrival.raw, dnsfunc=lambda *_, **__: b"v=DKIM1; k=rsa; p=" + b64encode(public))


async def test_bounce_of_the_next_server(mailing):
    """If the next server lacks the mailbox, the timeline has its words, and the address is suppressed."""
    gone = f"gone@{mailing.other.domain}"
    bounce = await mailing.wait_for_bounce(await mailing.send(gone))
    assert bounce["reason"] == "hard_bounce"
    assert any(words in bounce["detail"] for words in ("User unknown", "Unrouteable address")), bounce
    await mailing.wait_for_suppression([gone])


async def test_broadcast_with_unknown_recipients(mailing):
    """The states match the mailbox, and unknown addresses are suppressed. Later emails need no queue run."""
    readers = mailing.readers(READERS)
    unknown = [f"no-{address}" for address in readers[::20]]
    known = [address for number, address in enumerate(readers) if number % 20]
    broadcast = await mailing.broadcast(sorted([*known, *unknown], key=lambda one: one.removeprefix("no-")))
    await mailing.wait_for_progress(
        broadcast, lambda now: (now["sent"], now["failed"]) == (len(known), len(unknown))
    )

    for priority in ("critical", "normal"):
        later = Mailing(mailing.stack, mailing.server, mailing.other)
        for address in known[:50]:
            await later.send(address, priority=priority)
        await later.wait_for_mailbox(known[:50])

    assert await mailing.wait_for_mailbox(known) == dict.fromkeys(known, 1)
    outcomes = {address: one["outcome"] for address, one in (await mailing.recipients(broadcast)).items()}
    assert outcomes == dict.fromkeys(known, "sent") | dict.fromkeys(unknown, "failed")
    await mailing.wait_for_suppression(unknown)
    suppressed = {one["email"] for one in await mailing.list_all("/suppressions", "suppressions")}
    assert suppressed.isdisjoint(known)


async def test_restart_during_sends(mailing):
    """The server is killed. Every email arrives, and twice only if its timeline says that it may have."""
    readers = mailing.readers(400)
    broadcast = await mailing.broadcast(readers)
    await eventually(lambda: bool(mailing.server.arrivals(mailing.subject)))
    mailing.server.kill()
    assert (await mailing.progress(broadcast))["sent"] < len(readers)
    await mailing.server.start()
    await mailing.wait_for_progress(broadcast, lambda now: now["sent"] == len(readers))
    recipients = await mailing.recipients(broadcast)
    for address, count in (await mailing.wait_for_mailbox(readers)).items():
        if count > 1:
            timeline = (await mailing.stack.notification(recipients[address]["notification_id"]))["timeline"]
            assert SENT_AGAIN in timeline[-1]["detail"]


@pytest.mark.parametrize("installation", ["exim"], indirect=True)
async def test_bounce_with_the_reason_in_its_text(mailing):
    """Debian's Exim sends to no other domain until it is set up. That is not the fault of the address."""
    bounce = await mailing.wait_for_bounce(await mailing.send("ada@elsewhere.example"))
    assert bounce["reason"] == "soft_bounce"
    assert "Mailing to remote domains not supported" in bounce["detail"]


def config_of(server, **changed):
    return config_at(
        server.port, host=server.host, tls="starttls", ca_file=str(server.certificate), **changed
    )


@pytest.mark.parametrize("name", ["postfix", "exim"])
async def test_health_checks_do_not_disturb_the_server(servers, name):
    """A hundred health checks succeed, and leave no complaint in the log."""
    server = servers[name]
    before, last = len(server.log()), f"reader{READERS - 1}@{server.domain}"
    async with smtp_sending(config_of(server, username=USERNAME, password=PASSWORD)) as sending:
        for _ in range(100):
            await sending.provider.ping()
        await sending.send(email(last))
    await eventually(lambda: last in server.log()[before:])
    assert server.complaint.findall(server.log()[before:]) == []


async def test_postfix_without_a_login(servers):
    """The port for submission rejects each recipient. That is an error of our login, so emails wait."""
    postfix = servers["postfix"]
    async with smtp_sending(config_of(postfix)) as sending:
        refused = await sending.refused(email(f"ada@{postfix.domain}"))
    assert (refused.owner, refused.dead) == (ErrorOwner.CREDENTIAL, False)

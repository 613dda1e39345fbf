"""A stack whose emails can use any of the six kinds of providers, with their webhooks and bounces."""

import secrets
import signal
from base64 import b64encode
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from support.commands import folder_for_homes
from support.email_providers import WEBHOOK_KINDS
from support.polling import eventually
from support.ports import free_port, free_port_base
from support.signed_webhooks import TOPIC
from support.stack import QUICK_RETRIES, Stack
from support.timeouts import TIMEOUT

BOUNCE_DOMAIN = "bounces.example.com"
POSTMARK_LOGIN = {"username": "tidings", "password": "the password in the URL"}
MAILGUN_KEY = "the key of the account"
RESEND_SECRET = "whsec_dGhlIHNlY3JldCBvZiB0aGUgZW5kcG9pbnQ="

Step = tuple[str, str | None]
"""A status and its reason."""


@dataclass(frozen=True)
class EmailWorld:
    """The stack, its providers file, and the port of the bounce mailbox.

    Attachments may be downloaded from `files_port`, and `dkim_record` is the DNS record of the signing key.
    """

    stack: Stack
    file: Path
    bounce_port: int
    files_port: int
    dkim_record: bytes

    async def lead(self, more_providers: str = "", /, **lanes: str) -> None:
        """Make each of these lanes use one provider, with a new providers file and a service restart."""
        keys = (await self.stack.http.get(f"{self.stack.simulator}/api/webhooks/keys")).json()
        self.file.write_text(_providers(self.stack.port_base, lanes, keys["sendgrid"]) + more_providers)
        await self._replace_worker()

    async def reset(self) -> None:
        """Remove what a test has left: faults, unfinished notifications, emails and pauses of providers."""
        await self.stack.clear()
        if await self._paused_providers():
            await self._replace_worker()

    async def report_to(self, url: str) -> None:
        """Make every provider send its events to this URL."""
        secrets_of: dict[str, Mapping[str, str]] = {
            "ses": {"topic_arn": TOPIC},
            "postmark": POSTMARK_LOGIN,
            "mailgun": {"signing_key": MAILGUN_KEY},
            "resend": {"secret": RESEND_SECRET},
        }
        targets = [
            {"provider": kind, "url": f"{url}/{kind}", **secrets_of.get(kind, {})} for kind in WEBHOOK_KINDS
        ]
        await self.stack.http.put(self._webhooks(), json=targets)

    async def report_to_nobody(self) -> None:
        """Stop all events of providers."""
        await self.stack.http.put(self._webhooks(), json=[])

    async def receivers(self) -> dict[str, Any]:
        """The receivers of events, and the number of waiting emails."""
        return dict((await self.stack.http.get(self._webhooks())).json())

    async def deliveries(self, kind: str) -> list[dict[str, Any]]:
        """The webhook requests of one provider, newest first."""
        answer = await self.stack.http.get(f"{self._webhooks()}/deliveries", params={"provider": kind})
        return list(answer.json()["deliveries"])

    async def replay(self, delivery_id: int) -> dict[str, Any]:
        """Repeat exactly the same webhook request."""
        return dict((await self.stack.http.post(f"{self._webhooks()}/replay/{delivery_id}")).json())

    async def person(self, address: str) -> str:
        """Create a user with this address. Returns the id."""
        body = {"name": "Ada", "email": address}
        answer = await self.stack.http.post(f"{self.stack.gateway}/v1/users", json=body)
        assert answer.is_success, answer.text
        return str(answer.json()["id"])

    async def send(self, address: str, **fields: object) -> str:
        """Send an email to a new user with this address. Returns the notification's id."""
        return await self.stack.accept("email", user_id=await self.person(address), **fields)

    async def template(self, **fields: object) -> str:
        """Create a template with a short text and the given fields. Returns its id."""
        name = f"template-{secrets.token_hex(4)}"
        content = {"en": {"email": {"subject": "News", "text": "News", "html": "<p>News</p>"}}}
        body = {"id": name, "category": "general", "content": content, **fields}
        answer = await self.stack.http.post(f"{self.stack.gateway}/v1/templates", json=body)
        assert answer.is_success, answer.text
        return name

    async def email_to(self, address: str) -> dict[str, Any]:
        """The only email to the address, with its headers by name."""
        (email,) = await self.stack.inbox(to=address)
        whole = (await self.stack.http.get(f"{self.stack.simulator}/api/inbox/{email['id']}")).json()
        return {**whole, "headers": {each["name"]: each["value"] for each in whole["headers"]}}

    async def raw(self, email_id: int) -> bytes:
        """The raw email."""
        return (await self.stack.http.get(f"{self.stack.simulator}/api/inbox/{email_id}/raw")).content

    async def suppressed(self, address: str) -> list[str]:
        """The reasons why the address is suppressed."""
        url = f"{self.stack.gateway}/v1/suppressions"
        listed = (await self.stack.http.get(url, params={"email": address})).json()
        return [entry["reason"] for entry in listed["suppressions"]]

    async def until(self, notification_id: str, *steps: Step) -> dict[str, Any]:
        """The notification, once its timeline contains these steps."""
        found: dict[str, Any] = {}

        async def there() -> bool:
            found.update(await self.stack.notification(notification_id))
            return set(steps) <= set(steps_of(found))

        await eventually(there)
        return found

    async def _replace_worker(self) -> None:
        # A killed worker could not withdraw its report, so its pauses would be shown for another 20 s.
        await self.stack.restart("email", signal.SIGTERM)
        assert await self._paused_providers() == []

    async def _paused_providers(self) -> list[dict[str, Any]]:
        """The email providers that a worker has paused, or is still probing."""
        response = await self.stack.http.get(f"{self.stack.gateway}/v1/providers")
        (email,) = (
            one for one in response.raise_for_status().json()["channels"] if one["channel"] == "email"
        )
        return [
            provider
            for provider in email["providers"]
            if provider.get("reason") or provider["state"] != "closed"
        ]

    def _webhooks(self) -> str:
        return f"{self.stack.simulator}/api/webhooks"


def steps_of(notification: Mapping[str, Any]) -> list[Step]:
    """The statuses in the timeline, with their reasons."""
    return [(step["status"], step.get("reason")) for step in notification["timeline"]]


@asynccontextmanager
async def email_world() -> AsyncIterator[EmailWorld]:
    """`tidings up` with a providers file, a bounce mailbox, DKIM signatures and downloads of attachments."""
    base, bounce_port, files_port = free_port_base(), free_port(), free_port()
    with folder_for_homes() as folder:
        file, key_file = folder / "providers.toml", folder / "dkim.pem"
        file.write_text(_providers(base, {}, sendgrid_key=None))
        key = generate_private_key(public_exponent=65537, key_size=2048)
        key_file.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
        public = key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        variables = {
            **QUICK_RETRIES,
            "TIDINGS_EMAIL_PROVIDERS_FILE": str(file),
            "TIDINGS_EMAIL_BOUNCE_DOMAIN": BOUNCE_DOMAIN,
            "TIDINGS_EMAIL_BOUNCE_PORT": str(bounce_port),
            "TIDINGS_EMAIL_DKIM_KEY_FILE": str(key_file),
            "TIDINGS_EMAIL_ATTACHMENT_HOSTS": f"127.0.0.1:{files_port}",
        }
        stack = await Stack.start(folder / "home", port_base=base, env=variables)
        record = b"v=DKIM1; k=rsa; p=" + b64encode(public)
        yield EmailWorld(stack, file, bounce_port, files_port, record)
        code = await stack.stop()
        assert code == 0, stack.output


def stranger() -> httpx.AsyncClient:
    """A client on the Internet without a valid key."""
    return httpx.AsyncClient(timeout=TIMEOUT)


def _providers(base: int, lanes: Mapping[str, str], sendgrid_key: str | None) -> str:
    url = f"http://127.0.0.1:{base + 25}"
    events = f'webhook_public_key = "{sendgrid_key}"' if sendgrid_key else ""
    return f"""
        [lanes]
        {"".join(f'{lane} = ["{provider}"]{chr(10)}' for lane, provider in lanes.items())}
        [providers.relay]
        kind = "smtp"
        host = "127.0.0.1"
        port = {base + 26}
        tls = "none"
        [providers.sendgrid]
        kind = "sendgrid"
        url = "{url}/sendgrid"
        api_key = "simulator-key"
        {events}
        [providers.ses]
        kind = "ses"
        url = "{url}/ses"
        region = "eu-west-1"
        access_key_id = "AKIASIMULATOR0000000"
        secret_access_key = "simulator-secret"
        topic_arn = "{TOPIC}"
        certificate_url_prefix = "{url}"
        [providers.postmark]
        kind = "postmark"
        url = "{url}/postmark"
        server_token = "simulator-key"
        webhook_username = "{POSTMARK_LOGIN["username"]}"
        webhook_password = "{POSTMARK_LOGIN["password"]}"
        [providers.mailgun]
        kind = "mailgun"
        url = "{url}/mailgun"
        domain = "mail.example.com"
        api_key = "simulator-key"
        webhook_signing_key = "{MAILGUN_KEY}"
        [providers.resend]
        kind = "resend"
        url = "{url}/resend"
        api_key = "simulator-key"
        webhook_secret = "{RESEND_SECRET}"
    """

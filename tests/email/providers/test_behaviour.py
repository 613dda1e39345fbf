"""The common behaviour of all email providers. Each runs against the simulator with its own protocol."""

import asyncio
import random
from collections.abc import Mapping
from dataclasses import dataclass, replace
from email import message_from_bytes
from email.message import EmailMessage
from email.policy import default
from hashlib import sha256
from typing import Any
from uuid import UUID

import msgspec
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from simulator.running import Simulator
from support.answering import answering
from support.email_providers import (
    HTTP_KINDS,
    KINDS,
    PATHS,
    WEBHOOK_KINDS,
    Sending,
    config_of,
    outbound,
    sending,
    with_wrong_credentials,
)
from support.polling import eventually
from support.ports import free_port
from support.senders import email_sender
from tidings.contracts.codes import ErrorOwner
from tidings.contracts.email import EmailParts, RenderedEmail, ShownAddress
from tidings.delivery.outcome import ProviderAccepted, ProviderResponse
from tidings.delivery.providers_file import ProviderConfig
from tidings.email.composed_email import AttachedFile
from tidings.email.receipts.references import read_reference
from tidings.email.senders.dkim import DkimSigner
from tidings.kit.settings import SettingsError

LOGO = AttachedFile("logo.png", "image/png", b"\x89PNG logo", "logo")
REPORT = AttachedFile("Bericht März.pdf", "application/pdf", b"%PDF-1.7 " + bytes(range(256)))
RESENDS = {
    "data.txt": ("data.txt", "text/plain"),
    "report": ("report.pdf", "application/pdf"),
    "photo.png": ("photo.png", "image/png"),
}
MIB = 1024 * 1024
RESPONSE_SECONDS = 5.0
"""Seconds to wait for a response. In this time, the provider must connect and send the email."""
KEEPS_OUR_MESSAGE_ID = {"smtp", "sendgrid", "ses", "postmark", "mailgun", "microsoft_graph"}


@dataclass(frozen=True)
class Outside:
    """One provider and its part of the simulator."""

    kind: str
    simulator: Simulator

    def config(self, **changed: object) -> ProviderConfig:
        url = f"{str(self.simulator.http.base_url).rstrip('/')}/{self.kind}"
        return config_of(self.kind, url=url, smtp_port=self.simulator.smtp_port, **changed)

    def patient_for(self, seconds: float) -> ProviderConfig:
        """A config that waits this long for the response to a message."""
        field = "data_seconds" if self.kind == "smtp" else "seconds"
        return self.config(**{field: seconds})

    async def misbehave(self, smtp: Mapping[str, object], http: Mapping[str, object]) -> None:
        """Activate the matching fault for the protocol."""
        fault = {"provider": self.kind, **(smtp if self.kind == "smtp" else http)}
        answer = await self.simulator.http.put("/api/faults", json=[fault])
        assert answer.status_code == 200, answer.text

    async def inbox(self) -> list[dict[str, Any]]:
        page = (await self.simulator.http.get("/api/inbox")).json()
        messages: list[dict[str, Any]] = page["messages"]
        return messages

    async def arrived(self) -> tuple[dict[str, Any], EmailMessage]:
        """The only email in the inbox: the simulator's data, and the result of the standard parser."""
        [summary] = await self.inbox()
        raw = await self.simulator.http.get(f"/api/inbox/{summary['id']}/raw")
        message = message_from_bytes(raw.content, policy=default)
        assert isinstance(message, EmailMessage)
        return summary, message


@pytest.fixture(params=KINDS)
def outside(request: pytest.FixtureRequest, simulator: Simulator) -> Outside:
    """Each provider in turn."""
    return Outside(request.param, simulator)


def body_of(message: EmailMessage, kind: str) -> str:
    part = message.get_body((kind,))
    assert part is not None
    content: str = part.get_content()
    return content.strip()


async def test_email_arrives_complete(outside: Outside) -> None:
    """Subject, names and both bodies arrive as in the template, after one claim."""
    async with sending(outside.config()) as client:
        taken = await client.send(outbound(name='Ada "Countess" 洛芙莱斯, Ph.D.'))
    assert isinstance(taken, ProviderAccepted), taken
    summary, message = await outside.arrived()
    assert (taken.provider, client.claims, summary["to"]) == ("main", 1, ["ada@example.com"])
    assert message["Subject"] == "Grüße 你好"
    [to] = message["To"].addresses
    assert (to.display_name, to.addr_spec) == ('Ada "Countess" 洛芙莱斯, Ph.D.', "ada@example.com")
    [sender] = message["From"].addresses
    assert (sender.display_name, sender.addr_spec) == ("Tidings", "hello@mail.example.com")
    assert body_of(message, "plain") == "Grüße"
    assert body_of(message, "html") == '<p>Grüße <img src="cid:logo"></p>'


async def test_custom_headers_arrive(outside: Outside) -> None:
    """Custom headers, all reply addresses and the headers for unsubscribing arrive."""
    replies = {"reply_to": "help@example.com", "further_reply_to": ['"Müller, Eve" <eve@example.com>']}
    async with sending(outside.config()) as client:
        given = outbound(parts=EmailParts(headers={"X-Order": "4711"}, **replies))
        assert isinstance(await client.send(given), ProviderAccepted)
    _, message = await outside.arrived()
    assert message["X-Order"] == "4711"
    shown = [(one.display_name, one.addr_spec) for one in message["Reply-To"].addresses]
    assert shown == [("", "help@example.com"), ("Müller, Eve", "eve@example.com")]
    assert message["List-Unsubscribe"] == "<https://example.com/u/token>"
    assert message["List-Unsubscribe-Post"] == "List-Unsubscribe=One-Click"
    assert message["Auto-Submitted"] == "auto-generated"
    if outside.kind in KEEPS_OUR_MESSAGE_ID:
        assert message["Message-ID"] == f"<{given.message.notification_id}@mail.example.com>"


@pytest.mark.parametrize(
    ("name", "key_senders", "shown"),
    [("Jörg (@joerg)", [], "Jörg (@joerg)"), ('Bo, "B"\r\n\u202e', ["default"], 'Bo, "B" via Tidings')],
)
async def test_from_name(outside: Outside, name: str, key_senders: list[str], shown: str) -> None:
    """The address stays the sender's. With a limited API key, the sender's name follows."""
    async with sending(outside.config()) as client:
        await client.send(outbound(parts=EmailParts(from_name=name, key_senders=key_senders)))
    [sender] = (await outside.arrived())[1]["From"].addresses
    assert (sender.display_name, sender.addr_spec) == (shown, "hello@mail.example.com")


@pytest.mark.parametrize("ours", [None, "https://example.com/u/token"])
async def test_unsubscribe_header_of_the_caller(outside: Outside, ours: str | None) -> None:
    """The caller's link is written only if the email has no link of ours."""
    parts = EmailParts(unsubscribe_headers={"list-unsubscribe": "<https://forum.example/leave>"})
    async with sending(outside.config()) as client:
        await client.send(replace(outbound(parts=parts), unsubscribe_url=ours))
    _, message = await outside.arrived()
    assert message.get_all("List-Unsubscribe") == [f"<{ours or 'https://forum.example/leave'}>"]


async def test_empty_text_with_forwarded_emails(outside: Outside) -> None:
    """An email needs no text. A forwarded email keeps its type if it can be sent without base64."""
    plain, wide = b"Subject: Hi\r\n\r\n.\r\nFrom here", "Subject: Grüße\n\nHi".encode()
    one = outbound(files=tuple(AttachedFile("letter", "message/rfc822", data) for data in (plain, wide)))
    empty = replace(one.content, email=RenderedEmail(subject="Backup done", text=""))
    async with sending(outside.config()) as client:
        assert isinstance(await client.send(replace(one, content=empty)), ProviderAccepted)
    first, second = (await outside.arrived())[1].iter_attachments()
    if outside.kind in {"smtp", "ses", "mailgun", "microsoft_graph"}:
        assert first.get_content().get_content() == ".\r\nFrom here"
    else:
        assert first.get_content() == plain
    assert second.get_content() == wide


async def test_copies_arrive_once(outside: Outside) -> None:
    """Each cc and bcc address gets the email once, even if it is repeated. Bcc stays hidden."""
    async with sending(outside.config()) as client:
        one = outbound(
            parts=EmailParts(
                cc=["bob@example.com", "ada@example.com"], bcc=["eve@example.com", "bob@example.com"]
            )
        )
        assert isinstance(await client.send(one), ProviderAccepted)
    summary, message = await outside.arrived()
    assert sorted(summary["to"]) == ["ada@example.com", "bob@example.com", "eve@example.com"]
    assert "bob@example.com" in message["Cc"]
    assert "eve@example.com" not in message.as_string()


async def test_shown_addresses_get_nothing(outside: Outside) -> None:
    """Only the user gets the email, even from a provider that reads its recipients from the headers."""
    shown = [ShownAddress(address="bob@example.com")]
    async with sending(outside.config()) as client:
        await client.send(outbound(parts=EmailParts(shown_to=shown, shown_cc=shown)))
    summary, _ = await outside.arrived()
    assert summary["to"] == ["ada@example.com"]


async def test_attachments_arrive(outside: Outside) -> None:
    """An attachment keeps its name and bytes. An inline image is found by its content id."""
    async with sending(outside.config()) as client:
        assert isinstance(await client.send(outbound(files=(LOGO, REPORT))), ProviderAccepted)
    _, message = await outside.arrived()
    files = {part.get_filename(): part for part in message.walk() if part.get_filename()}
    assert files["Bericht März.pdf"].get_payload(decode=True) == REPORT.content
    assert files["Bericht März.pdf"].get_content_type() == "application/pdf"
    assert files["logo.png"]["Content-ID"] == "<logo>"
    assert files["logo.png"].get_payload(decode=True) == LOGO.content


@pytest.mark.expensive
@pytest.mark.parametrize(
    ("name", "content_type", "arrives_as"),
    [
        ("people.csv", "text/csv; charset=utf-8", ("people.csv", "text/csv")),
        (
            "invitation.ics",
            "text/calendar; charset=utf-8; method=REQUEST",
            ("invitation.ics", "text/calendar"),
        ),
        ("data.txt", "text/csv", ("data.txt", "text/csv")),
        ("report", "application/pdf", ("report", "application/pdf")),
        ("photo.png", "application/octet-stream", ("photo.png", "application/octet-stream")),
        ("notes.custom", "text/x-custom", ("notes.custom", "text/x-custom")),
    ],
)
async def test_attachments_of_any_type_arrive(
    outside: Outside, name: str, content_type: str, arrives_as: tuple[str, str]
) -> None:
    """The type of a file never prevents an email, whatever the provider's rules for it."""
    if outside.kind == "resend":  # Resend never sends an email if name and type disagree
        arrives_as = RESENDS.get(name, arrives_as)
    async with sending(outside.config()) as client:
        assert isinstance(
            await client.send(outbound(files=(AttachedFile(name, content_type, b"a,b"),))), ProviderAccepted
        )
    _, message = await outside.arrived()
    [file] = [part for part in message.walk() if part.get_filename()]
    assert (file.get_filename(), file.get_content_type()) == arrives_as
    assert file.get_param("method") == ("REQUEST" if "method" in content_type else None)


@pytest.mark.parametrize(
    ("to", "envelope"),
    [("ada@bücher.example", "ada@xn--bcher-kva.example"), ("ada@例子.example", "ada@xn--fsqu00a.example")],
)
async def test_international_domain_is_sent_in_ascii(outside: Outside, to: str, envelope: str) -> None:
    """A domain in any script is sent in ASCII (RFC 5891)."""
    async with sending(outside.config()) as client:
        assert isinstance(await client.send(outbound(to)), ProviderAccepted)
    summary, _ = await outside.arrived()
    assert summary["to"] == [envelope]


async def test_only_smtp_supports_international_local_parts(outside: Outside) -> None:
    """Local parts beyond ASCII (RFC 6531) only work with SMTP. Other providers leave them to it."""
    async with sending(outside.config()) as client:
        assert client.provider.can_reach("ada@例子.example")
        assert client.provider.can_reach("用户@example.com") == (outside.kind == "smtp")


@pytest.mark.parametrize("to", ["ada", "@example.com", "ada@" + "ü" * 64 + ".example", "a\r\nBcc: x@y.z"])
async def test_invalid_address_fails_before_claim(outside: Outside, to: str) -> None:
    """An invalid address is an error of the recipient, and is detected before any claim."""
    async with sending(outside.config()) as client:
        refused = await client.refused(outbound(to))
    assert (refused.owner, client.claims) == (ErrorOwner.RECIPIENT, 0)


async def test_throttle_returns_requested_delay(outside: Outside) -> None:
    """A throttle is different from an outage, and contains the provider's requested delay."""
    await outside.misbehave({"smtp_code": 450, "text": "4.7.28 Slow down"}, {"status": 429, "retry_after": 2})
    async with sending(outside.config()) as client:
        refused = await client.refused()
    assert refused.owner is ErrorOwner.THROTTLE
    assert refused.provider_wide
    assert refused.retry_after == (None if outside.kind == "smtp" else 2)
    assert await outside.inbox() == []


async def test_rejected_sender_does_not_affect_others(outside: Outside) -> None:
    """Emails wait or use another provider, but the provider still works for other senders."""
    http = {
        "sendgrid": {"status": 403},
        "ses": {"status": 400, "error": "MailFromDomainNotVerifiedException"},
        "postmark": {"status": 422, "error": 400},
        "mailgun": {"status": 403},
        "resend": {"status": 422, "error": "invalid_from_address"},
        "microsoft_graph": {"status": 404, "error": "ErrorInvalidUser"},
    }
    smtp = {"smtp_code": 550, "text": "5.1.8 Sender address rejected"}
    await outside.misbehave(smtp, http.get(outside.kind, {}))
    async with sending(outside.config()) as client:
        refused = await client.refused()
    # Mailgun rejects the domain in its URL, and so everything that is sent to this URL.
    assert (refused.owner, refused.sender_only) == (ErrorOwner.CREDENTIAL, outside.kind != "mailgun")


@pytest.mark.parametrize(
    "fault",
    [
        {"provider": "ses", "status": 400, "error": "AccessDeniedException"},
        {"provider": "ses", "status": 400, "error": "IncompleteSignature"},
        {"provider": "ses", "status": 400, "error": "NotAuthorized"},
        {"provider": "ses", "status": 400, "error": "RequestExpired"},
        {"provider": "sendgrid", "status": 451},
    ],
    ids=str,
)
async def test_rejected_account_is_a_credential_error(simulator: Simulator, fault: dict[str, Any]) -> None:
    """Some statuses mean an invalid email for one provider, but a problem with the account for these."""
    outside = Outside(fault["provider"], simulator)
    await outside.misbehave({}, fault)
    async with sending(outside.config()) as client:
        refused = await client.refused()
    assert (refused.owner, refused.sender_only) == (ErrorOwner.CREDENTIAL, False)


@pytest.mark.parametrize("status", [500, 502, 503])
async def test_server_error_is_an_outage(outside: Outside, status: int) -> None:
    """A server error is an outage, whatever its body contains."""
    await outside.misbehave({"smtp_code": 451, "text": "4.3.0 Trouble", "stage": "data"}, {"status": status})
    async with sending(outside.config()) as client:
        assert (await client.refused()).owner is ErrorOwner.OUTAGE
    assert await outside.inbox() == []


async def test_email_too_large_for_one_provider(outside: Outside) -> None:
    """An email that is too large for one provider goes to the next, and the address is not suppressed."""
    await outside.misbehave({"smtp_code": 552, "text": "5.3.4 Too big", "stage": "data"}, {"status": 413})
    async with sending(outside.config()) as client:
        refused = await client.refused()
    assert (refused.owner, refused.dead, refused.elsewhere) == (ErrorOwner.CONTENT, False, True)


async def test_empty_attachment(outside: Outside) -> None:
    """An empty file arrives. If the provider forbids it, the next one may send it, and the error names it."""
    files = (AttachedFile("sales.csv", "text/csv", b"a,b"), AttachedFile("returns.csv", "text/csv", b""))
    async with sending(outside.config()) as client:
        response = await client.send(outbound(files=files))
    if outside.kind in {"sendgrid", "postmark"}:
        assert (response.owner, response.elsewhere, client.claims) == (ErrorOwner.CONTENT, True, 0)
        assert "returns.csv" in response.detail
    else:
        [email] = await outside.inbox()
        assert [file["size"] for file in email["attachments"]] == [3, 0]


@pytest.mark.parametrize(
    ("name", "content_type", "added"),
    [
        ("app.log", "text/plain", ""),
        ("route.gpx", "application/xml", ""),
        ("Backup.7Z", "application/zip", ""),
        ("route", "application/xml", ".xml"),
        ("Invoice 12.2026", "application/pdf", ".pdf"),
        ("Letter to Dr. Lovelace", "application/pdf", ".pdf"),
    ],
)
async def test_resend_keeps_extension(simulator: Simulator, name: str, content_type: str, added: str) -> None:
    """Only a name without an extension gets one."""
    outside = Outside("resend", simulator)
    async with sending(outside.config()) as client:
        await client.send(outbound(files=(AttachedFile(name, content_type, b"a,b"),)))
    _, message = await outside.arrived()
    assert [part.get_filename() for part in message.walk() if part.get_filename()] == [name + added]


@pytest.mark.parametrize(("kind", "mebibytes"), [("postmark", 8), ("microsoft_graph", 2.2)])
async def test_email_too_large_for_provider(kind: str, mebibytes: float) -> None:
    """These limit the size in base64, so some emails that the gateway accepts do not go there."""
    files = (AttachedFile("scan.tiff", "image/tiff", bytes(int(mebibytes * MIB))),)
    async with answering(b"") as server, sending(config_of(kind, url=server.url)) as client:
        refused = await client.refused(outbound(files=files))
    assert (refused.owner, refused.elsewhere) == (ErrorOwner.CONTENT, True)
    assert (server.requests, client.claims) == ([], 0)


@pytest.mark.parametrize("kind", HTTP_KINDS)
@pytest.mark.parametrize(
    "parts", [EmailParts(reply_to="jörg@example.com"), EmailParts(cc=["jörg@example.com"])]
)
async def test_unsupported_reply_address_uses_other_provider(kind: str, parts: EmailParts) -> None:
    """If a provider cannot write one of an email's other addresses, another provider sends it."""
    async with answering(b"") as server, sending(config_of(kind, url=server.url)) as client:
        refused = await client.refused(outbound(parts=parts))
    assert (refused.owner, refused.elsewhere) == (ErrorOwner.CONTENT, True)
    assert (server.requests, client.claims) == ([], 0)


@pytest.mark.parametrize("kind", HTTP_KINDS)
async def test_invalid_key_is_a_credential_error(simulator: Simulator, kind: str) -> None:
    """With an invalid key, no email is sent, and the key is not in the error."""
    config = with_wrong_credentials(kind, Outside(kind, simulator).config())
    async with sending(config) as client:
        refused = await client.refused()
    assert refused.owner is ErrorOwner.CREDENTIAL
    assert "wrong-key" not in refused.detail


async def test_missing_server_is_an_outage(outside: Outside) -> None:
    """If no server is listening, nothing can have arrived."""
    port = free_port()
    config = config_of(outside.kind, url=f"http://127.0.0.1:{port}", smtp_port=port)
    async with sending(config) as client:
        assert (await client.refused()).owner is ErrorOwner.OUTAGE


async def test_lost_response_is_ambiguous(outside: Outside) -> None:
    """If an email was accepted but the response is lost, it counts neither as sent nor as failed."""
    lost = {"drop_response": True}
    await outside.misbehave(lost, lost)
    async with sending(outside.config()) as client:
        assert (await client.refused()).owner is ErrorOwner.AMBIGUOUS
    assert len(await outside.inbox()) == 1


async def test_late_response_is_ambiguous(simulator: Simulator) -> None:
    """After the time limit, the outcome is ambiguous. Over HTTP, the email still arrives."""
    late = {kind: {"latency_s": RESPONSE_SECONDS + 2} for kind in HTTP_KINDS}
    owners = await owners_of_errors(simulator, {"smtp": {"latency_s": 600}, **late})
    assert owners == dict.fromkeys(("smtp", *HTTP_KINDS), ErrorOwner.AMBIGUOUS)
    await eventually(lambda: has_taken(simulator, len(HTTP_KINDS)))


async def test_slow_response_is_cut_off(simulator: Simulator) -> None:
    """A response that arrives byte by byte is cut off at the time limit."""
    owners = await owners_of_errors(simulator, {kind: {"slow_answer_s": 20} for kind in HTTP_KINDS})
    assert owners == dict.fromkeys(HTTP_KINDS, ErrorOwner.AMBIGUOUS)
    await eventually(lambda: has_taken(simulator, len(HTTP_KINDS)))


async def owners_of_errors(
    simulator: Simulator, faults: Mapping[str, Mapping[str, object]]
) -> dict[str, ErrorOwner]:
    """Send through all providers at the same time, with an active fault. Returns the errors' owners."""
    in_force = [{"provider": kind, **fault} for kind, fault in faults.items()]
    assert (await simulator.http.put("/api/faults", json=in_force)).is_success

    async def send(kind: str) -> ErrorOwner:
        async with sending(Outside(kind, simulator).patient_for(RESPONSE_SECONDS)) as client:
            return (await client.refused()).owner

    return dict(zip(faults, await asyncio.gather(*map(send, faults)), strict=True))


async def has_taken(simulator: Simulator, many: int) -> bool:
    """Whether this number of emails has arrived."""
    return len((await simulator.http.get("/api/inbox")).json()["messages"]) == many


@pytest.mark.parametrize("kind", HTTP_KINDS)
async def test_truncated_response_is_ambiguous(simulator: Simulator, kind: str) -> None:
    """Half a response is ambiguous, unless the status is enough, as for SendGrid."""
    outside = Outside(kind, simulator)
    await outside.misbehave({}, {"malformed_answer": True})
    async with sending(outside.config()) as client:
        answer = await client.send()
    is_status_enough = kind in {"sendgrid", "microsoft_graph"}
    assert isinstance(answer, ProviderAccepted) == is_status_enough
    assert is_status_enough or getattr(answer, "owner", None) is ErrorOwner.AMBIGUOUS
    await eventually(lambda: has_taken(simulator, 1))


@pytest.mark.expensive
async def test_simultaneous_emails_arrive_once(outside: Outside) -> None:
    """Fifty simultaneous emails all arrive once."""

    async def one(client: Sending, number: int) -> ProviderResponse:
        return await client.send(outbound(f"ada{number}@example.com"))

    async with sending(outside.config()) as client:
        answers = await asyncio.gather(*(one(client, number) for number in range(50)))
    assert all(isinstance(answer, ProviderAccepted) for answer in answers)
    assert len({email["to"][0] for email in await outside.inbox()}) == 50


async def test_provider_events_contain_notification_id(outside: Outside) -> None:
    """The provider's events contain the notification's id, and its own id for the email is stored."""
    given = outbound()
    async with sending(outside.config()) as client:
        taken = await client.send(given)
    assert isinstance(taken, ProviderAccepted)
    [email] = await outside.inbox()
    if outside.kind in WEBHOOK_KINDS:
        assert email["custom"] == {"notification_id": str(given.message.notification_id)}
    if outside.kind != "smtp":
        assert taken.provider_ref == email["reference"]


async def test_reference_distinguishes_user_from_copies(outside: Outside) -> None:
    """Events name an address. Their reference tells whether it is the user's or a copy's."""
    given = outbound(parts=EmailParts(bcc=["eve@example.com"]))
    async with sending(outside.config()) as client:
        assert isinstance(await client.send(given), ProviderAccepted)
    [email] = await outside.inbox()
    if outside.kind in WEBHOOK_KINDS:
        reference = read_reference(email["custom"]["notification_id"], PATHS)
        assert reference is not None
        assert reference.notification_id == given.message.notification_id
        assert reference.is_copy("eve@example.com")
        assert not reference.is_copy("Ada@Example.com")


async def test_large_files_arrive_unchanged(outside: Outside) -> None:
    """A file arrives unchanged if it is so large that other threads encode and sign the request."""
    content = random.Random(7).randbytes(MIB)  # noqa: S311 - bytes that do not compress, no secret
    async with sending(outside.config()) as client:
        taken = await client.send(outbound(files=(AttachedFile("scan.tiff", "image/tiff", content),)))
    assert isinstance(taken, ProviderAccepted), taken
    [email] = await outside.inbox()
    [file] = email["attachments"]
    assert (file["size"], file["sha256"]) == (len(content), sha256(content).hexdigest())


async def test_resend_ignores_repeated_email(simulator: Simulator) -> None:
    """Resend ignores a repeated email, even if its body is different."""
    outside = Outside("resend", simulator)
    given = outbound()
    subject = msgspec.structs.replace(given.content.email, subject="Other")
    other = replace(given, content=replace(given.content, email=subject))
    async with sending(outside.config()) as client:
        assert client.provider.idempotent
        answers = [await client.send(one) for one in (given, given, other)]
    first, second, third = answers
    assert isinstance(first, ProviderAccepted)
    assert isinstance(second, ProviderAccepted)
    assert isinstance(third, ProviderAccepted)
    assert first.provider_ref == second.provider_ref
    [email] = await outside.inbox()
    assert email["subject"] == given.content.email.subject


@pytest.mark.parametrize("kind", HTTP_KINDS)
async def test_forbidden_header_is_rejected(kind: str) -> None:
    """A header that callers may not set is rejected before anything is sent, as in MIME."""
    async with answering(b"") as server, sending(config_of(kind, url=server.url)) as client:
        for headers in ({"Bcc": "eve@example.com"}, {"X-A": "b\r\nBcc: eve@example.com"}):
            assert (
                await client.refused(outbound(parts=EmailParts(headers=headers)))
            ).owner is ErrorOwner.CONTENT
    assert (server.requests, client.claims) == ([], 0)


async def test_dkim_signature_is_kept(outside: Outside) -> None:
    """Emails have our DKIM signature if the provider does not change them. SES would break it."""
    pem = Ed25519PrivateKey.generate().private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    signer = DkimSigner(domain="mail.example.com", selector="test", key_pem=pem)
    async with sending(outside.config()) as client:
        assert isinstance(await client.send(outbound(sender=email_sender(signer=signer))), ProviderAccepted)
    _, message = await outside.arrived()
    assert ("DKIM-Signature" in message) == (outside.kind in {"smtp", "mailgun"})


@pytest.mark.parametrize("kind", HTTP_KINDS)
async def test_url_without_host_is_rejected(kind: str) -> None:
    """An invalid URL is rejected at the start, with the provider's name."""
    with pytest.raises(SettingsError, match="`main`"):
        async with sending(config_of(kind, url="https://:443")):
            pass


async def test_feedback_id(outside: Outside) -> None:
    """A broadcast's email has a `Feedback-ID` if Tidings signs it. The request's own header replaces it."""
    parts = EmailParts(broadcast_id=UUID(int=1))
    email = outbound(parts=parts)
    email = replace(email, content=replace(email.content, category="shop.news"))
    own = outbound(parts=msgspec.structs.replace(parts, headers={"feedback-id": "a:mine1"}))
    ours = [f"{parts.broadcast_id}:shop-news:tidings"] if outside.kind in {"smtp", "mailgun"} else None
    for sent, expected in ((email, ours), (own, ["a:mine1"])):
        await outside.simulator.http.delete("/api/inbox")
        async with sending(outside.config()) as client:
            assert isinstance(await client.send(sent), ProviderAccepted)
        assert (await outside.arrived())[1].get_all("Feedback-ID") == expected


@pytest.mark.parametrize("changed", [{"feedback_id": False}, {"preset": "ses"}])
async def test_relay_with_its_own_feedback_id(simulator: Simulator, changed: dict[str, object]) -> None:
    """Tidings adds no `Feedback-ID` if the relay writes one."""
    outside = Outside("smtp", simulator)
    async with sending(outside.config(**changed)) as client:
        await client.send(outbound(parts=EmailParts(broadcast_id=UUID(int=1))))
    assert "Feedback-ID" not in (await outside.arrived())[1]

"""Delivery reports of SMTP relays: from the header of an email to the timeline and the suppression list."""

import hmac
import json
from base64 import b64encode
from dataclasses import replace
from datetime import timedelta

import pytest

from docs.markdown import ROOT, blocks
from support.connections import http_client
from support.polling import eventually
from support.ports import free_port
from support.sends import send_one
from support.servers import SERVICE_SECRET
from support.serving import serving
from support.smtp_provider import email
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import AddressReceipt, ReceiptKind
from tidings.contracts.stored_details import ON_PROVIDERS_LIST
from tidings.delivery.outcome import ProviderAccepted
from tidings.delivery.providers_file import read_providers
from tidings.delivery.receipts.api import ProviderWebhooks, take_webhook
from tidings.delivery.receipts.webhook import Unreadable, WebhookRequest
from tidings.email.providers.registry import EMAIL_KINDS
from tidings.email.providers.smtp.provider import SmtpProvider
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.ids import now
from tidings.kit.security.auth import Authenticator, ServiceTokens
from tidings.kit.settings import SettingsError

RELAYS = ["brevo", "mailjet", "smtp2go", "sparkpost", "mailersend"]
SECRET = "the-secret:of-the-reports"
ID = "0b7e6d2c-51a4-4f0e-9c3b-7d1f2a8e6c45"
ADA = "ada@example.com"
BLOCK_LIST = "554 5.7.1 Service unavailable; client host blocked using zen.spamhaus.org"
DEAD = (ReceiptKind.HARD_BOUNCE, ADA)
BLAMELESS = (ReceiptKind.SOFT_BOUNCE, None)


def read_configs(folder, text):
    file = folder / "providers.toml"
    file.write_text(text, encoding="utf-8")
    return read_providers(file, EMAIL_KINDS.config_type, {"RELAY_REPORTS_SECRET": SECRET}).configs


@pytest.fixture(scope="module")
def configs(shared_simulator, tmp_path_factory):
    """A provider for each preset, `plain` without reports, and the manual's `relay` without a preset."""
    server = f'kind = "smtp"\nhost = "127.0.0.1"\nport = {shared_simulator.smtp_port}'
    tables = [f'[providers.{one}]\n{server}\npreset = "{one}"\nreports.secret = "{SECRET}"' for one in RELAYS]
    tables.append(f'[providers.plain]\n{server}\npreset = "brevo"')
    examples = [one.text for one in blocks(ROOT / "docs/email-providers.md") if one.info == "toml"]
    return read_configs(tmp_path_factory.mktemp("relays"), "\n".join([*tables, examples[-1]]))


@pytest.fixture(scope="module")
def relays(configs, resources):
    return EMAIL_KINDS.webhooks(configs, resources)


@pytest.fixture(scope="module")
def published():
    """All events that the webhooks have published."""
    return []


@pytest.fixture(scope="module")
async def service(relays, publish, published, shared_simulator):
    """A client of the webhooks, to which the simulator reports."""

    async def publish_and_list(events):
        published.extend(events)
        await publish(events)

    app = build_app(
        HttpApi(name="email", version="1", routes=[take_webhook]),
        authenticator=Authenticator(ServiceTokens("email", SERVICE_SECRET)),
        checks={},
        provides=[ProviderWebhooks(relays, publish_and_list)],
    )
    async with serving(app, free_port()) as url, http_client(url) as client:
        targets = [{"provider": one, "url": f"{url}/webhooks/{one}", "secret": SECRET} for one in RELAYS]
        (await shared_simulator.http.put("/api/webhooks", json=targets)).raise_for_status()
        yield client
        (await shared_simulator.http.delete("/api/webhooks")).raise_for_status()


@pytest.fixture
def send(configs, resources, service, simulator):  # noqa: ARG001 - they must run
    """Sends an email through a relay, and returns the id of its notification."""

    async def claim():
        return True

    async def send_email(relay, outbound):
        provider = SmtpProvider(relay, configs[relay], resources)
        try:
            assert isinstance(await send_one(provider, outbound, claim), ProviderAccepted)
        finally:
            await provider.close()
        return outbound.message.notification_id

    return send_email


def credentials(body, secret=SECRET):
    signature = hmac.digest(secret.encode(), body, "sha256").hex()
    return {"authorization": f"Bearer {secret}", "signature": signature}


async def read(webhook, report):
    body = json.dumps(report).encode()
    return await webhook.read(WebhookRequest(credentials(body), body))


async def list_suppressions(world, address):
    response = await world.users.http.get("/suppressions", params={"email": address})
    return [entry["reason"] for entry in response.json()["suppressions"]]


async def has_suppression(world, address):
    return bool(await list_suppressions(world, address))


async def header_of(simulator, address, name):
    """The only header with this name in the only email to the address."""
    (arrived,) = (await simulator.http.get("/api/inbox", params={"to": address})).json()["messages"]
    headers = (await simulator.http.get(f"/api/inbox/{arrived['id']}")).json()["headers"]
    (value,) = [one["value"] for one in headers if one["name"].lower() == name]
    return value


def brevo(event, **fields):
    return "brevo", {"event": event, "email": ADA, "X-Mailin-custom": ID, **fields}


def mailjet(event, **fields):
    return "mailjet", {"event": event, "email": ADA, "CustomID": ID, **fields}


def smtp2go(event, **fields):
    return "smtp2go", {"event": event, "rcpt": ADA, "X-Tidings-Reference": ID, **fields}


def sparkpost(event, **fields):
    report = {"type": event, "raw_rcpt_to": ADA, "rcpt_meta": {"notification_id": ID}, **fields}
    return "sparkpost", [{"msys": {"message_event": report}}]


def mailersend(event, **fields):
    return "mailersend", {"data": {"type": event, "recipient": ADA, "tags": ["shop", ID], **fields}}


@pytest.mark.expensive
@pytest.mark.parametrize("relay", RELAYS)
@pytest.mark.parametrize(
    ("prefix", "step", "suppressions"),
    [
        ("", (Status.DELIVERED, None), []),
        ("deferred", (Status.DELIVERED, None), []),
        ("soft-bounced", (Status.BOUNCED, Reason.SOFT_BOUNCE), []),
        ("bounced", (Status.BOUNCED, Reason.HARD_BOUNCE), ["hard_bounce"]),
        ("complained", (Status.DELIVERED, Reason.COMPLAINED), ["complaint"]),
        ("unsubscribed", (Status.DELIVERED, None), ["unsubscribe"]),
    ],
)
async def test_relay_report_is_applied(*, relay, prefix, step, suppressions, send, consumer, world, address):
    """With a preset and a secret, the reports of an email reach its timeline and the suppression list."""
    sent = await send(relay, email(prefix + address))
    await eventually(lambda: step in [(one.status, one.reason) for one in consumer.of(sent)])
    if suppressions:
        await eventually(lambda: has_suppression(world, prefix + address))
    assert await list_suppressions(world, prefix + address) == suppressions


async def test_address_that_mailjet_blocks_is_suppressed(send, consumer, world, address):
    """Mailjet sends nothing to an address that has bounced before, and the timeline says what to do."""
    blocked = f"dropped-bounce{address}"
    sent = await send("mailjet", email(blocked))
    await eventually(lambda: bool(consumer.of(sent)))
    (step,) = consumer.of(sent)
    assert (step.reason, ON_PROVIDERS_LIST in step.detail) == (Reason.HARD_BOUNCE, True)
    await eventually(lambda: has_suppression(world, blocked))


@pytest.mark.parametrize(("is_required", "status"), [(True, Status.DELIVERED), (False, Status.BOUNCED)])
async def test_required_email_passes_a_complaint_at_sparkpost(is_required, status, send, consumer, address):
    """After a complaint about a newsletter, a password reset still arrives, and a newsletter does not."""
    sent = await send("sparkpost", replace(email(f"dropped-complaint{address}"), is_required=is_required))
    await eventually(lambda: status in [one.status for one in consumer.of(sent)])


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (None, {"options": {"transactional": True}}),
        ('{"options": {"ip_pool": "a"}}', {"options": {"ip_pool": "a", "transactional": True}}),
        ('{"options": {"transactional": false}}', {"options": {"transactional": False}}),
        ('{"options": 7}', {"options": 7}),
    ],
)
async def test_own_options_for_sparkpost_stay(*, given, expected, simulator, resources, address, tmp_path):
    """A required email is transactional also without reports, unless the providers file says otherwise."""
    lines = ["[providers.own]", "kind = 'smtp'", "preset = 'sparkpost'"]
    lines += ["host = '127.0.0.1'", f"port = {simulator.smtp_port}"]
    if given:
        lines.append(f"reports = {{secret = '{SECRET}', id = [], headers.x-msys-api = '{given}'}}")
    provider = SmtpProvider("own", read_configs(tmp_path, "\n".join(lines))["own"], resources)
    await send_one(provider, replace(email(address), is_required=True))
    await provider.close()
    assert json.loads(await header_of(simulator, address, "x-msys-api")) == expected


@pytest.mark.parametrize("relay", RELAYS)
async def test_relay_reports_bounce_of_copy(relay, send, published, address):
    """The bounce of a copy is not the user's bounce."""
    sent = await send(relay, email(address, cc=[f"bounced{address}"]))

    def outcomes():
        return {(one.kind, one.copy) for one in published if one.notification_id == sent and one.address}

    await eventually(lambda: len(outcomes()) == 2)
    assert outcomes() == {(ReceiptKind.DELIVERED, False), (ReceiptKind.HARD_BOUNCE, True)}


@pytest.mark.parametrize(
    ("tags", "kept"),
    [
        ("shop,order", ["shop", "order"]),
        ('"a, b, , c, d, e"', ["a", "b", "c", "d"]),
        ("Grüße, shop", ["Grüße", "shop"]),
        (f"{ID}, shop", ["shop"]),
    ],
)
async def test_own_tags_follow_the_reference(*, tags, kept, send, consumer, simulator, address):
    """A notification keeps the tags that fit, but cannot direct its reports to another notification."""
    sent = await send("mailersend", email(address, headers={"x-mailersend-tags": tags}))
    await eventually(lambda: (Status.DELIVERED, 0) in consumer.steps(sent))
    value = await header_of(simulator, address, "x-mailersend-tags")
    assert value.split(", ") == [str(sent), *kept]


@pytest.mark.parametrize(
    ("relay", "report", "expected"),
    [
        (*brevo("invalid_email"), DEAD),
        (*brevo("hard_bounce", reason=None, subject="cut \ud83d"), DEAD),
        (*brevo("hard_bounce", email=f"Ada <{ADA}>"), DEAD),
        (*brevo("hard_bounce", reason=BLOCK_LIST), BLAMELESS),
        (*brevo("blocked"), BLAMELESS),
        (*brevo("complaint"), (ReceiptKind.COMPLAINT, ADA)),
        (*brevo("click"), None),
        (*mailjet("bounce", hard_bounce=True, comment=BLOCK_LIST), BLAMELESS),
        (*mailjet("bounce", hard_bounce=True, error_related_to="spam"), BLAMELESS),
        (*mailjet("bounce", hard_bounce=False, error="greylisted"), (ReceiptKind.DEFERRED, None)),
        (*mailjet("blocked", error="preblocked"), DEAD),
        (*mailjet("blocked", error="duplicate in campaign"), BLAMELESS),
        (*mailjet("blocked", error="user unknown"), DEAD),
        (*smtp2go("bounce", bounce="hard", message=BLOCK_LIST), BLAMELESS),
        (*smtp2go("processed", rcpt=None), (ReceiptKind.ACCEPTED, None)),
        (*smtp2go("reject"), BLAMELESS),
        (*sparkpost("out_of_band", bounce_class=10), DEAD),
        (*sparkpost("out_of_band", bounce_class="60"), None),
        (*sparkpost("bounce", bounce_class="51"), BLAMELESS),
        (*sparkpost("policy_rejection"), BLAMELESS),
        (*mailersend("hard_bounced", meta={"bounce_reason": BLOCK_LIST}), BLAMELESS),
        (*mailersend("suppressed"), BLAMELESS),
        (
            *mailersend(
                "hard_bounced", recipient=None, tags=None, email={"tags": [ID], "recipient": {"email": ADA}}
            ),
            DEAD,
        ),
        ("relay", {"event": "bounce", "permanent": True, "email": ADA, "custom_id": ID}, DEAD),
    ],
)
async def test_meaning_of_relay_report(relay, report, expected, relays):
    """A report only counts against an address if its mailbox is the cause."""
    [receipt] = await read(relays[relay], report)
    assert (receipt and (receipt.kind, receipt.address)) == expected
    assert receipt is None or str(receipt.notification_id) == ID


async def test_relay_bounce_without_reference(relays):
    """A late bounce without our header still counts for its address."""
    [receipt] = await read(relays["brevo"], {"event": "hard_bounce", "email": ADA})
    assert isinstance(receipt, AddressReceipt)
    assert (receipt.kind, receipt.address) == DEAD


async def test_batch_of_relay_reports(relays):
    """Each report has its own time and id, a repeat keeps the id, and an unreadable one stops no other."""
    at = now().replace(microsecond=0) - timedelta(hours=1)
    _, report = brevo("soft_bounce", ts_epoch=int(at.timestamp()) * 1000)
    batch = [{}, report, {**report, "attempt": 2}, {**report, "email": "bob@example.com"}]
    unreadable, first, repeated, other = await read(relays["brevo"], batch)
    assert isinstance(unreadable, Unreadable)
    assert first.at == at
    assert first.event_id == repeated.event_id != other.event_id


@pytest.mark.parametrize(
    ("relay", "report"), [brevo("spam"), sparkpost("spam_complaint"), mailersend("spam_complaint")]
)
async def test_unauthenticated_relay_report(relay, report, service, published):
    """A report without the right secret gets 401, and changes nothing."""
    body = json.dumps(report).encode()
    as_user = b64encode(f"{SECRET}:".encode()).decode()
    logins = [{"authorization": one} for one in (f"Basic {as_user}", "Basic a", b"Basic \xe4", "Bearer")]
    for headers in ({}, credentials(body, "another secret"), *logins):
        response = await service.post(f"/webhooks/{relay}?token=wrong", content=body, headers=headers)
        assert (response.status_code, response.json()["code"]) == (401, "forged_webhook")
        assert "`secret`" in response.json()["detail"]
    assert ID not in {str(one.notification_id) for one in published}


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        (b"", "`event`"),
        (b"<xml>\xff</xml>", "`event`"),
        (b'{"event": {}}', "`event`"),
        (json.dumps(brevo("spam", email=None)[1]).encode(), "`email`"),
        (json.dumps([brevo("spam")[1], 7]).encode(), "not a JSON object"),
        (json.dumps(brevo("spam")[1]).encode()[:-1], "cannot be read"),
    ],
)
async def test_unreadable_relay_report(body, reason, service, published):
    """An unreadable report gets 400 with the reason, and changes nothing."""
    response = await service.post("/webhooks/brevo", params={"token": SECRET}, content=body)
    assert (response.status_code, response.json()["code"]) == (400, "malformed_webhook")
    assert reason in response.json()["detail"]
    assert ID not in {str(one.notification_id) for one in published}


@pytest.mark.parametrize(
    ("relay", "report", "secret", "status"),
    [
        ("sparkpost", [{"msys": {}}], SECRET, 200),
        ("sparkpost", [{"msys": {}}], "wrong", 401),
        ("mailersend", {"type": "webhook.test"}, "public", 200),
        ("mailersend", {"type": "webhook.test", **mailersend("hard_bounced")[1]}, "public", 200),
        ("mailersend", [{"type": "webhook.test"}, mailersend("hard_bounced")[1]], "public", 401),
        ("plain", {}, SECRET, 404),
    ],
)
async def test_ping_of_relay(*, relay, report, secret, status, service, published):
    """A relay's test of a new address shows whether it works, and changes nothing."""
    body = json.dumps(report).encode()
    response = await service.post(f"/webhooks/{relay}", content=body, headers=credentials(body, secret))
    assert response.status_code == status
    assert ID not in {str(one.notification_id) for one in published}


@pytest.mark.parametrize(
    ("field", "reason"),
    [
        ('headers = {From = "{{id}}"}', "must be `X-`"),
        (r'headers = {X-Id = "{{id}}\n"}', "one line"),
        ('headers = {X-Id = "{{to}}"}', "no other placeholder"),
        ("headers = {}", "belong together"),
        ('hard_bounce = {status = "bounce", field = "hard"}', "`is`"),
        ('hard_bounces = "bounce"', "hard_bounces"),
    ],
)
def test_invalid_relay_reports(field, reason, tmp_path):
    """A mistake in `reports` is named when the file is read."""
    table = f'[providers.a]\nkind = "smtp"\npreset = "brevo"\nreports = {{secret = "{SECRET}", {field}}}'
    with pytest.raises(SettingsError, match=reason):
        read_configs(tmp_path, table)

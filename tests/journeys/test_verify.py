"""`tidings providers verify`, against the simulator's providers."""

import asyncio
import json
import secrets

import aiosmtplib
import pytest

from support.bounce_mails import delivery_report, failure
from support.commands import run_command
from support.email_providers import WEBHOOK_KINDS
from support.email_world import MAILGUN_KEY, RESEND_SECRET
from support.polling import eventually
from support.timeouts import TIMEOUT

pytestmark = pytest.mark.journey

RELAYS = ("brevo", "mailjet", "smtp2go", "sparkpost", "mailersend")
RELAY_SECRET = "the-secret-of-the-relay"
STEPS = ("login", "send", "receipt", "bounce", "suppression", "complaint")
NO_WAIT = ("--wait", "1")
"""Only for steps whose report never comes."""


@pytest.fixture(scope="module")
async def installation(shared_email_world):
    """The shared system, with relays and badly configured providers."""
    world = shared_email_world
    resend = f'kind = "resend"\nurl = "{world.stack.simulator}/resend"\n'
    smtp = f'kind = "smtp"\nhost = "127.0.0.1"\nport = {world.stack.port_base + 26}\ntls = "none"\n'
    graph = f"{world.stack.simulator}/microsoft_graph"
    tables = {
        "office": f'kind = "microsoft_graph"\nurl = "{graph}"\nlogin_url = "{graph}"\n'
        'tenant = "example.com"\nclient_id = "simulator-client"\nclient_secret = "simulator-client-secret"',
        **{name: f'{smtp}preset = "{name}"\nreports.secret = "{RELAY_SECRET}"' for name in RELAYS},
        "wrong-key": f'{resend}api_key = "wrong-key-0123456789"',
        "no-secret": f'{resend}api_key = "simulator-key"',
        "paused": f'{resend}api_key = "simulator-key"',
        "simulator": 'kind = "console"',
        # Each of these is for one test, which must not see the late webhooks of others.
        **dict.fromkeys(
            ("silent", "wrong-secret"),
            f'{resend}api_key = "simulator-key"\nwebhook_secret = "{RESEND_SECRET}"',
        ),
    }
    more_providers = "".join(f"\n[providers.{name}]\n{one}" for name, one in tables.items())
    await world.lead(more_providers, normal="relay", bulk="paused")
    yield world
    await world.lead()


@pytest.fixture
async def world(installation):
    """The system, in which the webhooks of the five APIs work."""

    async def are_webhooks_ready():
        await installation.report_to(f"{installation.stack.gateway}/webhooks")
        return all(receiver["ready"] for receiver in (await installation.receivers())["receivers"])

    await eventually(are_webhooks_ready)
    yield installation
    await installation.report_to_nobody()


def new_address(start="ada"):
    return f"{start}-{secrets.token_hex(4)}@example.org"


def own_addresses():
    return "--to", new_address(), "--bounce-to", new_address("bounced")


async def run_verify(world, *arguments):
    usual = ("--home", str(world.stack.home), "--wait", str(int(TIMEOUT)))
    return await run_command("providers", "verify", *usual, *arguments)


async def verify(world, *arguments):
    """The report as JSON. The exit code must agree with it."""
    code, output = await run_verify(world, "--json", *arguments)
    assert "\n{\n" in output, output
    report = json.loads(output[output.index("\n{\n") :])
    failures = [step for step in report["steps"].values() if step["result"] == "failed"]
    assert code == (2 if failures else 0)
    assert all(step["remedy"] for step in failures)
    return report


def outcomes(report):
    return [" ".join(filter(None, (step["result"], step.get("cause")))) for step in report["steps"].values()]


def skipped(count):
    return ["not_checked earlier_step"] * count


async def set_webhook(world, provider, name=None, **fields):
    target = {"provider": provider, "url": f"{world.stack.gateway}/webhooks/{name or provider}", **fields}
    response = await world.stack.http.put(f"{world.stack.simulator}/api/webhooks", json=[target])
    assert response.is_success, response.text


async def call(world, path, body=None, **params):
    method = "GET" if body is None else "POST"
    response = await world.stack.http.request(
        method, f"{world.stack.gateway}/v1/{path}", json=body, params=params
    )
    assert response.is_success, response.text
    return response.json()


async def read_state(world, name):
    providers = (await call(world, "providers"))["channels"][0]["providers"]
    return next(one for one in providers if one["name"] == name)


async def return_email(world, address):
    await eventually(lambda: world.stack.inbox(to=address))
    email = await world.email_to(address)
    async with aiosmtplib.SMTP(hostname="127.0.0.1", port=world.bounce_port, start_tls=False) as smtp:
        await smtp.sendmail("", email["return_path"], delivery_report(failure(address)))


@pytest.mark.parametrize("name", [*WEBHOOK_KINDS, *RELAYS])
async def test_each_email_provider_passes(world, name):
    """Every step with a recipient passes, although no lane uses the provider."""
    if name in RELAYS:
        await set_webhook(world, name, secret=RELAY_SECRET)
    options = {"ses": (), "resend": (), "postmark": (), "sendgrid": ("--bounce-to", new_address("bounced"))}
    report = await verify(world, name, *options.get(name, own_addresses()))
    complaint = "passed" if name in {"ses", "resend"} else "not_checked no_recipient"
    assert tuple(report["steps"]) == STEPS
    assert outcomes(report) == ["passed"] * 5 + [complaint], report
    assert any(request["body"] for request in report["webhook_requests"])
    assert "@" not in "".join(request["body"] for request in report["webhook_requests"])
    assert "Tidings Test" not in str(report["webhook_requests"])


async def test_bounce_mailbox_passes(world):
    """Without a webhook, the bounce of an SMTP server is checked through the bounce mailbox."""
    address = new_address()
    report, _ = await asyncio.gather(
        verify(world, "relay", "--to", new_address(), "--bounce-to", address), return_email(world, address)
    )
    assert outcomes(report) == ["passed", "passed", "not_checked no_webhook", "passed", "passed", *skipped(1)]


async def test_microsoft_graph_needs_no_webhook(world):
    """The login and the send are checked. No step fails, and no email is sent to bounce."""
    report = await verify(world, "office", *own_addresses())
    assert outcomes(report)[:3] == ["passed", "passed", "not_checked no_webhook"]
    assert "failed" not in str(outcomes(report))
    assert len(report["notification_ids"]) == 1


async def test_immediate_rejection_is_not_a_report(world):
    """A rejection after RCPT checks the suppression, but does not show that later bounces arrive."""
    address = new_address()
    await world.stack.faults({"provider": "smtp", "smtp_code": 550, "match": address})
    report = await verify(world, "relay", "--to", new_address(), "--bounce-to", address)
    assert outcomes(report)[3:5] == ["not_checked rejected", "passed"]


async def test_text_announces_the_emails(world):
    """The text names the real emails first, and says that test addresses do not rule out a sandbox."""
    code, output = await run_verify(world, "ses")
    assert code == 0
    assert output.startswith("Verifying the email provider ses.\nThis sends up to 3 real emails, to success+")
    assert "also work in a sandbox" in output
    assert output.endswith("\n6 passed\n")


async def test_wrong_credentials_are_named(world):
    """After a failed login, nothing is sent."""
    report = await verify(world, "wrong-key")
    assert outcomes(report) == ["failed login_failed", *skipped(5)]
    assert "cannot log in" in report["steps"]["login"]["detail"]
    assert report["notification_ids"] == []


@pytest.mark.parametrize(
    ("name", "status", "error"),
    [
        ("ses", 400, "unverified_recipient"),
        ("postmark", 422, 412),
        ("mailgun", 403, "unverified_recipient"),
        ("resend", 403, "unverified_recipient"),
    ],
)
async def test_sandbox_is_named(world, name, status, error):
    """An account that rejects an outside address is in a sandbox, and no other provider takes over."""
    address = new_address()
    await world.stack.faults({"provider": name, "status": status, "error": error, "match": address})
    assert outcomes(await verify(world, name, "--to", address)) == ["passed", "failed sandbox", *skipped(4)]
    assert await world.stack.inbox(to=address) == []


@pytest.mark.parametrize(
    "fault",
    [{"provider": "ses", "status": 400, "error": "MessageRejected"}, {"provider": "sendgrid", "status": 401}],
)
async def test_other_rejections_pause_nothing(world, fault):
    """A rejected sender or key is not called a sandbox, and does not pause the provider."""
    await world.stack.faults(fault)
    assert outcomes(await verify(world, fault["provider"]))[1] == "failed rejected"
    state = await read_state(world, fault["provider"])
    assert (state["state"], state["reason"]) == ("closed", None)


async def test_microsoft_365_rejection_lists_the_setup(world):
    """A missing permission only shows after the body, so the doctor's login cannot find it."""
    await world.stack.faults(
        {
            "provider": "smtp",
            "stage": "data",
            "smtp_code": 430,
            "text": "4.2.0 STOREDRV; mailbox logon failure",
        }
    )
    report = await verify(world, "relay", "--to", new_address())
    assert "Add-MailboxPermission" in report["steps"]["send"]["remedy"]


async def test_throttled_message_is_retried(world):
    """A new account often allows only one email a second, which is not a failure."""
    await world.stack.faults(
        {"provider": "resend", "status": 429, "retry_after": 1, "times": 1, "match": "bounced+"}
    )
    assert outcomes(await verify(world, "resend")) == ["passed"] * 6


async def test_missing_webhook_secret_is_named(world):
    """The remedy names the field and the address, and no email is sent to bounce."""
    report = await verify(world, "no-secret")
    assert outcomes(report) == ["passed", "passed", "failed no_webhook", *skipped(3)]
    assert "/webhooks/no-secret at the provider, and `webhook_secret`" in report["steps"]["receipt"]["remedy"]
    assert len(report["notification_ids"]) == 1


async def test_missing_webhook_at_the_provider_is_named(world):
    """The step names the address at which no request arrived."""
    await world.report_to_nobody()
    report = await verify(world, "silent", *NO_WAIT)
    assert outcomes(report)[2:] == ["failed no_request", *skipped(3)]
    assert len(report["notification_ids"]) == 1
    assert f"{world.stack.gateway}/webhooks/silent" in report["steps"]["receipt"]["detail"]


async def test_misspelt_webhook_address_is_named(world):
    """The step names the wrong name. With --bounce-to, the run continues."""
    await world.report_to_nobody()
    await world.stack.http.post(f"{world.stack.gateway}/webhooks/silnt", json={})
    report = await verify(world, "silent", *own_addresses(), *NO_WAIT)
    assert outcomes(report)[2:] == ["failed no_request", "failed no_request", *skipped(2)]
    assert "`silnt`" in report["steps"]["receipt"]["detail"]


async def test_wrong_webhook_secret_is_named(world):
    """Requests with a wrong signature end the run."""
    await set_webhook(world, "resend", "wrong-secret", secret="whsec_YW5vdGhlciBzZWNyZXQ=")
    report = await verify(world, "wrong-secret")
    assert outcomes(report) == ["passed", "passed", "failed wrong_secret", *skipped(3)]
    assert "`webhook_secret`" in report["steps"]["receipt"]["remedy"]


async def test_bounce_events_that_are_turned_off_are_named(world):
    """The remedy has the provider's own name for the event."""
    await set_webhook(world, "mailgun", signing_key=MAILGUN_KEY, events_off=["bounced"])
    bounce = (await verify(world, "mailgun", *own_addresses(), *NO_WAIT))["steps"]["bounce"]
    assert bounce["result"] == "failed"
    assert "turn on the events for `Permanent Failure`" in bounce["remedy"]


async def test_soft_bounce_fails_the_suppression(world):
    """The step says how Tidings read the bounce."""
    report = await verify(world, "postmark", "--bounce-to", new_address("soft-bounced"))
    assert outcomes(report)[3:5] == ["passed", "failed not_suppressed"]
    assert "`soft_bounce`" in report["steps"]["suppression"]["detail"]


@pytest.mark.parametrize(
    ("arguments", "cause"),
    [
        (["mailgun"], "no_recipient"),
        (["fcm"], "no_recipient"),
        (["ses", "--to", "delivered@simulator.tidings.test"], "not_sent"),
        (["simulator", "--channel", "email", "--to", "ada@example.org"], "not_sent"),
    ],
)
async def test_send_needs_a_real_message(world, arguments, cause):
    """If no provider gets a message, the step is not checked."""
    assert outcomes(await verify(world, *arguments))[:2] == ["passed", f"not_checked {cause}"]


async def test_run_leaves_only_its_audit_entries(world):
    """Recipients have a name. Afterwards their users and suppressions are gone, and results are the same."""
    before = await call(world, "results", template_id="inline-content")
    await world.stack.clear()
    report = await verify(world, "resend")
    addresses = [email["to"][0] for email in await world.stack.inbox()]
    assert len(addresses) == 3
    for address in addresses:
        assert "Tidings Test" in (await world.email_to(address))["headers"]["To"]
        assert (await call(world, "users", email=address))["users"] == []
        assert await world.suppressed(address) == []
    entries = (await call(world, "audit-log", action="provider.tested", subject="resend", limit=3))["entries"]
    assert [entry["detail"]["notification_id"] for entry in reversed(entries)] == report["notification_ids"]
    after = await call(world, "results", template_id="inline-content")
    assert after["counts"] == before["counts"]


async def test_stored_users_and_suppressions_stay(world):
    """The command neither changes nor deletes what was there before."""
    user = await call(world, "users", {"email": new_address()})
    suppressed = new_address("bounced")
    await call(world, "suppressions", {"email": suppressed, "reason": "hard_bounce"})
    report = await verify(world, "mailgun", "--to", user["email"], "--bounce-to", suppressed)
    assert outcomes(report)[2:4] == ["passed", "failed not_sent"]
    assert await call(world, f"users/{user['id']}") == user
    assert await world.suppressed(suppressed) == ["hard_bounce"]


async def test_stored_user_is_found_by_any_form_of_the_address(world):
    """No second user is created and erased for an address in punycode."""
    name = secrets.token_hex(4)
    await world.person(f"{name}@bücher.example.org")
    erasures = await call(world, "audit-log", action="user.erased", service="users", limit=1)
    report = await verify(world, "relay", "--to", f" {name}@xn--bcher-kva.example.org")
    assert outcomes(report)[1] == "passed"
    assert await call(world, "audit-log", action="user.erased", service="users", limit=1) == erasures


async def test_no_guest_is_left_at_an_unconfirmed_address(world):
    """The address does not name the account, so the run stores a guest, and erases only that one."""
    account = {"external_id": secrets.token_hex(4), "email": f"{secrets.token_hex(4)}@example.org"}
    await call(world, "users/identify", account)
    report = await verify(world, "relay", "--to", account["email"])
    assert outcomes(report)[1] == "passed"
    found = await call(world, "users", email=account["email"])
    assert [one["external_id"] for one in found["users"]] == [account["external_id"]]


async def test_data_of_an_application_survives_the_clean_up(world):
    """A device and a suppression that an application adds during the run stay."""
    address = new_address()
    bounce_to = new_address()

    async def use_address():
        await eventually(lambda: world.stack.inbox(to=bounce_to))
        (user,) = (await call(world, "users", email=address))["users"]
        await call(world, f"users/{user['id']}/tokens", {"provider": "fcm", "token": secrets.token_hex(16)})
        await call(world, "suppressions", {"email": address, "reason": "hard_bounce"})
        await return_email(world, bounce_to)

    await asyncio.gather(verify(world, "relay", "--to", address, "--bounce-to", bounce_to), use_address())
    assert len((await call(world, "users", email=address))["users"]) == 1
    assert await world.suppressed(address) == ["hard_bounce"]
    assert (await call(world, "users", email=bounce_to))["users"] == []
    assert await world.suppressed(bounce_to) == []


async def test_repeated_test_message_follows_the_lanes(world):
    """Sending again needs no administrator, so it cannot choose the provider."""
    test = await call(world, "providers/tests", {"channel": "email", "provider": "ses", "to": new_address()})
    await world.stack.wait_settled(test["id"])
    repeated = await call(world, f"notifications/{test['id']}/repeat", {})
    timeline = (await world.stack.wait_settled(repeated["id"]))["timeline"]
    assert [event["provider"] for event in timeline if event["status"] == "sent"] == ["relay"]


async def test_paused_provider_is_verified(world):
    """A provider can be tested before its pause ends, and the test does not end the pause."""
    address = new_address()
    await world.stack.faults({"provider": "resend", "status": 429, "retry_after": 3600, "match": address})
    await world.send(address, priority="bulk")

    async def is_paused():
        return (await read_state(world, "paused"))["state"] == "paused"

    await eventually(is_paused)
    assert outcomes(await verify(world, "paused"))[:2] == ["passed", "passed"]
    assert await is_paused()


async def test_sms_passes(world):
    """The SMS provider of `tidings up` sends a text message, and reports its delivery."""
    report = await verify(world, "simulator", "--channel", "sms", "--to", "+447400123456")
    assert outcomes(report)[1:] == ["passed", "passed"]
    assert (await call(world, "users", phone="+447400123456"))["users"] == []


async def test_push_removes_no_device(world):
    """A dead device fails the step unless another one works. Each response is listed."""
    user_id = await world.person(new_address())
    path = f"users/{user_id}/tokens"
    await call(world, path, {"provider": "fcm", "token": f"unregistered-{secrets.token_hex(8)}"})
    assert outcomes(await verify(world, "fcm", "--user", user_id)) == ["passed", "failed rejected"]
    report = await verify(world, "webpush", "--user", user_id)
    assert outcomes(report)[1] == "failed not_sent"
    assert "Register a device for `webpush`" in report["steps"]["send"]["remedy"]
    await call(world, path, {"provider": "fcm", "token": f"phone-{secrets.token_hex(8)}"})
    report = await verify(world, "fcm", "--user", user_id)
    assert outcomes(report) == ["passed", "passed"]
    assert sorted(line.split(": ")[1] for line in report["steps"]["send"]["devices"]) == ["failed", "sent"]
    assert len((await call(world, f"users/{user_id}/contact"))["tokens"]) == 2


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["nothing"], "You can verify: relay (email)"),
        (["simulator"], "Choose one with --channel"),
        (["fcm", "--to", "ada@example.org"], "Use --user"),
        (["fcm", "--user", "no-such-user"], "unknown_user"),
        (["fcm", "--bounce-to", "ada@example.org"], "only for email"),
        (["ses", "--to", "not an address"], "email"),
        (["ses", "--to", "ada@example.org", "--bounce-to", "Ada@example.org"], "one that does not"),
    ],
)
async def test_wrong_arguments_are_explained(installation, arguments, error):
    """The command ends with code 3 before the first step."""
    code, output = await run_verify(installation, *arguments)
    assert code == 3, output
    assert error in output.partition("Error: ")[2]
    assert "login" not in output


async def test_only_live_administrators_can_verify(installation):
    """Each route rejects an operator and a test key."""
    stack = installation.stack
    operator = await call(installation, "api-keys", {"name": "verify", "role": "operator"})
    test = {"channel": "email", "provider": "ses", "to": new_address()}
    for key, code in (
        (operator["key"], "missing_scope"),
        (stack.ready["test_api_key"], "live_key_required"),
    ):
        for method, path in (
            ("POST", "tests"),
            ("GET", "email/ses/setup"),
            ("GET", "email/ses/webhook-requests"),
        ):
            url = f"{stack.gateway}/v1/providers/{path}"
            response = await stack.http.request(
                method, url, json=test, headers={"Authorization": f"Bearer {key}"}
            )
            assert (response.status_code, response.json()["code"]) == (403, code)


async def test_routes_reject_unknown_providers(installation):
    """No other provider sends the test of an unknown one."""
    stack = installation.stack
    for path in ("email/nothing", "email/No%20name", "users/ses"):
        response = await stack.http.get(f"{stack.gateway}/v1/providers/{path}/setup")
        assert (response.status_code, response.json()["code"]) == (404, "unknown_provider")
    test = {"channel": "email", "provider": "nothing", "to": new_address()}
    accepted = await call(installation, "providers/tests", test)
    assert (await stack.wait_settled(accepted["id"]))["status"] == "failed"
    response = await stack.http.post(f"{stack.gateway}/v1/providers/tests", json={**test, "channel": "inbox"})
    assert response.status_code == 422

"""The console names what a mail server does wrong, and helps to repair the damage."""

import asyncio
import re
import signal
from contextlib import asynccontextmanager

import pytest
from aiosmtpd.smtp import SMTP
from playwright.async_api import expect

from console.conftest import open_context, start_session
from support.browsers import assert_accessible
from support.hosted import served_stack
from support.polling import eventually
from support.ports import free_port
from tidings.client.http import RemoteProblem
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Channel
from tidings.contracts.dead_letters import DeadLetterFilter, NewReplayJob
from tidings.contracts.users import NewSuppression, SuppressionReason

pytestmark = pytest.mark.long

RECEIPTS = 30
OK = "250 OK"
NO_MAILBOX = "550 5.1.1 User unknown"
NOT_OWNED = "553 5.7.1 Sender address rejected: not owned by user"


class MailServer:
    """A mail server whose port is only open while a test says so."""

    def __init__(self):
        self.port = free_port()
        self.sender_reply = OK
        self.recipient_reply = OK

    @asynccontextmanager
    async def listening(self):
        """Accept connections while the block runs."""
        loop = asyncio.get_running_loop()
        server = await loop.create_server(lambda: SMTP(self, hostname="relay"), "127.0.0.1", self.port)
        async with server:
            try:
                yield
            finally:
                server.close_clients()

    async def handle_MAIL(self, _server, _session, envelope, address, _options):  # noqa: N802 - for aiosmtpd
        """Respond to the sender."""
        envelope.mail_from = address if self.sender_reply == OK else None
        return self.sender_reply

    async def handle_RCPT(self, _server, _session, envelope, address, _options):  # noqa: N802 - for aiosmtpd
        """Respond to a recipient."""
        if self.recipient_reply == OK:
            envelope.rcpt_tos.append(address)
        return self.recipient_reply


@pytest.fixture
def relay():
    """The only email provider."""
    return MailServer()


@pytest.fixture
async def system(relay):
    """An installation of its own, because runs of rejections are remembered."""
    provider = f'providers.smtp = {{kind = "smtp", host = "127.0.0.1", port = {relay.port}, tls = "none"}}'
    async with served_stack(TIDINGS_EMAIL_PROVIDERS=provider) as stack:
        yield stack


@pytest.fixture
async def tidings(system):
    """The public API."""
    async with Tidings(system.gateway, system.ready["api_key"]) as tidings:
        yield tidings


@pytest.fixture
async def console(system, browser):
    """A page of an admin."""
    async with await open_context(system, browser) as context:
        await start_session(context, system.ready["api_key"])
        yield await context.new_page()


async def send(system, to):
    """Send a receipt, and return its id."""
    content = {"email": {"subject": "Your receipt", "text": "Thank you"}}
    return await system.accept(
        to=to, user_id=None, template_id=None, variables={}, content=content, category="transactional"
    )


async def deliver(system, to):
    """Send a receipt, and return its final state."""
    return (await system.wait_settled(await send(system, to)))["status"]


async def reject_receipts(system, tidings, relay):
    """After one good email, the server rejects receipts to many domains."""
    assert await deliver(system, "first@example.com") == "sent"
    relay.recipient_reply = NO_MAILBOX
    sent = [await send(system, f"customer@shop{number}.example.com") for number in range(RECEIPTS)]
    for one in sent:
        await system.wait_settled(one)

    async def all_are_dead_letters():
        return (await tidings.dead_letters.plan(NewReplayJob(filter=DeadLetterFilter()))).matched == RECEIPTS

    await eventually(all_are_dead_letters)


async def read_diagnosis(tidings):
    """The doctor's findings about the mail server."""
    return " ".join(one.detail for one in (await tidings.diagnosis.read()).findings if one.subject == "smtp")


async def test_run_of_rejections_is_named_and_undone(system, tidings, relay, console):
    """The console, the doctor and the metric name it. Its suppressions can be removed after a restart."""
    async with relay.listening():
        await reject_receipts(system, tidings, relay)
        await console.goto("/")
        needs = console.get_by_role("region", name="Needs attention")
        await expect(needs).to_contain_text("smtp has rejected every message since")
        await console.goto("/providers")
        row = console.get_by_role("row").filter(has_text="smtp")
        await expect(row).to_contain_text("Messages rejected")
        await expect(row).to_contain_text(f"It rejected {RECEIPTS} emails in a row")

        async def doctor_agrees():
            return re.search(f"rejected every message .*{NO_MAILBOX}", await read_diagnosis(tidings))

        await eventually(doctor_agrees)
        metrics = (await system.http.get(f"{system.gateway}/metrics")).text
        assert f'tidings_provider_rejected_in_a_row{{channel="email",provider="smtp"}} {RECEIPTS}' in metrics

        other = NewSuppression(email="gone@example.com", reason=SuppressionReason.HARD_BOUNCE)
        await tidings.suppressions.add(other)
        relay.recipient_reply = OK
        async with system.next_copy() as earlier:
            await earlier.end(signal.SIGTERM)
        assert await deliver(system, "second@example.com") == "sent"
        await console.goto(system.gateway)
        link = needs.get_by_role("link", name=f"smtp rejected {RECEIPTS} emails in a row")
        await link.click()
        await assert_accessible(console)
        await console.get_by_role("button", name=f"Remove {RECEIPTS} suppressions").click()
        await expect(console.locator("p[role=status]")).to_have_text(f"{RECEIPTS} suppressions were removed.")

        async with Tidings(system.gateway, system.ready["api_key"]) as again:
            assert [one.email async for one in again.suppressions.find()] == [other.email]
            found = again.audit_log.find("users", action="suppressions.bounces_removed")
            assert [(one.subject, one.detail["removed"]) async for one in found] == [("smtp", RECEIPTS)]
        assert await deliver(system, "customer@shop0.example.com") == "sent"
        await console.goto(f"{system.gateway}/providers")
        await expect(row).to_contain_text("Healthy")
        await expect(row).not_to_contain_text("in a row")


async def test_suppressed_addresses_are_not_replayed(system, tidings, relay, console):
    """The plan names them, and their dead letters can still be replayed once the entries are removed."""
    async with relay.listening():
        await reject_receipts(system, tidings, relay)
        relay.recipient_reply = OK
        await console.goto("/dead-letters?provider=smtp&replayed=no")
        plan = console.locator("#plan")
        await expect(plan).to_contain_text(f"None of the {RECEIPTS} would be sent again")
        await expect(plan).to_contain_text(f"{RECEIPTS} to a suppressed address")
        with pytest.raises(RemoteProblem) as rejected:
            await tidings.dead_letters.replay((await anext(tidings.dead_letters.find())).id)
        assert rejected.value.code == "address_suppressed"

        await tidings.suppressions.remove((await anext(tidings.suppressions.find())).id)
        await console.reload()
        await expect(plan).to_contain_text(f"1 of {RECEIPTS} would be sent again")
        await plan.get_by_role("button", name="Replay 1").click()
        await console.get_by_text("Finished").first.wait_for()
        await expect(console.get_by_role("heading", level=1)).to_have_text(f"1 of {RECEIPTS} replayed")
        left = await tidings.dead_letters.plan(NewReplayJob(filter=DeadLetterFilter(replayed=False)))
        assert (left.replayable, left.skipped) == (0, {"address_suppressed": RECEIPTS - 1})


async def test_newest_cause_is_shown_and_tried_now(system, tidings, relay, console):
    """A server whose port was closed rejects the sender. After the repair, a button ends the pause."""
    assert "cannot be reached" in await read_diagnosis(tidings)
    await console.goto("/providers")
    row = console.get_by_role("row").filter(has_text="smtp")
    await row.get_by_role("button", name="Try smtp now").click()
    await expect(console.get_by_role("alert")).to_contain_text("It cannot be reached")

    relay.sender_reply = NOT_OWNED
    async with relay.listening():
        for number in range(6):
            await send(system, f"customer{number}@example.com")

        async def read_state():
            channels = (await tidings.providers.read()).channels
            return next(one for one in channels if one.channel is Channel.EMAIL).providers[0]

        async def is_paused():
            return (await read_state()).resting

        await eventually(is_paused)
        await console.goto("/providers")
        assert "Sender rejected" in await row.inner_text()

        async def doctor_agrees():
            return "has rejected a sender" in await read_diagnosis(tidings)

        await eventually(doctor_agrees)

        relay.sender_reply = OK
        await row.get_by_role("button", name="Try smtp now").click()
        await expect(console.locator("p[role=status]")).to_contain_text("a test of its login passed")
        await assert_accessible(console)
        assert not await is_paused()
        assert await deliver(system, "next@example.com") == "sent"
        await expect(row).to_contain_text("Healthy")
        tries = [one.subject async for one in tidings.audit_log.find("gateway", action="provider.tried")]
        assert tries == ["smtp", "smtp"]


async def test_operators_can_try_a_provider(system):
    """Viewers and test keys cannot end a pause."""
    statuses = []
    for role, mode in (("operator", "live"), ("viewer", "live"), ("admin", "test")):
        new = {"name": role, "role": role, "mode": mode}
        key = (await system.http.post(f"{system.gateway}/v1/api-keys", json=new)).json()["key"]
        url = f"{system.gateway}/v1/providers/email/smtp/tries"
        statuses.append((await system.http.post(url, headers={"Authorization": f"Bearer {key}"})).status_code)
    assert statuses == [200, 403, 403]

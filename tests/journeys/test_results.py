"""The results agree with a count of the notifications, in a running system."""

import asyncio
import secrets
from collections import Counter, defaultdict

import aiosmtplib
import pytest

from support.bounce_mails import complaint, delivery_report, failure
from support.email_world import EmailWorld, steps_of, stranger
from support.polling import eventually
from support.results import figures_of
from support.stack import Stack

pytestmark = pytest.mark.journey

DOMAINS = {"gmail.com": "gmail", "yahoo.co.uk": "yahoo", "example.com": "other"}
EACH = 4


async def groups_of(stack: Stack, **params: str) -> dict[str, Counter]:
    """The counts of each group."""
    answer = await stack.http.get(f"{stack.gateway}/v1/results", params=params)
    return {one["name"]: +Counter(one["counts"]) for one in answer.raise_for_status().json()["groups"]}


async def report(world: EmailWorld, address: str, content: bytes) -> None:
    """Send a report about the newest email to an address to the bounce mailbox, twice."""
    email, *_ = await world.stack.inbox(to=address)
    async with aiosmtplib.SMTP(hostname="127.0.0.1", port=world.bounce_port, start_tls=False) as smtp:
        for _ in range(2):
            await smtp.sendmail("", email["return_path"], content)


async def unsubscribe(stack: Stack, address: str, **form: str) -> None:
    """Post a form to the link in the header of the newest email to an address."""
    email, *_ = await stack.inbox(to=address)
    headers = (await stack.http.get(f"{stack.simulator}/api/inbox/{email['id']}")).json()["headers"]
    (link,) = [one["value"].strip("<>") for one in headers if one["name"] == "List-Unsubscribe"]
    async with stranger() as mailbox:
        answer = await mailbox.post(link, data=form)
    assert answer.is_success
    assert not [name for name in answer.headers if name.startswith("tidings")]


async def replay(stack: Stack, notification_id: str) -> str:
    """Replay the dead letter of a notification. Returns the id of the new notification."""
    url = f"{stack.gateway}/v1/notifications/{notification_id}/explain"

    async def letter_id():
        return (await stack.http.get(url)).json()["dead_letter_id"]

    await eventually(letter_id)
    answer = await stack.http.post(f"{stack.gateway}/v1/dead-letters/{await letter_id()}/replay", json={})
    return answer.raise_for_status().json()["notification_id"]


async def test_results_after_kills_bounces_and_replays(shared_email_world: EmailWorld) -> None:
    """Each notification counts once in its group, whatever dies and however often a report arrives."""
    world, stack, run = shared_email_world, shared_email_world.stack, secrets.token_hex(4)
    await stack.clear()
    await world.lead(normal="relay")
    fields = {"template_id": await world.template(category="marketing"), "variables": {}}
    addresses = [f"{run}-{number}@{domain}" for number in range(EACH) for domain in DOMAINS]
    gone, annoyed, leaving, staying, rejected, *_ = addresses
    await stack.faults(
        {"provider": "smtp", "match": rejected, "smtp_code": 554, "stage": "data"},
        {"provider": "smtp", "latency_s": 0.3},  # so that the kills come in the middle
    )
    ids = {address: await world.send(address, **fields) for address in addresses}
    await eventually(lambda: stack.inbox(to=gone))
    await asyncio.gather(stack.restart("email"), stack.restart("gateway"))
    for one in ids.values():
        await stack.wait_settled(one)

    await stack.faults()
    again = await replay(stack, ids[rejected])
    await report(world, gone, delivery_report(failure(gone)))
    await report(world, annoyed, delivery_report(complaint("abuse", annoyed), kind="feedback-report"))
    await stack.restart("gateway")
    for _ in range(2):
        await unsubscribe(stack, leaving, **{"List-Unsubscribe": "One-Click"})
    await unsubscribe(stack, staying, resume="yes")
    await world.until(ids[gone], ("bounced", "hard_bounce"))
    await world.until(ids[annoyed], ("delivered", "complained"))

    expected = defaultdict(Counter, other=Counter(unsubscribed=1))
    for address, own_id in [*ids.items(), (rejected, again)]:
        found = await stack.wait_settled(own_id)
        remarks = [reason for _, reason in steps_of(found)]
        expected[DOMAINS[address.partition("@")[2]]] += figures_of(found["status"], found["reason"], remarks)
    template_id, everything = fields["template_id"], sum(expected.values(), Counter())
    assert await groups_of(stack, template_id=template_id, split="mailbox_provider") == expected
    assert await groups_of(stack, template_id=template_id, split="category") == {"marketing": everything}
    assert await groups_of(stack, template_id=template_id, split="sender") == {"default": everything}
    assert [everything[name] for name in ("total", "sent", "bounced", "failed")] == [13, 11, 1, 1]


async def test_parts_by_country(stack: Stack) -> None:
    """A text message counts with its parts, in the country of its number."""
    template_id = f"template-{secrets.token_hex(4)}"
    template = {"id": template_id, "category": "general", "content": {"en": {"sms": {"text": "a" * 200}}}}
    (await stack.http.post(f"{stack.gateway}/v1/templates", json=template)).raise_for_status()
    phone = f"+44740012{secrets.randbelow(10_000):04}"
    sent = await stack.accept("sms", user_id=None, to=phone, template_id=template_id, variables={})
    await stack.wait_settled(sent)

    async def counted() -> bool:  # a delivery report can overtake the worker's report
        found = await groups_of(stack, template_id=template_id, split="country")
        return {name: counts["parts"] for name, counts in found.items()} == {"GB": 2}

    await eventually(counted)

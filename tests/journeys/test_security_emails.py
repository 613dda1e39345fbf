"""A bounce or a complaint does not lock a user out."""

import asyncio
import secrets

import pytest

from support.email_providers import WEBHOOK_KINDS
from support.email_world import POSTMARK_LOGIN, stranger
from support.polling import eventually
from tidings.kit.ids import now

pytestmark = pytest.mark.journey

DELIVERED = ("delivered", None)
SUPPRESSED = ("suppressed", "address_suppressed")
REQUIRED_PASSES = "complaint. An email of a required category would be sent"
OWN_LIST = "because the address is on its own suppression list"


@pytest.fixture(scope="module")
async def world(shared_email_world):
    """The system, with another provider in each lane, and their reports."""
    world = shared_email_world
    await world.lead(critical="sendgrid", normal="postmark", bulk="mailgun")

    async def all_ready():
        await world.report_to(f"{world.stack.gateway}/webhooks")
        return all(receiver["ready"] for receiver in (await world.receivers())["receivers"])

    await eventually(all_ready)
    return world


def someone(life):
    return f"{life}-{secrets.token_hex(4)}@example.com"


def request(address, category, **fields):
    content = {"email": {"subject": "Hello", "text": "Hello"}}
    return {
        "request_id": secrets.token_hex(8),
        "channel": "email",
        "to": address,
        "category": category,
        "content": content,
        **fields,
    }


async def send(world, address, category, **fields):
    body = request(address, category, **fields)
    response = await world.stack.http.post(f"{world.stack.gateway}/v1/notifications", json=body)
    return response.raise_for_status().json()["id"]


async def dry_run(world, address):
    url = f"{world.stack.gateway}/v1/notifications/dry-run"
    return (await world.stack.http.post(url, json=request(address, "security"))).json()["would"]


async def entry_of(world, address):
    response = await world.stack.http.get(f"{world.stack.gateway}/v1/suppressions", params={"email": address})
    (entry,) = response.json()["suppressions"]
    return entry


async def complain(world, address):
    """Post Postmark's complaint about an email of another tool, which shares the account."""
    (
        await world.stack.http.post(f"{world.stack.gateway}/v1/users", json={"email": address})
    ).raise_for_status()
    event = {"RecordType": "SpamComplaint", "MessageID": secrets.token_hex(8), "Email": address}
    login = (POSTMARK_LOGIN["username"], POSTMARK_LOGIN["password"])
    async with stranger() as postmark:
        await postmark.post(f"{world.stack.gateway}/webhooks/postmark", json=event, auth=login)
    await eventually(lambda: world.suppressed(address))


async def test_complaints_stop_only_optional_categories(world):
    """The recipient reports every email. The timeline and `explain` say what is still sent."""
    address = someone("complained")
    for category in ("marketing", "transactional", "security", "security", "transactional"):
        sent = await send(world, address, category)
        await world.until(sent, ("delivered", "complained"))
    explained = await world.stack.http.get(f"{world.stack.gateway}/v1/notifications/{sent}/explain")
    assert "a complaint does not stop required categories" in explained.text
    for category in ("marketing", "general"):
        found = await world.until(await send(world, address, category), SUPPRESSED)
        assert REQUIRED_PASSES in str(found["timeline"])
    assert await dry_run(world, address) == "send"


async def test_complaint_about_another_tools_email_stops_only_optional_categories(world):
    """The report names no notification."""
    address = someone("delivered")
    await complain(world, address)
    for category in ("security", "transactional"):
        await world.until(await send(world, address, category), DELIVERED)
    await world.until(await send(world, address, "marketing"), SUPPRESSED)


async def test_complaint_that_only_sendgrid_knows_stops_only_optional_categories(world):
    """SendGrid drops a newsletter. The next security email bypasses its list."""
    address = someone("dropped-complaint")
    await world.until(
        await send(world, address, "marketing", priority="critical"), ("bounced", "soft_bounce")
    )
    await world.until(await send(world, address, "security", priority="critical"), DELIVERED)
    await world.until(await send(world, address, "marketing"), SUPPRESSED)


async def test_one_security_email_is_tried_after_bounce(world):
    """Of simultaneous ones, one is sent. Dry runs agree, and use up nothing."""
    address = someone("bounced")
    await world.until(await send(world, address, "general"), ("bounced", "hard_bounce"))
    assert [await dry_run(world, address) for _ in range(2)] == ["send", "send"]
    ids = await asyncio.gather(*(send(world, address, "security") for _ in range(6)))
    states = [(await world.stack.wait_settled(one))["status"] for one in ids]
    assert states.count("suppressed") == 5
    assert len(await world.stack.inbox(to=address)) == 2
    assert await dry_run(world, address) == "not_send"


async def test_retry_is_the_same_try_and_test_keys_use_up_nothing(world):
    """The mail server first defers the email, and then delivers it."""
    address = someone("delivered")
    await world.lead(critical="sendgrid", normal="postmark", bulk="relay")
    fault = {"provider": "smtp", "times": 1, "match": address}
    await world.stack.faults(fault | {"smtp_code": 550, "text": "5.1.1 no such mailbox"})
    await world.until(await send(world, address, "general", priority="bulk"), ("failed", "recipient_refused"))
    test_key = {"Authorization": f"Bearer {world.stack.ready['test_api_key']}"}
    url = f"{world.stack.gateway}/v1/notifications"
    trial = (await world.stack.http.post(url, json=request(address, "security"), headers=test_key)).json()

    async def is_trial_delivered():
        read = await world.stack.http.get(f"{url}/{trial['id']}", headers=test_key)
        return read.json()["status"] == "delivered"

    await eventually(is_trial_delivered)
    await world.stack.faults(fault | {"smtp_code": 451, "text": "4.3.0 try again later"})
    found = await world.until(await send(world, address, "security", priority="bulk"), ("sent", None))
    assert "retrying" in {one["status"] for one in found["timeline"]}
    assert "next_try_at" in await entry_of(world, address)


async def bounced_at_relay(world):
    """An address that the relay of the bulk lane has rejected once."""
    address = someone("delivered")
    await world.lead(critical="sendgrid", normal="postmark", bulk="relay")
    fault = {"provider": "smtp", "match": address, "smtp_code": 550, "text": "5.1.1 no such mailbox"}
    await world.stack.faults(fault)
    await world.until(await send(world, address, "general", priority="bulk"), ("failed", "recipient_refused"))
    return address


async def test_email_that_no_provider_took_leaves_the_try(world):
    """It ends during the provider's outage, and the next security email is sent."""
    address = await bounced_at_relay(world)
    await world.stack.faults({"provider": "sendgrid", "match": address, "status": 503})
    first = await send(world, address, "security", priority="critical")

    async def has_failed_once():
        return "retrying" in {one["status"] for one in (await world.stack.notification(first))["timeline"]}

    async def is_cancelled():
        await world.stack.http.post(f"{world.stack.gateway}/v1/notifications/{first}/cancel")
        return (await world.stack.notification(first))["status"] == "cancelled"

    async def is_try_free():
        return await dry_run(world, address) == "send"

    await eventually(has_failed_once)
    await eventually(is_cancelled)
    await eventually(is_try_free)
    await world.stack.faults()
    await world.until(await send(world, address, "security"), DELIVERED)


async def has_fault_fired(world):
    (fault,) = (await world.stack.http.get(f"{world.stack.simulator}/api/faults")).json()["faults"]
    return fault["fired"] > 0


async def test_code_that_replaces_a_waiting_one_gets_the_try(world):
    """The worker still has the first email, because the mail server does not respond to its envelope."""
    address = await bounced_at_relay(world)
    await world.stack.faults({"provider": "smtp", "match": address, "hang": True})
    await send(world, address, "security", priority="bulk", replace_key="code")
    await eventually(lambda: has_fault_fired(world))
    second = await send(world, address, "security", priority="critical", replace_key="code")
    await world.until(second, DELIVERED)
    await world.stack.faults()


async def test_email_that_waits_after_a_throttle_leaves_the_try(world):
    """It can be cancelled while the worker waits for the provider, and the next one is sent at once."""
    address = await bounced_at_relay(world)
    await world.stack.faults({"provider": "sendgrid", "match": address, "status": 429, "retry_after": 20})
    first = await send(world, address, "security", priority="critical")

    async def is_cancelled():
        await world.stack.http.post(f"{world.stack.gateway}/v1/notifications/{first}/cancel")
        return (await world.stack.notification(first))["status"] == "cancelled"

    await eventually(lambda: has_fault_fired(world))
    await eventually(is_cancelled)
    await world.until(await send(world, address, "security"), DELIVERED)
    await world.stack.faults()


async def test_email_that_may_have_arrived_keeps_the_try(world):
    """The connection ends before the server responds to the body."""
    address = await bounced_at_relay(world)
    await world.stack.faults({"provider": "smtp", "match": address, "drop_response": True})
    tried = await send(world, address, "security", priority="bulk")

    async def is_in_doubt():
        timeline = (await world.stack.notification(tried))["timeline"]
        return "outcome_unknown" in {one.get("reason") for one in timeline}

    await eventually(is_in_doubt)
    assert await dry_run(world, address) == "not_send"
    await world.stack.faults()


async def test_rejected_address_uses_up_the_try(world):
    """The server has answered about the mailbox."""
    address = await bounced_at_relay(world)
    tried = await send(world, address, "security", priority="bulk")
    await world.until(tried, ("failed", "recipient_refused"))
    await world.until(await send(world, address, "security", priority="bulk"), SUPPRESSED)


async def test_try_bypasses_sendgrids_list_and_its_delivery_ends_the_entry(world):
    """The copies do not get the bypass."""
    address, copy = someone("dropped-bounce"), someone("dropped-complaint")
    await world.until(await send(world, address, "general", priority="critical"), ("bounced", "hard_bounce"))
    dropped_at = int(now().timestamp())
    # SendGrid's times are whole seconds, and only a later delivery ends an entry.
    await eventually(lambda: int(now().timestamp()) > dropped_at)
    tried = await send(world, address, "security", priority="critical", email={"cc": [copy]})
    await world.until(tried, DELIVERED)
    assert await world.suppressed(address) == []

    async def is_copy_dropped():
        return await world.suppressed(copy) == ["complaint"]

    await eventually(is_copy_dropped)


async def test_confirmation_ends_a_bounce_without_delivery_reports(world):
    """The verification email goes through a plain SMTP server. The receipt follows the confirmation."""
    address = await bounced_at_relay(world)
    await world.stack.faults()
    await world.until(await send(world, address, "security", priority="bulk"), ("sent", None))
    account = {"external_id": address, "email": address, "confirmed": True}
    response = await world.stack.http.post(f"{world.stack.gateway}/v1/users/identify", json=account)
    assert "Tidings-Warning" not in response.raise_for_status().headers
    await world.until(await send(world, address, "transactional", priority="bulk"), ("sent", None))


async def import_bounce(world, address):
    response = await world.stack.http.post(
        f"{world.stack.gateway}/v1/users/import",
        params={"means": "bounces"},
        content=f"email\n{address}\n",
        headers={"Content-Type": "text/csv"},
    )
    response.raise_for_status()


async def test_receipt_bypasses_sendgrids_list_and_ends_an_imported_bounce(world):
    """The newsletter before it is stopped, and its timeline says what would be sent."""
    address = someone("dropped-bounce")
    await import_bounce(world, address)
    found = await world.until(await send(world, address, "marketing"), SUPPRESSED)
    assert "hard_bounce. An email of a required category would be sent" in str(found["timeline"])
    url = f"{world.stack.gateway}/v1/notifications/dry-run"
    tried = await world.stack.http.post(url, json=request(address, "transactional"))
    assert "an imported bounce does not stop required categories" in tried.text
    await world.until(await send(world, address, "transactional", priority="critical"), DELIVERED)
    assert await world.suppressed(address) == []


async def test_receipt_that_bounces_after_an_imported_bounce_stops_the_next(world):
    """The entry then allows one security email a day."""
    address = someone("bounced")
    await import_bounce(world, address)
    await world.until(await send(world, address, "transactional"), ("bounced", "hard_bounce"))
    assert (await entry_of(world, address))["allows"] == "one_security_a_day"
    await world.until(await send(world, address, "transactional"), SUPPRESSED)


async def test_copy_of_security_email_gets_no_exception(world):
    """The copy does not use up the try of its address."""
    address, copy = someone("delivered"), someone("bounced")
    await world.until(await send(world, copy, "general"), ("bounced", "hard_bounce"))
    await world.until(await send(world, address, "security", email={"cc": [copy]}), DELIVERED)
    assert len(await world.stack.inbox(to=copy)) == 1
    assert "next_try_at" not in await entry_of(world, copy)


@pytest.mark.parametrize("category", ["security", "transactional"])
async def test_complaint_bypasses_sendgrids_list(world, category):
    """The entry stays, although the email is delivered."""
    address = someone("dropped-complaint")
    await complain(world, address)
    await world.until(await send(world, address, category, priority="critical"), DELIVERED)
    assert (await entry_of(world, address))["allows"] == "required"


@pytest.mark.parametrize("kind", [one for one in WEBHOOK_KINDS if one != "sendgrid"])
async def test_providers_own_list_is_explained_and_widens_nothing(world, kind):
    """The timeline and the advice name the remedy, and the next security email is tried too."""
    await world.lead(critical="sendgrid", normal="postmark", bulk=kind)
    address = someone("inactive" if kind == "postmark" else "dropped-complaint")
    await complain(world, address)
    step = ("failed", "recipient_refused") if kind == "postmark" else ("bounced", "soft_bounce")
    for _ in range(2):
        sent = await send(world, address, "security", priority="bulk")
        found = await world.until(sent, step)
        (detail,) = (one["detail"] for one in found["timeline"] if one["status"] == step[0])
        assert OWN_LIST in detail
        assert kind in detail.lower()
    explained = await world.stack.http.get(f"{world.stack.gateway}/v1/notifications/{sent}/explain")
    assert "provider's own suppression list" in explained.text
    assert (await entry_of(world, address))["allows"] == "required"

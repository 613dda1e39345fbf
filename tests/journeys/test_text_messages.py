"""Text messages from the request to the phone: one-time passwords, opt-outs and fraud."""

import secrets
from collections import Counter
from uuid import UUID

import pytest

from journeys.devices import person_with
from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.secrets import HIDDEN
from tidings.contracts.users import NewUser
from tidings.sms.providers.gateway.reports import report_url

pytestmark = pytest.mark.journey

# The token and its provider are in src/tidings/cli/up/sms-providers.toml.
WEBHOOK = "/webhooks/sms/simulator?token=reports-of-the-simulator"
UNREGISTERED = {"provider": "fcm", "token": "unregistered-phone"}


def british():
    """A British number that no other test uses."""
    return f"+44798{secrets.randbelow(10**7):07}"


async def send(stack, **fields):
    """Send a one-time password; returns the accepted notification."""
    content = {"push": {"title": "Your code is 417 302"}, "sms": {"text": "Your code is 417 302"}}
    request = {"request_id": secrets.token_hex(8), "channel": "sms", "priority": "critical"}
    request |= {"category": "general", **fields}
    channels = {request["channel"], request.get("fallback", request)["channel"]}
    request["content"] = {channel: content[channel] for channel in channels}
    answer = await stack.http.post(f"{stack.gateway}/v1/notifications", json=request)
    assert answer.status_code == 202, answer.text
    return answer.json()


async def texts_to(stack, phone):
    """The text messages on a phone."""
    answer = await stack.http.get(f"{stack.simulator}/api/sms", params={"to": phone})
    return answer.raise_for_status().json()["messages"]


@pytest.mark.parametrize(
    ("confidential", "words"), [(False, "2 parts, because of `ê`"), (True, "2 parts")], ids=["open", "secret"]
)
async def test_dry_run_shows_the_parts(stack, confidential, words):
    """A dry run shows the number of parts and the reason, but no character of a secret text."""
    content = {"sms": {"text": "Bienvenue à la fête, " + "." * 80}}
    request = {
        "request_id": secrets.token_hex(8),
        "channel": "sms",
        "to": british(),
        "category": "general",
        "content": content,
    }
    answer = await stack.http.post(
        f"{stack.gateway}/v1/notifications",
        params={"dry_run": True},
        json=request | {"confidential": confidential},
    )
    (channel,) = answer.raise_for_status().json()["channels"]
    (rendered,) = [step for step in channel["steps"] if step["step"] == "render"]
    assert rendered["detail"] == words


@pytest.mark.up
async def test_password_after_worker_was_killed(stack):
    """If push fails, the password comes as one text message, although the SMS service is killed meanwhile."""
    phone = british()
    user_id = await person_with(stack, UNREGISTERED, phone=phone)
    killed = stack.kill("sms")
    fallback = {"channel": "sms", "after_seconds": 86_400}
    push = await send(stack, channel="push", user_id=user_id, fallback=fallback)
    text = await stack.wait_settled(push["others"][0]["id"])
    assert (await stack.notification(push["id"]))["reason"] == "recipient_refused"
    assert text["status"] in {"sent", "delivered"}
    assert [one["text"] for one in await texts_to(stack, phone)] == ["Your code is 417 302"]
    assert stack.service_pid("sms") != killed


@pytest.mark.up
async def test_password_while_worker_is_killed(stack):
    """If the service is killed between the text message and its response, the message is not sent twice."""
    phone = british()
    fault = {"provider": "sms-gateway", "match": phone, "slow_answer_s": 600, "reports": "never"}
    await stack.faults(fault)
    notification_id = (await send(stack, to=phone))["id"]

    async def has_arrived():
        return len(await texts_to(stack, phone)) == 1

    await eventually(has_arrived)
    stack.kill("sms")
    ended = await stack.wait_settled(notification_id)
    assert (ended["status"], ended["reason"]) == ("failed", "outcome_unknown")
    assert await has_arrived()


async def test_rejected_text_does_not_count_towards_the_cap(stack):
    """If a number got too many texts, a rejected one takes no place in the frequency cap."""
    first, second = british(), british()
    user_id = await person_with(stack, phone=first)
    caps = {"frequency_caps": [{"most": 5, "per": "day"}]}
    preferences = f"{stack.gateway}/v1/users/{user_id}/preferences"
    (await stack.http.put(preferences, json=caps)).raise_for_status()

    async def end_of_next():
        sent = await send(stack, user_id=user_id, priority="normal")
        return (await stack.wait_settled(sent["id"]))["reason"]

    assert [await end_of_next() for _ in range(5)] == [None] * 4 + ["number_limit"]
    moved = await stack.http.patch(f"{stack.gateway}/v1/users/{user_id}", json={"phone": second})
    moved.raise_for_status()
    assert [await end_of_next() for _ in range(2)] == [None, "frequency_capped"]


async def test_code_arrives_after_many_updates(stack):
    """Ordinary text messages cannot use up a number's hour, and codes cannot exceed it."""
    phone, ends = british(), []
    for priority in ["normal"] * 5 + ["critical"] * 2:
        sent = await send(stack, to=phone, priority=priority)
        ends.append((await stack.wait_settled(sent["id"]))["reason"])
    assert ends == [None] * 4 + ["number_limit", None, "number_limit"]


async def test_dry_run_of_a_broadcast_to_other_countries(stack):
    """The dry run warns if more recipients are in unlisted countries than a broadcast may reach in a day."""
    group = f"canada-{secrets.token_hex(4)}"
    for last in range(71):
        user = {"phone": f"+1416234{5000 + last}", "attributes": {"group": group}}
        (
            await stack.http.put(f"{stack.gateway}/v1/users/external/{group}-{last}", json=user)
        ).raise_for_status()
    audience = {"name": group, "filter": {"field": "attributes.group", "is": group}}
    (await stack.http.put(f"{stack.gateway}/v1/audiences/{group}", json=audience)).raise_for_status()
    notification = {"channel": "sms", "category": "marketing", "content": {"sms": {"text": "New coats"}}}
    answer = await stack.http.post(
        f"{stack.gateway}/v1/broadcasts",
        json={"audience": group, "notification": notification, "dry_run": True},
    )
    warnings = {one["code"]: one["message"] for one in answer.raise_for_status().json()["warnings"]}
    assert "(CA: 71)" in warnings["waits_for_budget"]


async def test_unsent_texts_do_not_use_up_the_limit(stack):
    """If a provider has rejected six codes for a number, the next one is still sent."""
    phone = british()
    await stack.faults({"provider": "sms-gateway", "match": phone, "status": 400})
    ends = [await stack.wait_settled((await send(stack, to=phone))["id"]) for _ in range(6)]
    assert [end["reason"] for end in ends] == ["content_refused"] * 6
    await stack.faults()
    end = await stack.wait_settled((await send(stack, to=phone))["id"])
    assert (end["reason"], len(await texts_to(stack, phone))) == (None, 1)


async def test_stop_and_start(stack):
    """After STOP, not even passwords are sent to the number, until its owner sends START."""
    phone = british()

    async def answer(text):
        reply = {"from": phone, "text": text}
        (await stack.http.post(f"{stack.simulator}/api/sms/replies", json=reply)).raise_for_status()

    async def is_suppressed():
        listed = await stack.http.get(f"{stack.gateway}/v1/suppressions", params={"phone": phone})
        return [one["reason"] for one in listed.raise_for_status().json()["suppressions"]] == ["stopped"]

    async def is_free():
        return not await is_suppressed()

    async def end_of_next():
        return await stack.wait_settled((await send(stack, to=phone))["id"])

    assert (await end_of_next())["status"] in {"sent", "delivered"}
    await answer("Stop")
    await eventually(is_suppressed)
    assert (await end_of_next())["reason"] == "address_suppressed"
    await answer("START")
    await eventually(is_free)
    assert (await end_of_next())["status"] in {"sent", "delivered"}
    assert len(await texts_to(stack, phone)) == 2


async def test_repeated_start_does_not_end_a_later_stop(stack):
    """If a gateway repeats START after a STOP, the number stays suppressed."""
    phone = british()

    async def listed(name):
        found = await stack.http.get(f"{stack.gateway}/v1/{name}", params={"phone": phone})
        return found.raise_for_status().json()[name]

    async def receive(text, message_id):
        marker = secrets.token_hex(8)
        # A request's opt-outs are applied before its other replies are kept.
        replies = [{"from": phone, "text": text, "message_id": message_id}]
        replies.append({"from": phone, "text": marker})
        (await stack.http.post(f"{stack.gateway}{WEBHOOK}", json=replies)).raise_for_status()

        async def is_applied():
            is_kept = marker in [one["text"] for one in await listed("replies")]
            return is_kept and bool(await listed("suppressions")) == (text == "STOP" or is_stopped)

        await eventually(is_applied)

    is_stopped = False
    await receive("STOP", "s0")
    await receive("START", "s1")
    await receive("STOP", "s2")
    is_stopped = True
    await receive("START", "s1")
    end = await stack.wait_settled((await send(stack, to=phone))["id"])
    assert end["reason"] == "address_suppressed"
    for reply in await listed("replies"):
        (await stack.http.delete(f"{stack.gateway}/v1/replies/{reply['id']}")).raise_for_status()


async def test_test_key_has_no_access_to_replies(stack):
    """A test key finds no reply in an export, and cannot delete one."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        user = await tidings.users.add(NewUser(phone=british()))
    new = {"name": "replies", "role": "operator", "mode": "test"}
    key = (await stack.http.post(f"{stack.gateway}/v1/api-keys", json=new)).raise_for_status().json()
    test_key = {"Authorization": f"Bearer {key['key']}"}
    await stack.http.post(f"{stack.gateway}{WEBHOOK}", json={"from": user.phone, "text": "Hello"})

    async def exported(headers=None):
        export = await stack.http.get(f"{stack.gateway}/v1/users/{user.id}/export", headers=headers)
        return export.raise_for_status().json().get("replies", [])

    await eventually(exported)
    assert await exported(test_key) == []
    url = f"{stack.gateway}/v1/replies/{(await exported())[0]['id']}"
    assert (await stack.http.delete(url, headers=test_key)).status_code == 403
    assert (await stack.http.delete(url)).status_code == 204


async def test_report_does_not_show_a_secret(stack):
    """If a delivery report quotes a password, the timeline shows dots."""
    _, end = await with_password(stack, "{{ password }} is your password", "Sesame")
    report = {"status": "failed", "error": "Filtered: Sesame is your password"}
    url = report_url(f"{stack.gateway}/webhooks/sms/simulator", "reports-of-the-simulator", UUID(end["id"]))
    (await stack.http.post(url, json=report)).raise_for_status()

    async def details():
        timeline = (await stack.notification(end["id"]))["timeline"]
        return [event["detail"] for event in timeline if event["status"] == "bounced"]

    await eventually(details)
    assert await details() == [f"failed Filtered: {HIDDEN} is your password"]


async def test_block_list_of_a_provider(stack):
    """If a provider says that the recipient has opted out, Tidings sends nothing more to the number."""
    phone = british()
    await stack.faults({"provider": "sms-gateway", "match": phone, "error": "Opted out"})
    ends = [await stack.wait_settled((await send(stack, to=phone))["id"]) for _ in range(2)]
    assert [end["reason"] for end in ends] == ["recipient_refused", "address_suppressed"]


@pytest.mark.parametrize("reports", ["early", "twice"])
async def test_reports_at_odd_times(stack, reports):
    """A report that arrives before the response, or twice, leads to one text message that was delivered."""
    phone = british()
    await stack.faults({"provider": "sms-gateway", "match": phone, "reports": reports})
    notification_id, found = (await send(stack, to=phone))["id"], {}

    async def is_delivered():
        found.update(await stack.notification(notification_id))
        return {"sent", "delivered"} <= {event["status"] for event in found["timeline"]}

    await eventually(is_delivered)
    assert found["status"] == "delivered"
    assert [event["status"] for event in found["timeline"]].count("delivered") == 1
    assert len(await texts_to(stack, phone)) == 1


async def test_named_sender(stack):
    """The names of a category's sender come before the provider's."""
    sender = {"address": "shop@tidings.example", "name": "Shop", "sms": {"GB": "Shop"}}
    for path, body in {
        "senders/sms-shop": sender,
        "categories/sms-shop": {"name": "Shop", "sender": "sms-shop"},
    }.items():
        answer = await stack.http.put(f"{stack.gateway}/v1/{path}", json=body)
        assert answer.is_success, answer.text
    phone = british()
    await stack.wait_settled((await send(stack, to=phone, category="sms-shop"))["id"])
    assert [one["from"] for one in await texts_to(stack, phone)] == ["Shop"]


@pytest.mark.parametrize(
    ("digit", "status"), [(1, "failed"), (3, "failed"), (4, "failed"), (6, "delivered"), (9, "failed")]
)
async def test_magic_numbers(stack, digit, status):
    """The last digit of a magic number selects the outcome, and no phone gets a message."""
    phone = f"+1500555000{digit}"
    accepted = await send(stack, to=phone)

    async def has_ended():
        return (await stack.notification(accepted["id"]))["status"] == status

    await eventually(has_ended)
    assert await texts_to(stack, phone) == []


@pytest.mark.up
async def test_sign_ups_with_numbers_of_one_prefix(stack):
    """At most 100 a day get a password, and the metric of the alert grows."""

    async def neighbours():
        metrics = await stack.http.get(f"{stack.ready['services']['sms']['url']}/metrics")
        lines = metrics.raise_for_status().text.splitlines()
        return sum(
            float(line.split()[1]) for line in lines if line.startswith("tidings_sms_neighbours_total")
        )

    before, prefix = await neighbours(), f"+234803{secrets.randbelow(1000):03}"
    requests = [
        {
            "request_id": number,
            "channel": "sms",
            "to": number,
            "category": "general",
            "content": {"sms": {"text": "417 302"}},
        }
        for number in (f"{prefix}{last:04}" for last in range(120))
    ]
    answer = await stack.http.post(
        f"{stack.gateway}/v1/notifications/batch", json={"notifications": requests}
    )
    ids = [one["id"] for one in answer.raise_for_status().json()["items"]]
    ends = Counter([(await stack.wait_settled(one))["reason"] for one in ids])
    assert ends.keys() <= {None, "country_limit"}
    assert ends[None] <= 100
    assert ends["country_limit"] >= 20
    assert await neighbours() - before > 20


async def with_password(stack, text, password):
    """Send a secret password to a new number; returns the number and the settled notification."""
    name, phone = f"password-{secrets.token_hex(4)}", british()
    template = {
        "id": name,
        "category": "general",
        "content": {"en": {"sms": {"text": text}}},
        "schema": {"type": "object", "properties": {"password": {"type": "string", "writeOnly": True}}},
        "sample": {"password": "x"},
    }
    (await stack.http.post(f"{stack.gateway}/v1/templates", json=template)).raise_for_status()
    request = {"request_id": name, "channel": "sms", "to": phone, "template_id": name}
    answer = await stack.http.post(
        f"{stack.gateway}/v1/notifications", json=request | {"variables": {"password": password}}
    )
    return phone, await stack.wait_settled(answer.raise_for_status().json()["id"])


@pytest.mark.parametrize("password", ["k7`Qm2x", "k7\u2019Qm\u20132x"], ids=["backtick", "typographic"])
async def test_secret_arrives_unchanged(stack, password):
    """No character of a secret is replaced to make the text cheaper."""
    phone, _ = await with_password(stack, "Password: {{ password }}", password)
    assert [one["text"] for one in await texts_to(stack, phone)] == [f"Password: {password}"]


async def test_too_long_text_shows_no_letter_of_a_secret(stack):
    """The error names the cause, but no character of a variable."""
    _, end = await with_password(stack, "x" * 200 + " {{ password }}", "\u0436\u0443\u043a42")
    assert end["reason"] == "render_failed"
    assert "A variable contains characters outside the GSM alphabet" in str(end)
    assert not set("\u0436\u0443\u043a") & set(str(end))

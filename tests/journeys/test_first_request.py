"""A newcomer's first requests, on embedded and on real servers."""

from functools import partial

import httpx
import pytest

from journeys.devices import person_with
from support.commands import run_command
from support.polling import eventually
from support.stack import Stack

pytestmark = pytest.mark.journey


@pytest.mark.smoke
async def test_email_arrives(world: Stack) -> None:
    """An accepted email is in the inbox, and its timeline leads from accepted to sent."""
    notification_id = await world.accept(request_id="first-email")
    settled = await world.wait_settled(notification_id)
    assert [step["status"] for step in settled["timeline"]] == ["accepted", "queued", "sent"]
    assert settled["timeline"][-1]["detail"].startswith("250 ")
    (email,) = await world.inbox()
    assert (email["to"], email["subject"]) == (["ada@example.com"], "Welcome, Ada")
    assert "https://example.com/start" in email["text"]
    assert notification_id in email["message_id"]


@pytest.mark.smoke
async def test_push_arrives(world: Stack) -> None:
    """An accepted push notification reaches FCM with the seeded user's token."""
    settled = await world.wait_settled(await world.accept("push", request_id="first-push"))
    assert settled["status"] == "sent"
    (push,) = await world.pushes()
    assert push["message"]["notification"]["title"] == "Welcome, Ada"
    assert push["message"]["data"]["link"] == "https://example.com/start"
    assert settled["timeline"][-1]["provider_ref"] == push["name"]


@pytest.mark.smoke
async def test_text_message_arrives(stack: Stack) -> None:
    """An accepted text message reaches the user's phone."""
    user_id = await person_with(stack, phone="+447911123456")
    await _send(stack, "sms", user_id, text="Your table is ready")
    (message,) = (await stack.http.get(f"{stack.simulator}/api/sms")).json()["messages"]
    assert (message["to"], message["text"]) == ("+447911123456", "Your table is ready")


@pytest.mark.smoke
async def test_chat_message_arrives(stack: Stack) -> None:
    """An accepted chat message is posted to the user's destination."""
    user_id, address = await person_with(stack), f"{stack.simulator}/chat/webhook/first-chat-message"
    destination = {"provider": "webhook", "address": address}
    added = await stack.http.post(f"{stack.gateway}/v1/users/{user_id}/destinations", json=destination)
    assert added.is_success, added.text
    await _send(stack, "chat", user_id, title="Your table is ready")
    posted = await stack.http.get(f"{stack.simulator}/api/chat", params={"address": address})
    (message,) = posted.json()["messages"]
    assert "Your table is ready" in message["text"]


@pytest.mark.smoke
async def test_inbox_message_arrives(stack: Stack) -> None:
    """The user reads an accepted message in their inbox, with a token of their own."""
    user_id = await person_with(stack)
    await _send(stack, "inbox", user_id, title="Your table is ready")
    token = await stack.http.post(f"{stack.gateway}/v1/tokens", json={"recipient": {"user_id": user_id}})
    headers = {"Authorization": f"Bearer {token.json()['access_token']}"}
    (item,) = (await stack.http.get(f"{stack.gateway}/v1/inbox", headers=headers)).json()["items"]
    assert item["title"] == "Your table is ready"


async def _send(stack: Stack, channel: str, user_id: str, **content: str) -> None:
    """Send content without a template, and wait until it has left."""
    request = {
        "request_id": user_id,
        "channel": channel,
        "user_id": user_id,
        "category": "general",
        "content": {channel: content},
    }
    accepted = await stack.http.post(f"{stack.gateway}/v1/notifications", json=request)
    assert accepted.status_code == httpx.codes.ACCEPTED, accepted.text
    settled = await stack.wait_settled(accepted.json()["id"])
    assert settled["status"] in {"sent", "delivered"}, settled


async def test_repeated_request(world: Stack) -> None:
    """It returns the same id, marked as a replay, and sends nothing."""
    first = await world.post_notification(request_id="twice")
    again = await world.post_notification(request_id="twice")
    assert again.status_code == httpx.codes.ACCEPTED
    assert again.json() == first.json()
    assert again.headers["Idempotent-Replayed"] == "true"
    assert "Idempotent-Replayed" not in first.headers
    await world.wait_settled(first.json()["id"])
    assert len(await world.inbox()) == 1


async def test_request_id_of_another_request(world: Stack) -> None:
    """It is rejected, and the error names the notification that has the id."""
    first = await world.accept(request_id="reused")
    other = await world.post_notification(request_id="reused", variables={"name": "Bob", "link": "https://b"})
    assert other.status_code == httpx.codes.UNPROCESSABLE_ENTITY
    assert other.json()["code"] == "idempotency_key_reused"
    assert first in other.json()["detail"]


async def test_finding_by_request_id(world: Stack) -> None:
    """A caller without the response can find the notification."""
    notification_id = await world.accept(request_id="look-me-up")
    answer = await world.http.get(f"{world.gateway}/v1/notifications", params={"request_id": "look-me-up"})
    assert [found["id"] for found in answer.json()["notifications"]] == [notification_id]


async def test_new_user_and_template(world: Stack) -> None:
    """After they were created through the gateway, the next notification can use them."""
    user = await world.http.post(
        f"{world.gateway}/v1/users", json={"name": "Grace", "email": "grace@example.com", "locale": "pt-BR"}
    )
    template = {
        "id": "goodbye",
        "category": "general",
        "content": {
            "en": {"email": {"subject": "Bye {{ name }}", "text": "So long"}},
            "pt": {"email": {"subject": "Tchau {{ name }}", "text": "Até logo"}},
        },
    }
    made = await world.http.post(f"{world.gateway}/v1/templates", json=template)
    assert (user.status_code, made.status_code) == (201, 201)
    await world.wait_settled(
        await world.accept(
            request_id="goodbye",
            user_id=user.json()["id"],
            template_id="goodbye",
            variables={"name": "Grace"},
        )
    )
    (email,) = await world.inbox(to="grace@example.com")
    assert email["subject"] == "Tchau Grace"


@pytest.mark.up
async def test_api_key_for_all_services(world: Stack) -> None:
    """The user and template services accept the API key too, and no other key."""
    for service, path in (("users", f"/users/{world.ready['user_id']}"), ("templates", "/templates/welcome")):
        url = world.ready["services"][service]["url"] + path
        assert (await world.http.get(url)).status_code == httpx.codes.OK
        stranger = await world.http.get(url, headers={"Authorization": "Bearer tdg_live_" + "x" * 40})
        assert stranger.json()["code"] == "unknown_api_key"


@pytest.mark.up
async def test_health_metrics_and_description(world: Stack) -> None:
    """Each of the five services has these pages."""
    for entry in world.ready["services"].values():
        await eventually(partial(_passes, world, f"{entry['url']}/health/ready"))
        assert (await world.http.get(f"{entry['url']}/health/live")).json()["status"] == "pass"
        assert "tidings_http_request_seconds" in (await world.http.get(f"{entry['url']}/metrics")).text
        described = await world.http.get(f"{entry['url']}/schema/openapi.json")
        assert described.json()["openapi"].startswith("3.1")


async def _passes(world: Stack, url: str) -> bool:
    """Whether every check passes within two seconds."""
    ready = (await world.http.get(url)).json()
    assert all(check["ms"] >= 0 for check in ready["checks"].values())
    return bool(ready["status"] == "pass")


@pytest.mark.up
async def test_send_command_waits(world: Stack) -> None:
    """`tidings send --wait` succeeds once the notification is finished, and shows its timeline."""
    code, shown = await run_command(
        *("send", "--home", str(world.home), "--channel", "email", "--user", world.ready["user_id"]),
        *("--template", "welcome", "--var", "name=Ada", "--var", "link=https://example.com", "--wait"),
    )
    assert code == 0, shown
    assert "sent" in shown


@pytest.mark.up
async def test_ids_for_tracing_in_the_log(world: Stack) -> None:
    """The worker's log line contains the request's correlation id and trace id."""
    trace_id = "4bf92f3577b34da6a3ce929d0e0e4736"
    answer = await world.http.post(
        f"{world.gateway}/v1/notifications",
        json=world.request(request_id="traced"),
        headers={"X-Correlation-ID": "traced-42", "traceparent": f"00-{trace_id}-00f067aa0ba902b7-01"},
    )
    assert answer.headers["X-Correlation-ID"] == "traced-42"
    await world.wait_settled(answer.json()["id"])
    log = world.home / "logs" / "email.log"

    def logged() -> bool:
        lines = [line for line in log.read_text().splitlines() if '"traced-42"' in line]
        return any('"event":"delivery"' in line and trace_id in line for line in lines)

    await eventually(logged)
    assert "ada@example.com" not in log.read_text()

"""`GET /v1/notifications/{id}/explain`: the reasons for a notification's state."""

import re
from datetime import datetime, timedelta
from typing import Any

import asyncpg
import httpx

from delivery.outside import misbehave
from delivery.situations import LONG, no_address, preferences, suppressed
from gateway.conftest import OpenGateway
from gateway.email_service import EmailService, Followed
from simulator.running import Simulator
from support.polling import eventually
from support.ports import free_port
from support.world import World
from tidings.kit.ids import new_id, now

BY_PUSH = {"channel": "push", "variables": {"name": "Ada", "link": "https://example.com"}}
# While the user service is down, the gateway accepts any category.
_AS_IF_UNCHECKED = """
update notifications set message = jsonb_set(message, '{content,category}', to_jsonb($2::text)),
    send_at = now(), dispatch_at = now()
where id = $1
"""


async def accept(client: httpx.AsyncClient, body: dict[str, Any]) -> str:
    """The id of a notification that was accepted."""
    answer = await client.post("/v1/notifications", json=body)
    assert answer.status_code == 202, answer.text
    return str(answer.json()["id"])


def steps_of(explanation: dict[str, Any], name: str) -> list[dict[str, Any]]:
    return [step for step in explanation["steps"] if step["step"] == name]


async def test_explaining_a_sent_email(
    caller: httpx.AsyncClient, body: dict[str, Any], explained: Followed
) -> None:
    """One ordered list leads from the API key that sent it to the provider that accepted it."""
    explanation = await explained(caller, await accept(caller, body))
    names = [step["step"] for step in explanation["steps"]]
    assert names[:3] == ["accepted", "template", "dispatch"]
    assert names[-3:] == ["claim", "provider", "status"]
    accepted, template, dispatch, *_, status = explanation["steps"]
    assert accepted["detail"].startswith("from `")
    assert template["detail"] == "welcome, version 1"
    assert dispatch["detail"] == "to the email service, with the priority normal"
    assert (status["status"], status["provider"], status["attempt"]) == ("sent", "smtp", 1)
    assert explanation["settled"]
    assert explanation["summary"].startswith("It was sent: smtp accepted it at ")
    assert explanation["summary"].endswith("Z.")
    assert (explanation["waits_for"], explanation["until"]) == (None, None)
    times = [step["at"] for step in explanation["steps"]]
    assert times == sorted(times)


async def test_explaining_quiet_hours(
    caller: httpx.AsyncClient, world: World, body: dict[str, Any], explained: Followed
) -> None:
    """At night, the last step says that the notification waits for the end of the quiet hours."""
    await world.users.http.patch(f"/users/{body['user_id']}", json={"time_zone": "UTC"})
    await preferences(quiet_hours=LONG)(world, body["user_id"])
    explanation = await explained(caller, await accept(caller, body))
    assert (explanation["status"], explanation["reason"], explanation["settled"]) == (
        "parked",
        "quiet_hours",
        False,
    )
    assert "quiet hours end at" in explanation["waits_for"]
    assert explanation["until"] == explanation["steps"][-1]["until"]
    assert datetime.fromisoformat(explanation["until"]) > now()
    assert explanation["summary"].startswith("It is waiting until ")


async def test_explaining_an_unknown_category(
    caller: httpx.AsyncClient, world: World, body: dict[str, Any], explained: Followed, admin: asyncpg.Pool
) -> None:
    """If an opt-out stops a misspelt category, the advice names the category instead of the user's choice."""
    await preferences(email=False)(world, body["user_id"])
    inline = {name: value for name, value in body.items() if name not in {"template_id", "variables"}}
    inline |= {"content": {"email": {"subject": "Reset", "text": "Reset"}}, "confidential": True}
    for category, advice in (("transactionl", "`transactionl` does not exist"), ("marketing", "has chosen")):
        later = {"category": "marketing", "send_at": (now() + timedelta(hours=1)).isoformat()}
        one = await accept(caller, inline | later | {"request_id": str(new_id())})
        await admin.execute(_AS_IF_UNCHECKED, one, category)
        explanation = await explained(caller, one, lambda now: now["settled"])
        assert (explanation["reason"], advice in explanation["advice"]) == ("channel_switched_off", True)


async def test_explaining_deleted_content(
    caller: httpx.AsyncClient, world: World, body: dict[str, Any], explained: Followed
) -> None:
    """Only the application can send a confidential email again. The advice and a repeat both say so."""
    await suppressed(world, body["user_id"])
    inline = {name: value for name, value in body.items() if name not in {"template_id", "variables"}}
    inline |= {"content": {"email": {"subject": "Reset", "text": "Reset"}}, "confidential": True}
    one = await accept(caller, inline | {"category": "general"})
    assert "with a new `request_id`" in (await explained(caller, one))["advice"]
    assert (
        "with a new `request_id`" in (await caller.post(f"/v1/notifications/{one}/repeat")).json()["detail"]
    )


async def test_explaining_each_attempt(
    caller: httpx.AsyncClient, outside: Simulator, body: dict[str, Any], address: str, explained: Followed
) -> None:
    """The list contains the outage, the delay with the provider's response, and the successful attempt."""
    await misbehave(outside, {"smtp_code": 451, "text": "4.3.0 Disk trouble", "times": 1, "match": address})
    explanation = await explained(caller, await accept(caller, body), lambda now: now["settled"])
    providers = steps_of(explanation, "provider")
    assert [(one["attempt"], one["detail"]) for one in providers] == [(1, "smtp: outage"), (2, "smtp: taken")]
    retried, sent = steps_of(explanation, "status")
    assert (retried["verdict"], retried["status"]) == ("waits", "retrying")
    assert "Disk trouble" in retried["detail"]
    assert retried["until"] is not None
    assert (sent["attempt"], sent["status"]) == (2, "sent")
    assert [one["detail"] for one in steps_of(explanation, "ledger")] == ["nothing was sent before"]


async def test_failure_and_replay_link_to_each_other(
    caller: httpx.AsyncClient, world: World, body: dict[str, Any], explained: Followed
) -> None:
    """A failed notification names its dead letter and its replay, and the replay names the original."""
    await no_address(world, body["user_id"])
    failed = await accept(caller, body)
    # The report and the dead letter arrive through different queues.
    explanation = await explained(
        caller, failed, lambda now: now["settled"] and now["dead_letter_id"] is not None
    )
    assert explanation["summary"] == ("It was not sent: The user has no email address (no_email_address).")
    assert steps_of(explanation, "dead_letter")[0]["detail"] == f"kept as {explanation['dead_letter_id']}"
    answer = await caller.post(f"/v1/dead-letters/{explanation['dead_letter_id']}/replay")
    assert answer.is_success, answer.text
    explanation = await explained(caller, failed, lambda now: now["replays"] != [])
    replay = await explained(caller, explanation["replays"][0])
    assert replay["replay_of"] == failed
    assert steps_of(replay, "replay")[0]["detail"] == f"sends {failed} again"


async def test_scheduled_notification(
    caller: httpx.AsyncClient, body: dict[str, Any], explained: Followed
) -> None:
    """A scheduled notification waits for its time, without any further decisions."""
    later = now() + timedelta(hours=1)
    notification_id = await accept(caller, body | {"send_at": later.isoformat()})
    explanation = await explained(caller, notification_id)
    assert (explanation["status"], explanation["waits_for"]) == ("scheduled", "its scheduled time")
    assert datetime.fromisoformat(explanation["until"]) == later
    assert [step["step"] for step in explanation["steps"]] == ["accepted", "template", "schedule"]


async def test_queued_notification_waits_for_its_channel(
    caller: httpx.AsyncClient, body: dict[str, Any], explained: Followed
) -> None:
    """A queued notification names the service that sends it, how many are ahead of it, and no queue."""
    several = [body | BY_PUSH | {"request_id": str(new_id())} for _ in range(25)]
    answer = await caller.post("/v1/notifications/batch", json={"notifications": several})
    assert answer.is_success, answer.text
    pushed = await accept(caller, body | BY_PUSH)
    explanation = await explained(
        caller, pushed, lambda now: now["status"] == "queued" and "ahead" in now["summary"]
    )
    assert re.fullmatch(
        r"It is waiting for the push service to send it\. About \d+ other notifications on this channel are "
        r"ahead of it\.",
        explanation["summary"],
    )
    assert explanation["reason"] is None


async def test_queued_notification_names_a_service_that_is_down(
    open_gateway: OpenGateway, body: dict[str, Any], explained: Followed
) -> None:
    """If the channel's service is not responding, that is the reason."""
    async with open_gateway(background=True, push_url=f"http://127.0.0.1:{free_port()}") as gateway:
        pushed = await accept(gateway, body | BY_PUSH)
        explanation = await explained(gateway, pushed, lambda now: now["status"] == "queued")
    assert explanation["summary"].startswith("It is waiting because the push service is not responding.")
    assert explanation["reason"] == "service_unavailable"
    assert "tidings doctor" in explanation["advice"]


async def test_explaining_a_fallback(
    caller: httpx.AsyncClient, body: dict[str, Any], explained: Followed
) -> None:
    """Both notifications link to each other, and the waiting one says what would make it unnecessary."""
    pushed = body | BY_PUSH
    first = await accept(caller, pushed | {"fallback": {"channel": "email", "after_seconds": 600}})
    explanation = await explained(caller, first, lambda now: now["status"] == "queued")
    fallback = await explained(caller, explanation["fallback_id"])
    assert (fallback["fallback_of"], fallback["group_id"]) == (first, first)
    assert fallback["waits_for"] == f"whether {first} reaches the user"
    assert steps_of(explanation, "fallback")[0]["detail"] == f"the fallback is {explanation['fallback_id']}"
    assert steps_of(fallback, "fallback")[0]["verdict"] == "waits"


async def test_explaining_an_unchecked_request(
    open_gateway: OpenGateway, email_service: EmailService, body: dict[str, Any], explained: Followed
) -> None:
    """If the template service was down when the request was accepted, the worker's check comes first."""
    assert email_service.url
    async with open_gateway(background=True, templates_url=f"http://127.0.0.1:{free_port()}") as cut_off:
        notification_id = await accept(cut_off, body)
        explanation = await explained(cut_off, notification_id)
    at_acceptance, of_the_worker = steps_of(explanation, "template")
    assert (at_acceptance["verdict"], of_the_worker["verdict"]) == ("unknown", "passed")


async def test_queued_notification_names_the_provider_that_is_down(
    caller: httpx.AsyncClient, outside: Simulator, body: dict[str, Any], explained: Followed
) -> None:
    """During an outage, emails wait in the queue. The explanation names the provider, since when, and why."""
    await misbehave(outside, {"smtp_code": 421})

    async def is_paused() -> bool:
        await accept(caller, body | {"request_id": str(new_id())})
        email = (await caller.get("/v1/providers")).json()["channels"][0]
        return bool(email["providers"][0]["reason"])

    await eventually(is_paused)
    waiting = await accept(caller, body)
    explanation = await explained(caller, waiting, lambda now: now["status"] == "queued" and now["reason"])
    assert (explanation["status"], explanation["reason"]) == ("queued", "provider_unavailable")
    assert re.match(
        r"It is waiting because the email provider smtp has been down since",
        explanation["summary"],
    )
    assert explanation["waits_for"] == "the email provider smtp"
    assert "retries automatically" in explanation["advice"]
    backlog = (await caller.get("/v1/statistics/backlog")).json()["channels"][0]
    assert backlog["waiting"] > 0
    assert backlog["cause"].startswith("the email provider smtp ")

"""The responses of each chat service, with their meaning and their source."""

import json
from dataclasses import dataclass
from types import SimpleNamespace

import pytest

from chat.providers.posting import PROVIDERS, chat, posted
from support.answering import http
from support.documented_answers import AMBIGUOUS, CONTENT, CREDENTIAL, OUTAGE, RECIPIENT, THROTTLE
from support.sends import allow, send_one
from tidings.chat.providers.teams import TeamsProvider
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import ProviderAccepted


@dataclass(frozen=True)
class Response:
    """A response, and its meaning. Without an `owner`, the message is accepted."""

    status: int
    body: object = ""
    owner: ErrorOwner | None = None
    dead: bool = False
    wait: float | None = None
    retry_after: str | None = None
    wide: bool = False
    ref: str | None = None

    def __str__(self) -> str:
        return f"{self.status}-{str(self.body)[-50:]}"

    def raw(self) -> bytes:
        body = self.body if isinstance(self.body, str) else json.dumps(self.body)
        return http(self.status, body, **({"Retry_After": self.retry_after} if self.retry_after else {}))


def _teams(code: str) -> object:
    return {"error": {"code": code, "message": "Could not execute workflow"}}


def _discord(code: int, message: str) -> object:
    return {"code": code, "message": message}


def _google(status: int, code: str, owner: ErrorOwner, **more: object) -> Response:
    return Response(status, {"error": {"code": status, "message": "No", **more, "status": code}}, owner)


def _telegram(status: int, description: str, owner: ErrorOwner, **meaning: object) -> Response:
    parameters = {"parameters": {"retry_after": meaning["wait"]}} if "wait" in meaning else {}
    body = {"ok": False, "error_code": status, **parameters, "description": description}
    return Response(status, body, owner, **meaning)


# Second-hand: a third party's notes of October 2026 on these pages, and the code of several clients.
SLACK = [
    # https://docs.slack.dev/changelog/2016-05-17-changes-to-errors-for-incoming-webhooks
    Response(200, "ok"),
    Response(400, "invalid_payload", CONTENT),
    Response(400, "user_not_found", RECIPIENT, dead=True),
    Response(403, "action_prohibited", RECIPIENT),
    Response(404, "channel_not_found", RECIPIENT, dead=True),
    Response(410, "channel_is_archived", RECIPIENT, dead=True),
    Response(500, "rollup_error", OUTAGE),
    # https://docs.slack.dev/messaging/sending-messages-using-incoming-webhooks/ names no status for these.
    Response(400, "no_text", CONTENT),
    Response(403, "posting_to_general_channel_denied", RECIPIENT),
    Response(403, "invalid_token", RECIPIENT, dead=True),
    Response(403, "team_disabled", RECIPIENT, dead=True),
    Response(404, "no_service", RECIPIENT, dead=True),
    Response(404, "no_service_id", RECIPIENT, dead=True),
    Response(404, "no_active_hooks", RECIPIENT, dead=True),
    Response(404, "no_team", RECIPIENT, dead=True),
    # https://docs.slack.dev/apis/web-api/rate-limits/
    Response(429, "rate_limited", THROTTLE, wait=30, retry_after="30"),
    # First-hand: server/channels/app/webhook.go of github.com/mattermost/mattermost. The first two are also
    # its response if its database fails, so they do not prove that the webhook is gone.
    Response(400, {"id": "web.incoming_webhook.invalid.app_error"}, RECIPIENT),
    Response(400, {"id": "web.incoming_webhook.general.app_error"}, RECIPIENT),
    Response(403, {"id": "web.incoming_webhook.permissions.app_error"}, CREDENTIAL),
]
CONNECTOR = "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error"
# Second-hand: https://learn.microsoft.com/connectors/teams/ gives the limits, but no responses. These are
# from reports by users, so none of them removes a destination.
TEAMS = [
    Response(202),
    Response(200, "1"),
    Response(200, f"{CONNECTOR} 429 with ContextId tcid=0", THROTTLE),
    Response(200, f"{CONNECTOR} 413", CONTENT),
    Response(400, _teams("WorkflowTriggerIsNotEnabled"), RECIPIENT),
    Response(404, _teams("WorkflowNotFound"), RECIPIENT),
    Response(400, _teams("InvalidRequestContent"), CONTENT),
    Response(413, "Request Entity too large", CONTENT),
    Response(429, _teams("WorkflowRequestsThrottled"), THROTTLE, wait=12, retry_after="12"),
]
# First-hand: github.com/discord/discord-api-docs, August 2026. The table of codes has no statuses.
DISCORD = [
    # resources/webhook, "Execute Webhook"
    Response(200, {"id": "1100", "content": ""}, ref="1100"),
    Response(204),
    # topics/opcodes-and-status-codes
    Response(404, _discord(10015, "Unknown Webhook"), RECIPIENT, dead=True),
    Response(401, _discord(50027, "Invalid Webhook Token"), RECIPIENT, dead=True),
    Response(400, _discord(10003, "Unknown Channel"), CONTENT),
    Response(400, _discord(50035, "Invalid Form Body"), CONTENT),
    Response(400, _discord(220001, "Webhooks posted to forum channels must have a thread_name"), CONTENT),
    Response(400, _discord(240000, "Message blocked by harmful links filter"), CONTENT),
    Response(403, _discord(40333, "Cloudflare is blocking your request"), CREDENTIAL),
    Response(404, _discord(0, "404: Not Found"), CREDENTIAL),
    # topics/rate-limits
    Response(429, {"message": "Rate limited", "retry_after": 64.57}, THROTTLE, wait=64.57, retry_after="65"),
]
# First-hand: Google's guide to webhooks and its usage limits. The guide refers to `google.rpc.Code`, and
# names no code for a deleted webhook, so none of them removes a destination.
GOOGLE_CHAT = [
    Response(200, {"name": "spaces/AAAA/messages/Bb.Bb", "thread": {"name": "spaces/AAAA"}}, ref="Bb.Bb"),
    Response(200, [], AMBIGUOUS),
    _google(400, "INVALID_ARGUMENT", CONTENT),
    _google(401, "UNAUTHENTICATED", RECIPIENT),
    _google(403, "PERMISSION_DENIED", RECIPIENT),
    _google(404, "NOT_FOUND", RECIPIENT),
    _google(429, "RESOURCE_EXHAUSTED", THROTTLE),
    _google(500, "INTERNAL", OUTAGE),
    _google(503, "UNAVAILABLE", OUTAGE),
    _google(504, "DEADLINE_EXCEEDED", AMBIGUOUS),
    # Second-hand: https://github.com/ericferon/glpi-webhook/issues/30
    _google(400, "INVALID_ARGUMENT", RECIPIENT, details=[{"reason": "API_KEY_INVALID"}]),
]
# First-hand: telegram-bot-api/Client.cpp of github.com/tdlib/telegram-bot-api, which is Telegram's server.
TELEGRAM = [
    Response(200, {"ok": True, "result": {"message_id": 9}}, ref="9"),
    _telegram(400, "Bad Request: chat not found", RECIPIENT),
    _telegram(403, "Forbidden: bot was blocked by the user", RECIPIENT, dead=True),
    _telegram(403, "Forbidden: user is deactivated", RECIPIENT, dead=True),
    _telegram(403, "Forbidden: the group chat was deleted", RECIPIENT, dead=True),
    _telegram(403, "Forbidden: bot was kicked from the supergroup chat", RECIPIENT, dead=True),
    _telegram(403, "Forbidden: bot is not a member of the channel chat", RECIPIENT),
    _telegram(400, "Bad Request: reply markup is too long", CONTENT),
    _telegram(401, "Unauthorized", CREDENTIAL, wide=True),
    _telegram(429, "Too Many Requests: retry after 7", THROTTLE, wait=7),
    _telegram(500, "Internal Server Error", OUTAGE),
    # Not checked against the source: the texts as bots commonly report them.
    _telegram(404, "Not Found", CREDENTIAL, wide=True),
    _telegram(403, "Forbidden: bot can't initiate conversation with a user", RECIPIENT),
    _telegram(400, "Bad Request: not enough rights to send text messages to the chat", RECIPIENT),
    _telegram(400, "Bad Request: message is too long", CONTENT),
]
# First-hand: "Delivery success and failure" in the specification of Standard Webhooks.
WEBHOOK = [
    Response(200, "anything"),
    Response(204),
    Response(410, "", RECIPIENT, dead=True),
    Response(429, "", THROTTLE),
    Response(400, "", CONTENT),
    Response(503, "", OUTAGE, wait=120, retry_after="120"),
]
PAGE = "<html><title>no_service</title>Unknown Webhook 10015, chat not found</html>"
# Any proxy on the way can respond like this (RFC 9110).
PROXY = [
    Response(401, PAGE, CREDENTIAL),
    Response(404, PAGE, CREDENTIAL),
    Response(502, PAGE, OUTAGE),
    Response(504, PAGE, AMBIGUOUS),
]
TABLES = {
    "slack": SLACK,
    "teams": TEAMS,
    "discord": DISCORD,
    "google_chat": GOOGLE_CHAT,
    "telegram": TELEGRAM,
    "webhook": WEBHOOK,
}
CASES = [
    *((provider, response) for provider in PROVIDERS for response in (*TABLES[provider], *PROXY)),
    *((provider, Response(410, PAGE, CREDENTIAL)) for provider in PROVIDERS if provider != "webhook"),
    *((provider, Response(200, PAGE, AMBIGUOUS)) for provider in PROVIDERS if provider != "webhook"),
]


@pytest.mark.parametrize(("provider", "response"), CASES, ids=str)
async def test_documented_answer(provider, response):
    """Each response has its documented meaning, and only a rejected bot token concerns other destinations."""
    answer, _ = await posted(provider, response.raw())

    if response.owner is None:
        assert isinstance(answer, ProviderAccepted)
        assert answer.provider_ref == response.ref
    else:
        meaning = (response.owner, response.dead, response.wait, response.wide)
        assert (answer.owner, answer.dead, answer.retry_after, answer.provider_wide) == meaning


@pytest.mark.parametrize(
    ("host", "body", "is_sent"),
    [
        ("shop.webhook.office.com", b"2", True),
        ("shop.webhook.office.com", b"Something failed", False),
        ("relay.example", b"", True),
        ("relay.example", b"ok", True),
    ],
)
async def test_only_microsoft_must_give_the_sign_of_teams(host, body, is_sent):
    """A relay in front of Teams has its own responses. A retry would post the message again."""

    async def respond(*_, **__):
        return SimpleNamespace(status=200, headers={}, body=body)

    provider = TeamsProvider(SimpleNamespace(request=respond), 30)
    answer = await send_one(provider, chat("teams", f"https://{host}/in"), allow)

    assert isinstance(answer, ProviderAccepted) == is_sent

"""The Python client has a method for every operation of the public API."""

import re
from collections.abc import AsyncIterator, Awaitable, Callable
from datetime import UTC, datetime
from typing import Any
from uuid import UUID

import httpx
import pytest

from client.remote import Remote, RemoteServer, problem, running_server
from support.world import World
from tidings.client import RemoteProblem, Tidings
from tidings.contracts import templates as words
from tidings.contracts.audiences import NewAudience
from tidings.contracts.batches import NewBatch
from tidings.contracts.broadcast_changes import BroadcastPatch
from tidings.contracts.broadcast_drafts import (
    BroadcastDraftChange,
    BroadcastPreview,
    DraftPublication,
    NewBroadcastDraft,
)
from tidings.contracts.broadcasts import BroadcastNotification, NewBroadcast, NewBroadcastTest
from tidings.contracts.callbacks import CallbackEndpointPatch, NamedCallbackEndpoint, NewCallbackEndpoint
from tidings.contracts.cancels import NewCancels
from tidings.contracts.codes import Channel, Status
from tidings.contracts.dead_letters import DeadLetterFilter, DeadLetterPatch, NewReplayJob
from tidings.contracts.inboxes import InboxTopicMark, NewInboxToken
from tidings.contracts.keys import ApiKeyPatch, NewAccessToken, NewApiKey
from tidings.contracts.lookups import NewLookup
from tidings.contracts.notifications import NewNotification
from tidings.contracts.schedules import NewSchedule, RecurringNotification
from tidings.contracts.senders import NewBrand, NewSender
from tidings.contracts.subjects import SubjectSearch
from tidings.contracts.subscriptions import SubscriptionRequest
from tidings.contracts.template_hashes import NewTemplateHashes
from tidings.contracts.templates import NewTemplate, RenderRequest, TemplateContent
from tidings.contracts.users import (
    NewCategory,
    NewDestination,
    NewPreferences,
    NewPushToken,
    NewSuppression,
    NewUser,
    PreferencesPatch,
    SuppressionReason,
    UserPatch,
)
from tidings.contracts.users.erasures import NewErasure
from tidings.contracts.users.people import Identification
from tidings.gateway.front.proxy.services import service_of
from tidings.inbox.items import back_end_api

ID = UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a")
AT = datetime(2026, 1, 31, 12, tzinfo=UTC)
WELCOME = NewNotification(channel=Channel.EMAIL, user_id="ada", template_id="welcome", request_id="once")
SCHEDULE = NewSchedule(
    rrule="FREQ=DAILY",
    start_at_local=AT.replace(tzinfo=None),
    notification=RecurringNotification(channel=Channel.EMAIL, user_id="ada", template_id="welcome"),
)
NEWS = BroadcastNotification(channel=Channel.EMAIL, template_id="welcome")
BROADCAST = NewBroadcast(request_id="news", audience="everyone", notification=NEWS)
BROADCAST_TEST = NewBroadcastTest(notification=NEWS, to="ada@example.com")
WORDS = TemplateContent(content={})
DRAFT_CHANGE = BroadcastDraftChange(values={}, revision=1)
DRAFT_TEXT = DraftPublication(source=WORDS)
TRIAL = words.TestRequest(to="ada@example.com")
BOUNCED = NewSuppression(email="ada@example.com", reason=SuppressionReason.MANUAL)
SHOP = NewSender(address="hello@shop.example", name="Shop")
HOOK = NamedCallbackEndpoint(url="https://a.example")

Call = Callable[[Tidings], Awaitable[object]]

CALLS: dict[str, Call] = {
    "GET /v1/notifications": lambda t: anext(t.notifications.find(status={Status.SENT, Status.FAILED})),
    "POST /v1/notifications": lambda t: t.notifications.send(WELCOME),
    "GET /v1/notifications/{}": lambda t: t.notifications.read(ID),
    "GET /v1/notifications/{}/events": lambda t: anext(t.notifications.events(ID)),
    "GET /v1/notifications/{}/explain": lambda t: t.notifications.explain(ID),
    "GET /v1/notifications/{}/content": lambda t: t.notifications.content(ID),
    "POST /v1/notifications/{}/repeat": lambda t: t.notifications.repeat(ID),
    "POST /v1/notifications/{}/cancel": lambda t: t.notifications.cancel(ID),
    "POST /v1/notifications/lookup": lambda t: t.notifications.lookup(NewLookup(ids=[ID])),
    "POST /v1/notifications/search": lambda t: t.notifications.search(SubjectSearch(text="order")),
    "POST /v1/notifications/cancel": lambda t: t.notifications.cancel_many(NewCancels(group_id=ID)),
    "POST /v1/notifications/batch": lambda t: t.notifications.send_batch(NewBatch(notifications=[WELCOME])),
    "GET /v1/events": lambda t: anext(t.notifications.feed(status={Status.SENT})),
    "GET /v1/statistics": lambda t: t.statistics.read(since=AT, status={Status.SENT}),
    "GET /v1/results": lambda t: t.statistics.results(since=AT, broadcast_id=ID),
    "GET /v1/statistics/backlog": lambda t: t.statistics.backlog(),
    "GET /v1/statistics/rejections": lambda t: t.statistics.rejections("welcome"),
    "GET /v1/schedules": lambda t: anext(t.schedules.find()),
    "POST /v1/schedules": lambda t: t.schedules.create(SCHEDULE),
    "GET /v1/schedules/{}": lambda t: t.schedules.read(ID),
    "DELETE /v1/schedules/{}": lambda t: t.schedules.end(ID),
    "POST /v1/schedules/{}/pause": lambda t: t.schedules.pause(ID),
    "POST /v1/schedules/{}/resume": lambda t: t.schedules.resume(ID),
    "GET /v1/api-keys": lambda t: anext(t.api_keys.find()),
    "POST /v1/api-keys": lambda t: t.api_keys.create(NewApiKey(name="billing")),
    "GET /v1/api-keys/current": lambda t: t.api_keys.current(),
    "GET /v1/api-keys/{}": lambda t: t.api_keys.read(ID),
    "PATCH /v1/api-keys/{}": lambda t: t.api_keys.change(ID, ApiKeyPatch()),
    "DELETE /v1/api-keys/{}": lambda t: t.api_keys.revoke(ID),
    "GET /v1/api-keys/{}/work": lambda t: t.api_keys.work(ID),
    "POST /v1/api-keys/{}/rotate": lambda t: t.api_keys.rotate(ID),
    "POST /v1/sessions": lambda t: t.sessions.start(),
    "GET /v1/sessions": lambda t: anext(t.sessions.find()),
    "POST /v1/sessions/openid": lambda t: t.sessions.start_with_openid("token", nonce_secret="x" * 32),
    "GET /v1/sessions/current": lambda t: t.sessions.current(),
    "DELETE /v1/sessions/current": lambda t: t.sessions.end(),
    "DELETE /v1/sessions/{}": lambda t: t.sessions.end(ID),
    "POST /v1/tokens": lambda t: t.tokens.exchange(NewAccessToken(scopes=["*"])),
    "POST /v1/tokens/inbox": lambda t: t.tokens.for_inbox(NewInboxToken(recipient="ada")),
    "POST /v1/tokens/rotate-keys": lambda t: t.tokens.rotate_keys(),
    "GET /.well-known/jwks.json": lambda t: t.tokens.public_keys(),
    "GET /v1/audit-log": lambda t: anext(t.audit_log.find("users")),
    "GET /v1/limits": lambda t: t.limits.read(),
    "GET /v1/diagnosis": lambda t: t.diagnosis.read(),
    "GET /v1/providers": lambda t: t.providers.read(),
    "GET /v1/callback-endpoints": lambda t: anext(t.callbacks.find()),
    "POST /v1/callback-endpoints": lambda t: t.callbacks.create(NewCallbackEndpoint(url="https://a.example")),
    "PUT /v1/callback-endpoints/named/{}": lambda t: t.callbacks.put("shop", HOOK),
    "GET /v1/callback-endpoints/{}": lambda t: t.callbacks.read(ID),
    "PATCH /v1/callback-endpoints/{}": lambda t: t.callbacks.change(ID, CallbackEndpointPatch()),
    "DELETE /v1/callback-endpoints/{}": lambda t: t.callbacks.delete(ID),
    "POST /v1/callback-endpoints/{}/resume": lambda t: t.callbacks.resume(ID),
    "POST /v1/callback-endpoints/{}/rotate-secret": lambda t: t.callbacks.rotate_secret(ID),
    "GET /v1/callback-endpoints/{}/deliveries": lambda t: anext(t.callbacks.deliveries(ID)),
    "GET /v1/callback-endpoints/{}/deliveries/{}": lambda t: t.callbacks.delivery(ID, ID),
    "POST /v1/callback-endpoints/{}/deliveries/{}/resend": lambda t: t.callbacks.resend(ID, ID),
    "GET /v1/callback-endpoints/{}/backlog": lambda t: t.callbacks.backlog(ID, since=AT),
    "POST /v1/callback-endpoints/{}/test": lambda t: t.callbacks.test(ID),
    "POST /v1/callback-endpoints/{}/recover": lambda t: t.callbacks.recover(ID, since=AT),
    "GET /v1/broadcasts": lambda t: anext(t.broadcasts.find()),
    "POST /v1/broadcasts": lambda t: t.broadcasts.send(BROADCAST),
    "POST /v1/broadcasts/test": lambda t: t.broadcasts.test(BROADCAST_TEST),
    "POST /v1/broadcasts/dry-runs": lambda t: t.broadcasts.start_dry_run(BROADCAST),
    "GET /v1/broadcasts/dry-runs/{}": lambda t: t.broadcasts.read_dry_run(ID),
    "POST /v1/broadcasts/drafts": lambda t: t.broadcast_drafts.create(NewBroadcastDraft(values={})),
    "GET /v1/broadcasts/drafts": lambda t: anext(t.broadcast_drafts.find()),
    "GET /v1/broadcasts/drafts/{}": lambda t: t.broadcast_drafts.read(ID),
    "PUT /v1/broadcasts/drafts/{}": lambda t: t.broadcast_drafts.save(ID, DRAFT_CHANGE),
    "DELETE /v1/broadcasts/drafts/{}": lambda t: t.broadcast_drafts.delete(ID),
    "POST /v1/broadcasts/drafts/{}/publish": lambda t: t.broadcast_drafts.publish(ID, DRAFT_TEXT),
    "GET /v1/broadcasts/drafts/{}/template": lambda t: t.broadcast_drafts.template(ID),
    "POST /v1/broadcasts/preview": lambda t: t.broadcast_drafts.preview(BroadcastPreview(source=WORDS)),
    "PATCH /v1/broadcasts/{}": lambda t: t.broadcasts.edit(ID, BroadcastPatch()),
    "POST /v1/broadcasts/{}/retry": lambda t: t.broadcasts.retry(ID),
    "GET /v1/broadcasts/{}": lambda t: t.broadcasts.read(ID),
    "GET /v1/broadcasts/{}/recipients": lambda t: anext(t.broadcasts.recipients(ID)),
    "POST /v1/broadcasts/{}/pause": lambda t: t.broadcasts.pause(ID),
    "POST /v1/broadcasts/{}/resume": lambda t: t.broadcasts.resume(ID),
    "DELETE /v1/broadcasts/{}": lambda t: t.broadcasts.stop(ID),
    "GET /v1/dead-letters": lambda t: anext(t.dead_letters.find()),
    "DELETE /v1/dead-letters": lambda t: t.dead_letters.discard(DeadLetterFilter(), everything=True),
    "GET /v1/dead-letters/groups": lambda t: t.dead_letters.groups(DeadLetterFilter()),
    "GET /v1/dead-letters/{}": lambda t: t.dead_letters.read(ID),
    "PATCH /v1/dead-letters/{}": lambda t: t.dead_letters.edit(ID, DeadLetterPatch()),
    "POST /v1/dead-letters/{}/replay": lambda t: t.dead_letters.replay(ID),
    "POST /v1/dead-letters/replays": lambda t: t.dead_letters.start(NewReplayJob(filter=DeadLetterFilter())),
    "GET /v1/dead-letters/replays": lambda t: anext(t.dead_letters.jobs()),
    "GET /v1/dead-letters/replays/{}/items": lambda t: anext(t.dead_letters.items(ID)),
    "GET /v1/dead-letters/replays/{}": lambda t: t.dead_letters.job(ID),
    "DELETE /v1/dead-letters/replays/{}": lambda t: t.dead_letters.cancel(ID),
    "GET /v1/users": lambda t: anext(t.users.find()),
    "POST /v1/users": lambda t: t.users.add(NewUser()),
    "POST /v1/users/identify": lambda t: t.users.identify(Identification(external_id="17")),
    "POST /v1/users/confirm": lambda t: t.users.confirm(),
    "POST /v1/users/erase": lambda t: t.users.erase_person(NewErasure(external_id="17")),
    "POST /v1/users/{}/merge": lambda t: t.users.merge(ID, 17),
    "POST /v1/users/search": lambda t: t.users.search("love"),
    "PUT /v1/users/external/{}": lambda t: t.users.put("17", NewUser()),
    "POST /v1/users/import": lambda t: t.users.import_many([NewUser(external_id="17")]),
    "GET /v1/users/external/{}": lambda t: t.users.read_external("17"),
    "DELETE /v1/users/external/{}": lambda t: t.users.erase_external("17"),
    "POST /v1/users/import/columns": lambda t: t.users.outline_import(b"17"),
    "GET /v1/users/{}": lambda t: t.users.read(ID),
    "PATCH /v1/users/{}": lambda t: t.users.change(ID, UserPatch()),
    "DELETE /v1/users/{}": lambda t: t.users.erase(ID),
    "GET /v1/users/{}/export": lambda t: t.users.export(ID),
    "GET /v1/users/{}/contact": lambda t: t.users.contact(ID),
    "GET /v1/users/{}/preferences": lambda t: t.users.preferences(ID),
    "GET /v1/users/{}/choices": lambda t: t.users.choices(ID),
    "PUT /v1/users/{}/preferences": lambda t: t.users.set_preferences(ID, NewPreferences()),
    "PATCH /v1/users/{}/preferences": lambda t: t.users.change_preferences(ID, PreferencesPatch()),
    "POST /v1/users/{}/tokens": lambda t: t.users.add_device(ID, NewPushToken(provider="fcm", token="t")),
    "DELETE /v1/users/{}/tokens/{}": lambda t: t.users.remove_device(ID, ID),
    "POST /v1/users/{}/destinations": lambda t: t.users.add_destination(
        ID, NewDestination(provider="telegram", address=7)
    ),
    "GET /v1/users/{}/destinations": lambda t: anext(t.users.destinations(ID)),
    "DELETE /v1/users/{}/destinations/{}": lambda t: t.users.remove_destination(ID, ID),
    "GET /v1/users/{}/inbox": lambda t: t.inboxes.read(ID),
    "GET /v1/users/{}/inbox/counts": lambda t: t.inboxes.counts(ID),
    "POST /v1/users/{}/inbox/mark": lambda t: t.inboxes.mark(ID, "acme/", InboxTopicMark(read=True)),
    "DELETE /v1/users/{}/inbox/{}": lambda t: t.inboxes.withdraw(ID, ID),
    "GET /v1/categories": lambda t: anext(t.categories.find()),
    "GET /v1/categories/{}": lambda t: t.categories.read("news"),
    "PUT /v1/categories/{}": lambda t: t.categories.put("news", NewCategory(name="News")),
    "DELETE /v1/categories/{}": lambda t: t.categories.delete("news"),
    "GET /v1/audiences": lambda t: anext(t.audiences.find()),
    "GET /v1/audiences/{}": lambda t: t.audiences.read("pro"),
    "PUT /v1/audiences/{}": lambda t: t.audiences.put("pro", NewAudience(name="Pro")),
    "DELETE /v1/audiences/{}": lambda t: t.audiences.delete("pro"),
    "GET /v1/audiences/{}/count": lambda t: t.audiences.count("pro"),
    "GET /v1/audiences/{}/members": lambda t: anext(t.audiences.members("pro")),
    "POST /v1/audiences/{}/members": lambda t: t.audiences.change_members("pro", add=[ID, "ada"]),
    "GET /v1/audiences/{}/members/{}": lambda t: t.audiences.check_member("pro", ID),
    "GET /v1/users/{}/lists": lambda t: t.audiences.lists_of(ID),
    "POST /v1/audiences/{}/subscribe": lambda t: t.audiences.subscribe("pro", SubscriptionRequest(to="17")),
    "POST /v1/audiences/{}/unsubscribe": lambda t: t.audiences.unsubscribe(
        "pro", SubscriptionRequest(to="17")
    ),
    "POST /v1/audiences/preview": lambda t: t.audiences.preview({"all": []}),
    "GET /v1/topics/{}/followers": lambda t: anext(t.topics.followers("project:4/issue:17")),
    "POST /v1/topics/{}/followers": lambda t: t.topics.change_followers("project:4/issue:17", add=[ID]),
    "GET /v1/users/{}/topics": lambda t: anext(t.topics.followed("team/ada")),
    "DELETE /v1/users/{}/topics": lambda t: t.topics.unfollow(ID, "project:4/"),
    "GET /v1/users/{}/mutes": lambda t: anext(t.topics.mutes(ID)),
    "POST /v1/users/{}/mutes": lambda t: t.topics.change_mutes(ID),
    "GET /v1/senders": lambda t: anext(t.senders.find(address="hello@shop.example")),
    "GET /v1/senders/default/brand": lambda t: t.senders.default_brand(),
    "PUT /v1/senders/default/brand": lambda t: t.senders.put_default_brand(NewBrand(name="Shop")),
    "GET /v1/senders/{}": lambda t: t.senders.read("shop"),
    "PUT /v1/senders/{}": lambda t: t.senders.put("shop", SHOP),
    "DELETE /v1/senders/{}": lambda t: t.senders.delete("shop"),
    "GET /v1/suppressions": lambda t: anext(t.suppressions.find()),
    "POST /v1/suppressions": lambda t: t.suppressions.add(BOUNCED),
    "POST /v1/suppressions/import": lambda t: t.suppressions.import_many([BOUNCED]),
    "GET /v1/suppressions/{}": lambda t: t.suppressions.read(ID),
    "DELETE /v1/suppressions/{}": lambda t: t.suppressions.remove(ID),
    "GET /v1/replies": lambda t: anext(t.replies.find()),
    "DELETE /v1/replies/{}": lambda t: t.replies.delete(ID),
    "GET /v1/templates": lambda t: t.authoring.templates(),
    "POST /v1/templates": lambda t: t.authoring.create(NewTemplate(id="welcome", content={})),
    "GET /v1/templates/{}": lambda t: t.authoring.template("welcome"),
    "PUT /v1/templates/{}": lambda t: t.authoring.publish("welcome", WORDS),
    "DELETE /v1/templates/{}": lambda t: t.authoring.archive("welcome"),
    "POST /v1/templates/{}/restore": lambda t: t.authoring.restore("welcome"),
    "POST /v1/templates/{}/duplicate": lambda t: t.authoring.duplicate("welcome", "hello"),
    "GET /v1/templates/{}/draft": lambda t: t.authoring.draft("welcome"),
    "PUT /v1/templates/{}/draft": lambda t: t.authoring.save_draft("welcome", WORDS),
    "DELETE /v1/templates/{}/draft": lambda t: t.authoring.discard_draft("welcome"),
    "POST /v1/templates/{}/publish": lambda t: t.authoring.publish_draft("welcome"),
    "GET /v1/templates/{}/versions": lambda t: anext(t.authoring.versions("welcome")),
    "GET /v1/templates/{}/diff": lambda t: t.authoring.compare("welcome", older=1, newer=2),
    "POST /v1/templates/{}/rollback": lambda t: t.authoring.roll_back("welcome", 1),
    "GET /v1/templates/{}/compiled": lambda t: t.authoring.compiled("welcome"),
    "POST /v1/templates/{}/render": lambda t: t.authoring.render("welcome", RenderRequest()),
    "POST /v1/templates/{}/test": lambda t: t.authoring.send_test("welcome", TRIAL),
    "GET /v1/template-hashes": lambda t: anext(t.authoring.hashes()),
    "POST /v1/template-hashes": lambda t: t.authoring.save_hashes(
        NewTemplateHashes(templates={"hello": "1"})
    ),
    "GET /v1/partials": lambda t: t.authoring.partials(),
    "GET /v1/partials/{}": lambda t: t.authoring.partial("footer"),
    "PUT /v1/partials/{}": lambda t: t.authoring.put_partial("footer", "Bye"),
    "DELETE /v1/partials/{}": lambda t: t.authoring.delete_partial("footer"),
}
FOR_PROBES_AND_BROWSERS = ("/health", "/schema")
FOR_WORKERS = {"/v1/suppressions/check", "/v1/suppressions/success"}
DRY_RUN = "/dry-run"
"""The client sends `dry_run` instead."""
WITH_AN_EMAIL_SERVICE = "POST /v1/templates/{}/test"
"""Only exists if the template service can send emails, which it cannot do here."""


@pytest.fixture(scope="module")
async def remotes() -> AsyncIterator[RemoteServer]:
    async with running_server() as remotes:
        yield remotes


@pytest.fixture
def remote(remotes: RemoteServer) -> Remote:
    """A server that replaces the gateway and rejects all requests."""
    remote = remotes.fresh()
    remote.replies(problem(403, "refused"))
    return remote


def operations(description: dict[str, Any], prefix: str = "") -> set[str]:
    """`GET /path/{}` for each operation in a service's description."""
    return {
        f"{method.upper()} {re.sub(r'{[^}]*}', '{}', prefix + path)}"
        for path, item in description["paths"].items()
        if not path.startswith(FOR_PROBES_AND_BROWSERS)
        and prefix + path not in FOR_WORKERS
        and not path.endswith(DRY_RUN)
        for method in {"get", "post", "put", "patch", "delete"} & item.keys()
    }


async def test_every_operation_has_a_method(gateway: httpx.AsyncClient, world: World) -> None:
    """The table above calls every operation that the gateway describes or forwards."""
    described = operations((await gateway.get("/schema/gateway/openapi.json")).json())
    for name, service in (("users", world.users), ("templates", world.templates)):
        whole = operations((await service.http.get("/schema/openapi.json")).json(), "/v1")
        described |= {one for one in whole if service_of(one.partition("/v1")[2]) == name}
    # People in your application call the other routes of the inbox service, without this client.
    described |= {
        f"{method} {re.sub(r'{[^}]*}', '{}', f'/v1{path}')}"
        for route in back_end_api.routes
        for path in route.paths
        for method in route.http_methods
    }
    assert described | {WITH_AN_EMAIL_SERVICE} == CALLS.keys()


@pytest.mark.expensive
@pytest.mark.parametrize("operation", CALLS)
async def test_method_calls_its_operation(operation: str, remote: Remote) -> None:
    """Each method sends one request, and its error is raised."""
    async with Tidings(remote.url, "tdg_live_key") as tidings:
        with pytest.raises(RemoteProblem, match="refused"):
            await CALLS[operation](tidings)
    asked = [f"{one.method} {one.path}" for one in remote.asked]
    assert [bool(re.fullmatch(operation.replace("{}", "[^/]+"), one)) for one in asked] == [True], asked

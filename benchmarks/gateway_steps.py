"""What each step of accepting a notification costs in CPU, measured one by one in this process."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from uuid import UUID

import msgspec
from costs import Cost, Steps, computed, cost_of
from email_throughput import TEMPLATE_ID, Works

from tidings.client.http import ServiceHttp, open_session
from tidings.client.internal.templates import TemplatesClient
from tidings.client.internal.users import UsersClient
from tidings.contracts.notifications import NewNotification
from tidings.contracts.queues import QueueSpec, Topology
from tidings.gateway.accept.fingerprints import fingerprint_of
from tidings.gateway.accept.recipients import RecipientFinder
from tidings.gateway.accept.resolver import RequestResolver
from tidings.gateway.accept.senders import SenderChecks
from tidings.gateway.accept.templates import TemplateChecks
from tidings.gateway.limits.middleware import open_limits
from tidings.gateway.limits.usage import CallerLimits, RateLimitUsage
from tidings.gateway.outbox.dispatch_store import DispatchStore
from tidings.gateway.outbox.store import OutboxStore, ResolvedRequest
from tidings.gateway.settings import GatewaySettings
from tidings.kit.auth import Principal, ServiceTokens
from tidings.kit.batching import Batcher
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Broker, Message
from tidings.kit.database import open_database
from tidings.kit.ids import new_id, now

OWN_QUEUE = Topology(
    namespace="benchmark-accepts",
    queues=(QueueSpec(name="benchmark-accepts.queue", routing_key="benchmark", service="gateway"),),
    failed_queue="benchmark-accepts.failed",
    delays=(1.0,),
)
CALLER = Principal(owner="benchmark", scopes=frozenset({"*"}), kind="api_key")


@dataclass(frozen=True, slots=True)
class Parts:
    """The parts of the gateway, as it uses them."""

    resolver: RequestResolver
    limits: CallerLimits
    store: OutboxStore
    dispatches: DispatchStore
    broker: Broker


async def measure_steps(runtime: Works) -> Steps:
    """The steps that every single request takes until the broker has it."""
    body = msgspec.json.encode(runtime.stack.request(user_id=runtime.people[0], template_id=TEMPLATE_ID))
    request = msgspec.json.decode(body, type=NewNotification)
    only_computed = {
        "decode and validate": partial(msgspec.json.Decoder(NewNotification).decode, body),
        "fingerprint": partial(fingerprint_of, request, "benchmark"),
    }
    steps = {name: Cost(cost, cost) for name, work in only_computed.items() for cost in [computed(work)]}
    async with _open_parts(runtime) as parts:
        resolve = partial(parts.resolver.resolve, request, "benchmark", b"benchmark", CALLER)
        resolved = await resolve()
        publishes: Batcher[Message, None] = Batcher(partial(_publish, parts.broker))
        marks: Batcher[UUID, None] = Batcher(partial(_mark, parts.dispatches))
        calls = {
            "count limits, in Redis": lambda number: RateLimitUsage(parts.limits, CALLER).count_notifications(
                runtime.people[number % len(runtime.people)], request.channels
            ),
            "resolve, with user and template kept": lambda _: resolve(),
            "commit, in PostgreSQL": lambda _: parts.store.commit([_fresh(resolved)])[0],
            "publish with confirms, to RabbitMQ": lambda _: publishes.submit(Message(str(new_id()), body)),
            "mark as queued, in PostgreSQL": lambda _: marks.submit(new_id()),
        }
        for name, call in calls.items():
            steps[name] = await cost_of(call)
    return steps


@asynccontextmanager
async def _open_parts(runtime: Works) -> AsyncIterator[Parts]:
    tokens = ServiceTokens("benchmark", runtime.secret)
    settings = GatewaySettings(
        port=0,
        service_secret=runtime.secret,
        database_url=runtime.engines.database,
        broker_url=runtime.engines.broker,
        users_url=runtime.url("users"),
        templates_url=runtime.url("templates"),
        cache_url=runtime.engines.cache,
    )
    async with (
        open_session() as session,
        open_limits(settings) as limits,
        open_database(
            runtime.engines.database,
            schema="gateway",
            package="tidings.gateway",
            pool_size=settings.pool_size,
        ) as database,
        open_broker(runtime.engines.broker, OWN_QUEUE) as broker,
    ):
        https = {
            name: ServiceHttp(session, runtime.url(name), partial(tokens.sign, name))
            for name in ("users", "templates")
        }
        users = UsersClient(https["users"])
        templates = TemplateChecks(TemplatesClient(https["templates"]))
        resolver = RequestResolver(RecipientFinder(users), templates, SenderChecks(users))
        yield Parts(resolver, limits, OutboxStore(database), DispatchStore(database), broker)


def _fresh(request: ResolvedRequest) -> ResolvedRequest:
    """The same request with a key and an id that no other has."""
    notification_id = new_id()
    message = msgspec.structs.replace(request.first, notification_id=notification_id)
    row = msgspec.structs.replace(request.rows[0], message=message)
    return msgspec.structs.replace(request, key=str(notification_id), rows=(row,))


async def _publish(broker: Broker, messages: list[Message]) -> Sequence[None]:
    await broker.publish(OWN_QUEUE.queues[0].name, messages)
    return [None] * len(messages)


async def _mark(store: DispatchStore, ids: list[UUID]) -> Sequence[None]:
    await store.mark_queued(ids, at=[now()] * len(ids))
    return [None] * len(ids)

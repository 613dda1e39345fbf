"""The live feed: every matching event, once and in the same order, at every gateway."""

import asyncio
from collections.abc import AsyncIterator
from uuid import UUID

import asyncpg
import httpx
import msgspec
import pytest

from gateway.conftest import API_KEY, Workers, step
from gateway.history.events.conftest import Follow, reader_of, states_of
from gateway.keys import add_key
from support.polling import eventually
from support.ports import free_port
from support.servers import open_schema
from support.serving import service_process, serving
from support.timeouts import TIMEOUT
from support.world import fresh_address
from tidings.contracts.codes import Status
from tidings.gateway.app import open_app
from tidings.gateway.history.app import event_stream_jobs
from tidings.gateway.history.events.feed import BUFFER, EventFeed
from tidings.gateway.history.events.store import EventStore
from tidings.gateway.history.events.streams import follow_all
from tidings.gateway.settings import GatewaySettings
from tidings.kit.jobs import Jobs
from tidings.kit.security.auth import Principal

pytestmark = [pytest.mark.background_jobs, pytest.mark.expensive]


FEED = "/v1/events"


async def test_filters_of_the_feed(follow: Follow, workers: Workers, person: str) -> None:
    """A stream contains only the events of the requested user, channel, template and states."""
    other, mine = await workers.accept(), await workers.accept(user_id=person)
    query = {"user_id": person, "channel": "email", "template_id": "welcome", "status": ["sent", "failed"]}
    async with follow(FEED, **query) as reader, follow(FEED, user_id=person, channel="push") as push:
        assert [(await one.next()).kind for one in (reader, push)] == ["open", "open"]
        await workers.report(
            [step(other, Status.SENT), step(mine, Status.RETRYING), step(mine, Status.SENT, 2)]
        )
        event = await reader.next()
        assert event is not None
        assert states_of([event]) == [("sent", 2)]
        assert event.data["notification_id"] == str(mine)
        phone = await workers.accept(
            user_id=person, channel="push", variables={"name": "Ada", "link": "https://example.com"}
        )
        await workers.report([step(phone, Status.SUPPRESSED)])
        assert states_of(await push.take(1)) == [("suppressed", 1)]


async def test_feed_of_an_address(follow: Follow, workers: Workers) -> None:
    """An address in `user_id` selects the events of its guest."""
    address = fresh_address()
    other, mine = await workers.accept(), await workers.accept(user_id=None, to=address)
    async with follow(FEED, user_id=address) as reader:
        await reader.next()
        await workers.report([step(other, Status.SENT), step(mine, Status.SENT)])
        assert [one.data["notification_id"] for one in await reader.take(1)] == [str(mine)]


@pytest.mark.parametrize("patch", [None, {"scopes": ["users:read"]}], ids=["revoked", "changed"])
@pytest.mark.parametrize("path", [FEED, "notification"])
async def test_streams_end_with_their_credential(
    follow: Follow, workers: Workers, gateway: httpx.AsyncClient, path: str, patch: object
) -> None:
    """Revoking an API key, or removing its scope, ends the streams of its access tokens."""
    key = (await gateway.post("/v1/api-keys", json={"name": "shop", "role": "viewer"})).json()
    shown = {"Authorization": f"Bearer {key['key']}"}
    token = (await gateway.post("/v1/tokens", json={"scopes": ["notifications:read"]}, headers=shown)).json()[
        "access_token"
    ]
    if path != FEED:
        path = f"/v1/notifications/{await workers.accept()}/events"
    async with follow(path) as own:  # so that the request reaches the same gateway
        url = str(own.answer.url.join("/"))
    async with (
        reader_of(url, token)(path) as reader,
        httpx.AsyncClient(headers=gateway.headers, timeout=TIMEOUT) as client,
    ):
        await reader.next()
        method = "PATCH" if patch else "DELETE"
        assert (await client.request(method, f"{url}v1/api-keys/{key['id']}", json=patch)).is_success
        assert (await reader.rest())[-1].data["code"] == "credential_ended"


async def test_feed_of_a_test_key(
    follow_tests: Follow, workers: Workers, trying: httpx.AsyncClient, person: str
) -> None:
    """A test key's stream contains only notifications of test keys, marked as such."""
    live = await workers.accept(user_id=person)
    test = await Workers(trying, workers.broker, workers.new_body).accept(user_id=person)
    async with follow_tests(FEED, user_id=person) as reader:
        await reader.next()
        await workers.report([step(live, Status.SENT), step(test, Status.SENT)])
        event = await reader.next()
        assert event is not None
        assert (event.data["notification_id"], event.data["sandbox"]) == (str(test), True)


async def test_streams_get_the_same_events(follow: Follow, workers: Workers, person: str) -> None:
    """Events of concurrent reports reach each stream once, in the same order, with the same ids."""
    ids = [await workers.accept(user_id=person) for _ in range(20)]
    async with follow(FEED, user_id=person) as one, follow(FEED, user_id=person) as two:
        await asyncio.gather(one.next(), two.next())
        reports = [[step(each, Status.RETRYING, attempt)] for each in ids for attempt in range(1, 11)]
        await asyncio.gather(*(workers.report(events) for events in reports))
        first, second = await asyncio.gather(one.take(200), two.take(200))
    assert first == second
    seen = {(event.data["notification_id"], event.data["attempt"]) for event in first}
    assert seen == {(str(each), attempt) for each in ids for attempt in range(1, 11)}
    assert len({event.id for event in first}) == 200


async def test_continuing_after_an_event(
    follow: Follow, follow_anew: Follow, workers: Workers, person: str, admin: asyncpg.Connection
) -> None:
    """With the id of an event, the reader gets all missed events in order, and then new ones."""
    one = await workers.accept(user_id=person)
    async with follow(FEED, user_id=person) as reader:
        opened = await reader.next()
        assert opened is not None
    await workers.report([step(one, Status.RETRYING, attempt) for attempt in range(1, 1_201)])
    # Later events would arrive live, and be more than may wait for a reader.
    await eventually(lambda: are_past(admin, one, 1_200))
    async with follow_anew(FEED, after=opened.id, user_id=person) as reader:
        await reader.next()
        missed = await reader.take(1_200)
        assert states_of(missed) == [("retrying", attempt) for attempt in range(1, 1_201)]
    async with follow_anew(FEED, after=missed[-2].id, user_id=person) as reader:
        await reader.next()
        await workers.report([step(one, Status.SENT, 1_201)])
        assert states_of(await reader.take(2)) == [("retrying", 1_200), ("sent", 1_201)]


async def are_past(admin: asyncpg.Connection, notification_id: UUID, count: int) -> bool:
    """Whether that many events are older than all running transactions, so that their order is certain."""
    known = await admin.fetchval(
        """
        select count(*) from events where notification_id = $1
            and "transaction" < pg_snapshot_xmin(pg_current_snapshot())::text::bigint
        """,
        notification_id,
    )
    return bool(known == count)


async def test_lost_database_listener(
    follow: Follow, workers: Workers, person: str, admin: asyncpg.Connection
) -> None:
    """If a gateway's listening connection is cut, its streams miss nothing."""
    one = await workers.accept(user_id=person)
    async with follow(FEED, user_id=person) as reader:
        await reader.next()
        await admin.execute(
            "select pg_terminate_backend(pid) from pg_stat_activity"
            " where application_name = 'tidings-gateway-events' and datname = current_database()"
        )
        await workers.report([step(one, Status.SENT)])
        assert states_of(await reader.take(1)) == [("sent", 1)]


async def test_slow_reader(settings: GatewaySettings, workers: Workers, person: str) -> None:
    """The stream ends with the waiting events and the reason. The reader can continue without a gap."""
    one = await workers.accept(user_id=person)
    count = BUFFER + 200
    async with (
        open_schema(settings.database_url, "gateway") as database,
        Jobs(
            "gateway",
            event_stream_jobs(
                feed := EventFeed(store := EventStore(database), max_streams=1), settings.database_url
            ),
        ).running(),
    ):
        with feed.subscribed(lambda found: found.user_id == person and found.attempt == count) as end:
            reader = Principal(owner="tests", kind="api_key", scopes=frozenset())
            stream = follow_all(store, feed, lambda found: found.user_id == person, None, reader=reader)
            await anext(stream)
            await workers.report([step(one, Status.RETRYING, attempt) for attempt in range(1, count + 1)])
            await eventually(lambda: passed(end.take(within=0.01)))
            *events, last = [chunk async for chunk in stream]
    assert len(events) == BUFFER
    assert b'"code":"too_slow"' in last


async def passed(steps: object) -> bool:
    return bool(await steps)


@pytest.fixture
async def strict(settings: GatewaySettings) -> AsyncIterator[str]:
    """A gateway that permits each key one open stream."""
    lenient = msgspec.structs.replace(settings, limit_event_streams=1)
    async with open_app(lenient) as app, serving(app, free_port()) as url:
        yield url


async def test_streams_of_a_key_are_limited(strict: str, admin: asyncpg.Connection) -> None:
    """One stream too many is refused, others' keys are not concerned, and a closed one makes room."""
    key = await add_key(admin, "notifications:read")
    open_stream, open_other = reader_of(strict, key), reader_of(strict, API_KEY)
    headers = {"Authorization": f"Bearer {key}"}
    async with httpx.AsyncClient(base_url=strict, headers=headers, timeout=TIMEOUT) as http:
        async with open_stream(FEED) as reader, open_other(FEED) as other:
            await asyncio.gather(reader.next(), other.next())
            refused = await http.get(FEED)
            assert (refused.status_code, refused.json()["code"]) == (429, "too_many_streams")
            assert int(refused.headers["retry-after"]) > 0

        async def opens() -> bool:
            async with http.stream("GET", FEED) as answer:
                return answer.is_success

        await eventually(opens)


@pytest.mark.parametrize(
    ("query", "headers", "status", "code"),
    [
        ({"status": "lost"}, {}, 422, "invalid_request"),
        ({"user_id": "\0"}, {}, 422, "invalid_request"),
        ({}, {"Last-Event-ID": "57q"}, 400, "bad_last_event_id"),
    ],
)
async def test_invalid_feed_requests(
    gateway: httpx.AsyncClient, query: dict[str, str], headers: dict[str, str], status: int, code: str
) -> None:
    """The error names unknown values, and the event id of another stream."""
    answer = await gateway.get(FEED, params=query, headers=headers)
    assert (answer.status_code, answer.json()["code"]) == (status, code)


async def test_gateway_stops_during_stream(settings: GatewaySettings) -> None:
    """A gateway that stops ends its streams with an `end` event, and then its process."""
    settings = msgspec.structs.replace(settings, port=free_port())
    async with service_process("gateway", settings) as process:
        async with reader_of(f"http://127.0.0.1:{settings.port}")(FEED) as reader:
            await reader.next()
            ending = asyncio.create_task(process.end())
            (event,) = [event for event in await reader.rest() if event.kind == "end"]
            assert event.data["code"] == "shutdown"
        assert await ending == 0


async def test_feed_of_a_prefix(follow: Follow, workers: Workers, person: str) -> None:
    """A stream for a prefix contains only the events of its topics."""
    topics = (None, f"{person}1", f"{person}/issue:1")
    ids = [await workers.accept(topic=topic) for topic in topics]
    async with follow(FEED, topic=f"{person}/") as reader:
        await reader.next()
        await workers.report([step(one, Status.SENT) for one in ids])
        assert (await reader.next()).data["topic"] == topics[2]

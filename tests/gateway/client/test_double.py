"""The test doubles of both clients, compared with the real gateway."""

import asyncio
import json
from uuid import uuid4

import pytest

from gateway.conftest import API_KEY
from support.npm import NODE, run
from support.ports import free_port
from support.serving import serving
from support.timeouts import TIMEOUT
from support.world import fresh_address
from tidings.gateway.app import open_app
from tidings_client import Refused, Tidings
from tidings_client.testing import fake_tidings
from typescript.package import install

SEND, TOKEN, BROADCAST = "POST /v1/notifications", "POST /v1/tokens", "POST /v1/broadcasts"
HELLO = {"subject": "Hello", "text": "Hello"}
PROGRAM = """
import { tidings } from "tidings-client";
import { fakeTidings } from "tidings-client/testing";

if (process.argv[3] === "double") fakeTidings();
const results = [];
for (const [operation, body] of JSON.parse(process.argv[2])) {
  results.push(await tidings.call(operation, { body, path: { audience_id: body.name } }).then(
    (one) => [null, one.notification?.category ?? null],
    (error) => [error.code, error.errors[0]?.field],
  ));
}
console.log(JSON.stringify(results));
"""


@pytest.fixture(scope="module")
async def url(settings):
    async with open_app(settings, background=False) as app, serving(app, free_port()) as url:
        yield url


def outcomes(url):
    ada, bo, cy = (fresh_address() for _ in range(3))
    hello = {"category": "general", **HELLO}
    single, listed, shared = ({"dedupe_key": uuid4().hex} for _ in range(3))
    with Tidings(url, API_KEY) as client:
        responses = [client.send(to, **hello, **single) for to in (ada, ada, bo)]
        responses += [client.send(to, **hello, **listed) for to in ([ada, bo, bo], [bo, cy], [cy], [])]
        responses.append(client.send(ada, topic="issue:17", **hello))
        found = [(one.status, one.deduplicated, one.recipients) for one in responses]
        for batch in ([ada, bo, bo], [cy, bo]):
            items = client.send_many([{"to": to, **shared} for to in batch], **hello).items
            found.append([one.deduplicated for one in items])
        return found, [one.id == responses[0].id for one in responses], client.read(responses[6].id).status


async def test_double_responds_like_the_gateway(url):
    """Both deduplicate the same requests, count the same recipients, and suppress an empty list."""
    real = await asyncio.to_thread(outcomes, url)
    with fake_tidings() as fake:
        assert outcomes(url) == real
    assert len(fake.sent) == 9


def incomplete_calls():
    """Calls, each with the code of its error."""
    to, content = {"to": fresh_address()}, {"content": {"email": HELLO}}
    note = content | {"category": "general"}
    eleven = [{"name": "Host", "value": "db-1"}] * 11
    return [
        (SEND, to | note, None),
        (SEND, to | content, "missing_category"),
        (SEND, to | content | {"category": None}, "missing_category"),
        (SEND, note, "missing_recipient"),
        (SEND, note | {"topic": "issue:17"}, "missing_recipient"),
        (SEND, note | {"topic": "issue:17", "to": None}, "missing_recipient"),
        (SEND, note | {"topic": "issue:17", "user_id": None}, "missing_recipient"),
        (SEND, note | {"topic": "issue:17", "to": {"followers": True}}, None),
        (SEND, note | {"to": {"followers": True}}, "invalid_request"),
        (SEND, to | {"template_id": "welcome", "variables": {"name": "Ada"}, "category": "general"}, None),
        (SEND, to | {"template_id": "welcome", "confidential": True}, "invalid_request"),
        (SEND, to | note | {"channel": "email", "also": ["push"]}, "invalid_request"),
        (SEND, note | {"to": {"external_id": "None", "email": fresh_address()}}, "invalid_request"),
        (SEND, note | {"to": [{"external_id": "undefined", "email": fresh_address()}]}, "invalid_request"),
        (SEND, to | content | {"category": "Order updates"}, "invalid_request"),
        (SEND, to | note | {"topic": "acme/"}, "invalid_request"),
        (SEND, to | note | {"content": {"chat": {"title": "Down", "fields": eleven}}}, "invalid_request"),
        (SEND, to | note | {"channel": "email", "also": ["email"]}, "repeated_channel"),
        (SEND, to | note | {"channel": "email", "fallback": {"channel": "email"}}, "repeated_channel"),
        (
            SEND,
            to | note | {"channel": "email", "fallback": {"channel": "push", "unless": "read"}},
            "invalid_request",
        ),
        (TOKEN, {}, "missing_scopes"),
        (TOKEN, {"scopes": None}, "missing_scopes"),
        (TOKEN, {"recipient": None}, "invalid_request"),
        (TOKEN, {"scopes": ["notifications:read"]}, None),
    ]


def broadcast_calls():
    """Broadcasts to a new list, each with the code of its error."""
    name = f"list-{uuid4().hex[:8]}"

    def broadcast(text, category=None, **options):
        content = {"email": {"subject": "News", "text": text}, **options}
        notification = {"channel": "email", "content": content, "category": category}
        return {"audience": name, "request_id": uuid4().hex, "notification": notification}

    return [
        ("PUT /v1/audiences/{audience_id}", {"name": name}, None),
        (BROADCAST, broadcast("Leave at {{ unsubscribe_url }}"), None),
        ("PUT /v1/audiences/{audience_id}", {"name": name, "category": name}, None),
        (BROADCAST, broadcast("Hello"), None),
        (BROADCAST, broadcast("Hello", "general"), "general_category"),
        (BROADCAST, broadcast("Hi {{ name }}"), "unfilled_tag"),
        (BROADCAST, broadcast("Hi *|FNAME|*"), "unfilled_tag"),
        (BROADCAST, broadcast("Hi {{ name }}", fill_unsubscribe_url=False), None),
        (BROADCAST, broadcast("Leave at {{unsubscribe_url}}"), "unfilled_tag"),
        (BROADCAST, broadcast("Leave at https://{{ unsubscribe_url }}"), "broken_unsubscribe_link"),
    ]


async def test_python_double_refuses_like_the_gateway(url):
    """Both give the same code, and name the same field."""
    calls = incomplete_calls()

    def refusal_of(client, operation, body):
        try:
            client.call(operation, body=body)
        except Refused as error:
            return error.code, error.errors[0].field
        return None, None

    with Tidings(url, API_KEY, patience=TIMEOUT) as client:
        real = [await asyncio.to_thread(refusal_of, client, *call[:2]) for call in calls]
        with fake_tidings():
            assert [refusal_of(client, *call[:2]) for call in calls] == real
    assert [code for code, _ in real] == [call[2] for call in calls]


@pytest.mark.expensive
async def test_typescript_double_refuses_like_the_gateway(url, tmp_path):
    """Both give the same code and field, and the same category to a broadcast."""
    note = {"to": fresh_address(), "content": {"email": HELLO}, "category": "general"}
    times = [(SEND, note | {name: "2030-01-31T09:00:00"}, "naive_time") for name in ("send_at", "expires_at")]
    calls = incomplete_calls() + times + broadcast_calls()
    await asyncio.to_thread(install, tmp_path)
    (tmp_path / "calls.mjs").write_text(PROGRAM)
    settings = {"TIDINGS_URL": url, "TIDINGS_API_KEY": API_KEY, "TIDINGS_PATIENCE": str(TIMEOUT)}
    real, double = [
        await asyncio.to_thread(run, tmp_path, NODE, "calls.mjs", json.dumps(calls), kind, **settings)
        for kind in ("real", "double")
    ]
    assert json.loads(double.stdout) == json.loads(real.stdout)
    assert [code for code, _ in json.loads(real.stdout)] == [call[2] for call in calls]

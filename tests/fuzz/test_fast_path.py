"""The fast path of `POST /v1/notifications` responds to every request as the framework does."""

import asyncio
import json
import re
from itertools import count

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from gateway.conftest import (  # noqa: F401 - fixtures
    API_KEY,
    TEST_API_KEY,
    files,
    settings,
    shared_world,
    user_id,
    world,
)
from support.ports import free_port
from support.serving import serving
from tidings.gateway.app import open_app

pytestmark = pytest.mark.expensive

ONCE, USER = b"<once>", b"<user>"
"""In a body, these stand for a text that differs in each request, and for the id of a stored user."""
_CHANGING = re.compile(rb'[0-9a-f]{8}-[0-9a-f-]{27}|"(?:accepted_at|correlation_id)":"[^"]*"|once-\d{8}')
_FIXED_KEY = re.compile(rb'"(?:request_id|dedupe_key)": "(?!<once>|"|a\\u0000)')
"""With such a key, the second request would be a repeat of the first."""
_COMPARED = (b"content-type", b"location", b"www-authenticate", b"ratelimit-policy")
_numbers = count()

anything = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(st.characters(), max_size=5),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.text(max_size=3), inner, max_size=2),
    max_leaves=4,
)
FIELDS = {
    "request_id": [None, "", "a\0b", 7],
    "user_id": [None, "unknown", 7, "0192f0c1-0000-7000-8000-000000000000"],
    "to": [None, "Ada <<once>@example.com>", "+447900900123", "<user>", ["<user>"], [], {"followers": True}],
    "channel": [None, "push", "sms", "fax"],
    "template_id": [None, "unknown"],
    "variables": [None, {}, {"name": "\ud83d"}, {"name": 1e300}],
    "content": [None, {"email": {"subject": "Hi", "text": "Hi"}}, {"push": {"title": "Hi"}}],
    "locale": [None, "pt_BR", "en-u-fw-mon", "en" + "-variant" * 200],
    "priority": [None, "bulk"],
    "metadata": [None, {"order": "7"}, {"order": 7}],
    "topic": [None, "orders/7", "orders/"],
    "actor": [None, "<user>", 9],
    "also": [None, ["push"], ["email"]],
    "fallback": [{"channel": "push"}, {"channel": "push", "after_seconds": "60"}],
    "send_at": ["2001-01-31 09:00Z", "2001-01-31T09:00", "9999-12-31T23:59:59Z", 0],
    "expires_at": ["2001-01-31T09:00:00Z", "9999-12-31T23:59:59-12:00"],
    "dedupe_key": ["<once>", ""],
    "email": [{"cc": ["bob@example.com"]}, {"attachments": [{"filename": "a.txt", "content": "YQ"}]}],
    "colour": ["blue"],
}
VALID = [
    {"request_id": "<once>", "user_id": "<user>", "template_id": "welcome", "variables": {"name": "Ada"}},
    {"request_id": "<once>", "to": {"email": "<once>@example.com"}, "content": FIELDS["content"][1]},
]
HEADERS = [
    *(
        f"Authorization: {one}"
        for one in (f"Bearer {TEST_API_KEY}", f"bearer  {API_KEY}", API_KEY, "Bearer é", "")
    ),
    *(
        f"Content-Type: {one}"
        for one in ("application/json; charset=latin-1", "application/jsonl", "text/plain")
    ),
    *("Host: [::1]:80", "Host: [", "Host: a:b", "Host: a b", "Idempotency-Key: <once>", "Accept: text/html"),
    *("Content-Encoding: gzip", "X-Correlation-Id: é", "Traceparent: 00-1", "Origin: https://shop.example"),
]


@st.composite
def bodies(draw):
    """A valid body with some other fields, and sometimes with damaged bytes."""
    fields = dict(draw(st.sampled_from(VALID)))
    for name in draw(st.lists(st.sampled_from(list(FIELDS)), max_size=3)):
        fields[name] = draw(anything if draw(st.integers(0, 4)) == 4 else st.sampled_from(FIELDS[name]))
    body = json.dumps(fields).encode()
    if draw(st.integers(0, 7)) == 7:
        start = draw(st.integers(0, len(body)))
        body = body[:start] + draw(st.binary(max_size=2)) + body[start + draw(st.integers(0, 2)) :]
    assume(not _FIXED_KEY.search(body))
    return body


@st.composite
def heads(draw):
    """The usual headers, of which some may be replaced or given twice."""
    lines = ["Host: gateway.test", f"Authorization: Bearer {API_KEY}", "Content-Type: application/json"]
    for line in draw(st.lists(st.sampled_from(HEADERS), max_size=2)) if draw(st.booleans()) else ():
        if draw(st.booleans()):
            lines = [one for one in lines if one.partition(":")[0] != line.partition(":")[0]]
        lines.insert(draw(st.integers(0, len(lines))), line)
    return "\r\n".join(lines).encode("latin-1")


@pytest.fixture(scope="module")
async def respond(settings, user_id):  # noqa: F811 - the imported fixtures
    """Sends a request to one gateway with its fast path and without it, and returns both responses."""
    ports = free_port(), free_port()

    async def both(head, body):
        return [await response(port, head, body.replace(USER, user_id.encode())) for port in ports]

    async with (
        open_app(settings, background=False) as app,
        serving(app, ports[0]),
        serving(app, ports[1], with_fast_path=False),
    ):
        yield both


async def response(port, head, body):
    """The status, some headers and the body, without ids and times."""
    once = b"once-%08d" % next(_numbers)
    head, body = head.replace(ONCE, once), body.replace(ONCE, once)
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    start = b"POST /v1/notifications HTTP/1.1\r\nConnection: close\r\nContent-Length: %d\r\n" % len(body)
    writer.write(start + head + b"\r\n\r\n" + body)
    head, _, body = _CHANGING.sub(b"", await reader.read()).partition(b"\r\n\r\n")
    writer.close()
    await writer.wait_closed()
    status, *lines = head.split(b"\r\n")
    return int(status.split()[1]), sorted(one for one in lines if one.lower().startswith(_COMPARED)), body


@given(head=heads(), body=bodies())
async def test_same_response(respond, head, body):
    """Status, headers and body are equal, and no request is an error of the gateway."""
    plain, framework = await respond(head, body)
    assert plain == framework
    assert plain[0] < 500

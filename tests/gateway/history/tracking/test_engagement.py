"""`POST /e/…`: browsers report push notifications, which appear in the timeline."""

import asyncio
from collections.abc import AsyncIterator
from datetime import timedelta
from uuid import UUID, uuid4

import httpx
import pytest

from gateway.conftest import NewBody, OpenGateway
from gateway.http.test_refusals import assert_problem
from support.servers import SERVICE_SECRET
from tidings.client.internal.links import engagement_path, unsubscribe_path
from tidings.contracts.codes import Status
from tidings.kit.ids import now

DISPLAYED = {"event": "displayed"}


def path_of(push_id: UUID, device_id: UUID | None = None, *, age: timedelta = timedelta()) -> str:
    """The path that a device got with a push notification."""
    return engagement_path(SERVICE_SECRET, push_id, device_id or uuid4(), at=now() - age)


@pytest.fixture(scope="module")
async def browser(open_gateway: OpenGateway) -> AsyncIterator[httpx.AsyncClient]:
    """A client that has no API key."""
    async with open_gateway() as client:
        del client.headers["Authorization"]
        yield client


@pytest.fixture
async def push_id(gateway: httpx.AsyncClient, new_body: NewBody) -> UUID:
    """The id of an accepted notification."""
    return UUID((await gateway.post("/v1/notifications", json=new_body())).json()["id"])


async def engagement_of(
    gateway: httpx.AsyncClient, push_id: UUID
) -> list[tuple[str, str | None, str | None]]:
    """The reason, device and text of the events that browsers have reported."""
    timeline = (await gateway.get(f"/v1/notifications/{push_id}")).json()["timeline"]
    return [
        (step["reason"], step["target"], step["detail"])
        for step in timeline
        if step["status"] == Status.DELIVERED
    ]


async def test_displayed_and_clicked(
    browser: httpx.AsyncClient, gateway: httpx.AsyncClient, push_id: UUID
) -> None:
    """The state is `delivered`, and the timeline contains each event with its device."""
    device = uuid4()
    path = path_of(push_id, device)
    for body in (DISPLAYED, {"event": "clicked", "action": "open"}):
        answer = await browser.post(path, json=body)
        assert (answer.status_code, answer.content) == (204, b"")
        assert answer.headers["access-control-allow-origin"] == "*"
    found = (await gateway.get(f"/v1/notifications/{push_id}")).json()
    # `displayed` is never the reason for `delivered`, so the order of the two makes no difference.
    assert (found["status"], found["reason"]) == ("delivered", None)
    assert await engagement_of(gateway, push_id) == [
        ("displayed", str(device), None),
        ("clicked", str(device), "open"),
    ]


async def test_repeated_browser_reports(
    browser: httpx.AsyncClient, gateway: httpx.AsyncClient, push_id: UUID
) -> None:
    """Repeated reports, even concurrent ones, count once. Another device is another event."""
    phone, laptop = (path_of(push_id) for _ in range(2))
    paths = [phone] * 20 + [laptop] * 20
    answers = await asyncio.gather(*(browser.post(path, json=DISPLAYED) for path in paths))
    assert {answer.status_code for answer in answers} == {204}
    assert [reason for reason, _, _ in await engagement_of(gateway, push_id)] == ["displayed", "displayed"]


async def test_request_without_content_type(browser: httpx.AsyncClient, push_id: UUID) -> None:
    """A request without a JSON content type, which needs no preflight, is read as JSON."""
    path = path_of(push_id)
    headers = {"Content-Type": "text/plain;charset=UTF-8", "Origin": "https://shop.example.com"}
    answer = await browser.post(path, content=b'{"event":"displayed"}', headers=headers)
    assert answer.status_code == 204


async def test_report_for_deleted_notification(browser: httpx.AsyncClient) -> None:
    """The browser gets no error."""
    answer = await browser.post(path_of(uuid4()), json=DISPLAYED)
    assert answer.status_code == 204


@pytest.mark.parametrize("token", ["cut-off", "", "%00", unsubscribe_path(SERVICE_SECRET, UUID(int=7), None)])
async def test_invalid_link(browser: httpx.AsyncClient, token: str) -> None:
    """Only the exact link is accepted, and no link of another kind."""
    answer = await browser.post(f"/e/{token.rsplit('/', 1)[-1]}", json=DISPLAYED)
    assert answer.status_code in {404, 405}


async def test_errors_are_readable_from_any_site(browser: httpx.AsyncClient) -> None:
    """Scripts of all websites can read the error."""
    answer = await browser.post("/e/cut-off", json=DISPLAYED)
    assert_problem(answer, 404, "invalid_link")
    assert answer.headers["access-control-allow-origin"] == "*"


async def test_expired_link(browser: httpx.AsyncClient, push_id: UUID) -> None:
    """The link expires after thirty days, and the error says so."""
    path = path_of(push_id, age=timedelta(days=30, seconds=1))
    assert_problem(await browser.post(path, json=DISPLAYED), 410, "expired_link")


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"\xff",
        b"[]",
        b"{}",
        b'{"event": "bounced"}',
        b'{"event": "clicked", "action": "An action"}',
        b'{"event": "displayed", "status": "failed"}',
    ],
)
async def test_invalid_browser_reports(
    browser: httpx.AsyncClient, gateway: httpx.AsyncClient, push_id: UUID, body: bytes
) -> None:
    """Only the two known events are accepted."""
    path = path_of(push_id)
    assert_problem(await browser.post(path, content=body), 422, "invalid_request")
    assert await engagement_of(gateway, push_id) == []


async def test_too_long_body(browser: httpx.AsyncClient, push_id: UUID) -> None:
    """A body that is longer than any event is not read."""
    path = path_of(push_id)
    assert_problem(await browser.post(path, content=b" " * 2_000), 413, "body_too_large")

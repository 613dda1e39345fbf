"""Expo's receipts: requests, and the interpretation of responses."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
from aiohttp import web
from structlog.testing import capture_logs

from push.answers import answering, serving
from push.ways import Outside, open_way
from support.ports import free_port
from tidings.client.http import open_session
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import ProviderAccepted, Refused
from tidings.kit.security.outbound import open_outbound
from tidings.push.providers.expo.provider import ExpoConfig, ExpoProvider
from tidings.push.providers.resources import PushResources
from tidings.push.receipts.worker import NoReceipts, ReceiptsClient


@asynccontextmanager
async def expo_at(url: str, access_token: str | None = None) -> AsyncIterator[ExpoProvider]:
    async with open_session() as session, open_outbound() as outbound:
        yield ExpoProvider(
            "expo", ExpoConfig(url=url, access_token=access_token), PushResources(session, outbound)
        )


async def test_receipt_of_accepted_push(outside: Outside) -> None:
    """An accepted push has a receipt by its ticket. An unknown ticket has none."""
    async with open_way("expo", outside) as way, expo_at(f"{outside.url}/expo") as expo:
        taken = await way.send()
        assert isinstance(taken, ProviderAccepted)
        ticket = taken.provider_ref or ""
        receipts = await expo.receipts([ticket, "unknown"])
    assert not isinstance(receipts, Refused)
    assert {one: type(receipt) for one, receipt in receipts.items()} == {ticket: ProviderAccepted}


@pytest.mark.parametrize(
    ("answer", "owner"),
    [
        (web.Response(text="no JSON"), ErrorOwner.OUTAGE),
        (web.json_response({"data": [1]}), ErrorOwner.OUTAGE),
        (web.json_response({"errors": [{"code": "TOO_MANY_REQUESTS"}]}), ErrorOwner.THROTTLE),
        (web.json_response({"errors": [{"code": "UNAUTHORIZED"}]}, status=401), ErrorOwner.CREDENTIAL),
        (web.Response(status=502), ErrorOwner.OUTAGE),
    ],
    ids=["no JSON", "another JSON", "too fast", "unauthorized", "bad gateway"],
)
async def test_response_without_receipts_has_an_owner(answer: web.Response, owner: ErrorOwner) -> None:
    """An invalid response is an error with an owner, and never counts as a receipt."""
    async with answering(answer) as url, expo_at(url) as expo:
        refused = await expo.receipts(["1"])
    assert isinstance(refused, Refused)
    assert refused.owner is owner


@pytest.mark.parametrize(
    ("error", "owner", "dead"),
    [
        ({"details": {"error": "DeviceNotRegistered"}}, ErrorOwner.RECIPIENT, True),
        ({"details": {"error": "MessageTooBig"}}, ErrorOwner.CONTENT, False),
        ({"details": {"error": "ProviderError"}}, ErrorOwner.OUTAGE, False),
        ({"details": None, "message": "?"}, ErrorOwner.CONTENT, False),
    ],
    ids=["dead", "too big", "Apple's fault", "no word"],
)
async def test_expo_receipt_errors_have_an_owner(
    error: dict[str, object], owner: ErrorOwner, *, dead: bool
) -> None:
    """The error determines the owner. Without a clear result, the receipt is still missing."""
    others = {"2": {"status": "perhaps"}, "3": {"status": 7}, "4": "no object"}
    body = {"data": {"1": {"status": "error", **error}, **others}}
    async with answering(web.json_response(body)) as url, expo_at(url) as expo:
        receipts = await expo.receipts(["1", *others])
    assert isinstance(receipts, dict)
    assert list(receipts) == ["1"]
    refused = receipts["1"]
    assert (refused.owner, refused.dead) == (owner, dead)


async def test_log_says_that_expo_lacks_a_key() -> None:
    """The other platform still works, so operators only see the problem in the log."""
    lost = {"status": "error", "message": "no key", "details": {"error": "InvalidCredentials"}}
    body = web.json_response({"data": {"1": lost, "2": lost}})
    async with answering(body) as url, expo_at(url) as expo:
        with capture_logs() as lines:
            receipts = await expo.receipts(["1", "2"])
    assert isinstance(receipts, dict)
    assert [receipt.owner for receipt in receipts.values()] == [ErrorOwner.CREDENTIAL] * 2
    assert [line["provider"] for line in lines if line["event"] == "expo_lacks_a_key"] == ["expo"]


async def test_tickets_share_receipt_requests() -> None:
    """A request contains as many tickets as possible, and each ticket gets its own receipt."""
    asked: list[int] = []

    async def expo(request: web.Request) -> web.Response:
        ids = (await request.json())["ids"]
        asked.append(len(ids))
        return web.json_response({"data": {one: {"status": "ok"} for one in ids}})

    tickets = [str(number) for number in range(2 * ExpoProvider.most + 1)]
    async with serving(expo) as url, expo_at(url) as provider:
        receipts = await ReceiptsClient(provider).receipts(tickets)
    assert list(receipts) == tickets
    assert [
        receipt.provider_ref for receipt in receipts.values() if isinstance(receipt, ProviderAccepted)
    ] == tickets
    assert asked == [ExpoProvider.most, ExpoProvider.most, 1]


async def test_receipts_without_response() -> None:
    """Without a response, no receipt is known."""
    async with expo_at(f"http://127.0.0.1:{free_port()}") as expo:
        with pytest.raises(NoReceipts, match="No connection"):
            await ReceiptsClient(expo).receipts(["1", "2"])

"""`/webhooks/{name}` for SMS gateways, which use GET and expect their own responses."""

from uuid import uuid4

import httpx
import pytest
from litestar import Litestar

from support.sms_providers import GATEWAYS, SECRET, resources
from support.world import SERVICE_SECRET
from tidings.contracts.messages import Receipt
from tidings.delivery.receipts.api import ProviderWebhooks, take_webhook
from tidings.kit.diagnosis.incidents import MANY
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.security.auth import Authenticator, ServiceTokens
from tidings.sms.providers.registry import SMS_KINDS


@pytest.fixture
def published() -> list[Receipt]:
    """The receipts that were published."""
    return []


@pytest.fixture
def webhooks(published: list[Receipt]) -> ProviderWebhooks:
    """The webhooks of the documented gateways."""

    async def publish(events):
        published.extend(events)

    return ProviderWebhooks(SMS_KINDS.webhooks(GATEWAYS, resources()), publish)


@pytest.fixture
def app(webhooks: ProviderWebhooks) -> Litestar:
    """An application that accepts them."""
    return build_app(
        HttpApi(name="sms", version="1", routes=[take_webhook]),
        authenticator=Authenticator(ServiceTokens("sms", SERVICE_SECRET)),
        checks={},
        provides=[webhooks],
    )


@pytest.mark.parametrize("method", ["GET", "POST"])
@pytest.mark.parametrize(
    ("name", "response"), [("jasmin", "ACK/Jasmin"), ("vonage", "")], ids=["jasmin", "vonage"]
)
async def test_gateway_gets_its_response(app, published, method, name, response):
    """Jasmin repeats its report until it gets `ACK/Jasmin`. Others only need the status."""
    notification_id = uuid4()
    query = {
        "token": SECRET,
        "status": "delivered",
        "message_status": "DELIVRD",
        "client-ref": str(notification_id),
    }
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://sms") as http:
        answer = await http.request(method, f"/webhooks/{name}", params=query)
        forged = await http.request(method, f"/webhooks/{name}", params={**query, "token": "wrong"})
    assert (answer.status_code, answer.text) == (200, response)
    assert (forged.status_code, forged.json()["code"]) == (401, "forged_webhook")
    assert [event.notification_id for event in published] == [notification_id] * (name == "vonage")


async def test_rejected_webhooks_are_findings(app, webhooks):
    """A wrong token is a warning, then an error. An unknown name is only reported if it is repeated."""

    async def findings():
        return {one.subject: one for one in await webhooks.rejected.check.examine()}

    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://sms") as http:
        for severity in [*["warning"] * (MANY - 1), "error"]:
            assert "unknown webhooks" not in await findings()
            await http.get("/webhooks/vonage", params={"token": "outdated-token"})
            await http.get("/webhooks/vonnage", params={"token": SECRET})
            assert (await findings())["webhooks of vonage"].severity == severity
        assert (await http.get("/webhooks/vonage", params={"token": SECRET})).is_success
    found = await findings()
    assert "no valid token" in found["webhooks of vonage"].detail
    assert "`vonnage`" in found["unknown webhooks"].detail
    assert "outdated-token" not in repr(found)


@pytest.mark.parametrize(
    ("fields", "is_named"),
    [
        ({"msisdn": "447400123456", "message": "STOP"}, True),
        ({"sender": "447400123456", "text": "STOP"}, True),
        ({"msisdn": "447400123456", "text": ""}, False),
        ({"status": "delivered"}, False),
    ],
)
async def test_unrecognised_webhooks_are_findings(app, webhooks, fields, is_named):
    """A wrong field name is a finding. An empty reply and a report about another system's text are not."""
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://sms") as http:
        assert (await http.get("/webhooks/vonage", params={"token": SECRET, **fields})).is_success
    assert ["`msisdn` and `text`" in one.detail for one in await webhooks.rejected.check.examine()] == [
        True
    ] * is_named

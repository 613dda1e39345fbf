"""Warnings about an endpoint that was added with an API key that cannot send."""

import json

import pytest

from gateway.conftest import API_KEY
from support.servers import client_of
from tidings.gateway.app import open_app

pytestmark = pytest.mark.expensive

ENDPOINTS = "/v1/callback-endpoints"
WARNED = ["key_sends_nothing"]


def codes(response):
    assert response.is_success, response.text
    return [one["code"] for one in json.loads(response.headers.get("Tidings-Warning", "[]"))]


async def findings(gateway):
    """Asks a new gateway, because each one keeps its diagnosis for a while."""
    async with open_app(gateway.settings, background=False) as app, client_of(app, API_KEY) as http:
        found = (await http.get("/v1/diagnosis")).json()["findings"]
    return [one["detail"] for one in found if "endpoints" in one["subject"]]


async def test_key_that_cannot_send(own_gateway, hooks):
    """Its new endpoints get a warning, unless they only ask for other events."""
    body = {"url": hooks.new().url}
    async with own_gateway.caller("callbacks:write", "users:read") as caller:
        assert codes(await caller.http.post(ENDPOINTS, json=body)) == WARNED
        assert codes(await caller.http.put(f"{ENDPOINTS}/named/shop", json=body)) == WARNED
        assert codes(await caller.http.put(f"{ENDPOINTS}/named/shop", json=body)) == []
        assert codes(await caller.http.post(ENDPOINTS, json=body | {"events": ["reply.received"]})) == []


async def test_doctor_names_the_endpoint(open_own_gateway, hooks):
    """It only names the endpoint of a key that cannot send, even if another key does all the sending."""
    body = {"url": hooks.new().url}
    async with (
        open_own_gateway() as gateway,
        gateway.caller("*") as admin,
        gateway.caller() as shop,
        gateway.caller("callbacks:write") as listener,
    ):
        await shop.send()
        assert codes(await admin.http.post(ENDPOINTS, json=body)) == []
        endpoint = (await listener.http.post(ENDPOINTS, json=body)).json()
        await gateway.admin.execute("update api_keys set name = 'crm' where id::text = $1", endpoint["owner"])
        (finding,) = await findings(gateway)
        assert f"The endpoint at {hooks.place} " in finding
        assert "“crm”" in finding

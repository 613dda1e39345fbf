"""The recipients' pages through the gateway, which browsers and email programs open."""

from collections.abc import AsyncIterator
from uuid import UUID

import httpx
import msgspec
import pytest
from structlog.testing import capture_logs

from gateway.conftest import OpenGateway
from support.ports import free_port
from support.servers import SERVICE_SECRET
from support.world import World, fresh_address
from tidings.client.internal.links import preferences_path, unsubscribe_path
from tidings.contracts.codes import Channel
from tidings.contracts.senders import DEFAULT_SENDER
from tidings.contracts.users import Preferences

ONE_CLICK = {"List-Unsubscribe": "One-Click"}


@pytest.fixture(scope="module")
async def recipient(open_gateway: OpenGateway) -> AsyncIterator[httpx.AsyncClient]:
    """A client that has no API key."""
    async with open_gateway() as client:
        del client.headers["Authorization"]
        yield client


@pytest.fixture
async def person(world: World) -> UUID:
    """A user who reads German."""
    return UUID(await world.add_user(email=fresh_address(), locale="de"))


async def test_unsubscribing_through_the_gateway(
    recipient: httpx.AsyncClient, world: World, person: UUID
) -> None:
    """The link shows its page without a key, and one click in an email program unsubscribes."""
    path = unsubscribe_path(SERVICE_SECRET, person, "marketing")
    page = await recipient.get(path)
    click = await recipient.post(path, data=ONE_CLICK)
    preferences = (await world.users.http.get(f"/users/{person}")).json()["preferences"]
    assert (page.status_code, click.status_code) == (200, 200)
    assert "Abbestellen" in page.text
    assert preferences["categories"]["marketing"]["email"] is False


async def test_saving_preferences_through_the_gateway(
    recipient: httpx.AsyncClient, world: World, person: UUID
) -> None:
    """The form is forwarded, and its response is returned."""
    path = preferences_path(SERVICE_SECRET, person)
    assert "<form" in (await recipient.get(path)).text
    saved = await recipient.post(path, data={"channel": "push"})
    stored = (await world.users.http.get(f"/users/{person}")).json()["preferences"]
    assert "Deine Einstellungen sind gespeichert" in saved.text
    # If other tests have added senders, the switch is stored for this sender alone.
    preferences = msgspec.convert(stored, Preferences)
    assert [preferences.allow(DEFAULT_SENDER, one) for one in (Channel.EMAIL, Channel.PUSH)] == [False, True]


async def test_security_headers_of_the_pages(
    recipient: httpx.AsyncClient, world: World, person: UUID
) -> None:
    """The browser gets the service's policy, and no cache or referrer contains the address."""
    path = preferences_path(SERVICE_SECRET, person)
    direct, through = await world.users.http.get(path), await recipient.get(path)
    for name in (
        "cache-control",
        "content-language",
        "content-security-policy",
        "content-type",
        "referrer-policy",
        "x-content-type-options",
        "x-robots-tag",
    ):
        assert through.headers[name] == direct.headers[name]
    assert through.content == direct.content


async def test_invalid_link_shows_a_page(recipient: httpx.AsyncClient) -> None:
    """A truncated link is explained in the browser's language."""
    answer = await recipient.get("/unsubscribe/cut-off", headers={"Accept-Language": "fr"})
    assert answer.status_code == 404
    assert "Ce lien ne fonctionne pas" in answer.text


@pytest.mark.parametrize("token", ["%2e%2e", "..%2fusers", "x%2f..%2f..%2fmetrics", "%3Fa=b", "%00"])
async def test_only_public_pages_are_forwarded(recipient: httpx.AsyncClient, token: str) -> None:
    """No token leads to the service's paths that need a credential."""
    for path in (f"/unsubscribe/{token}", f"/preferences/{token}"):
        assert (await recipient.get(path)).status_code == 404


@pytest.mark.parametrize("method", ["GET", "OPTIONS"])
async def test_signed_paths_are_not_logged(recipient: httpx.AsyncClient, person: UUID, method: str) -> None:
    """The access log contains the route instead of the path, which is a credential."""
    path = preferences_path(SERVICE_SECRET, person)
    with capture_logs() as lines:
        await recipient.request(method, path)
    logged = {line["path"] for line in lines if line["event"] == "request"}
    assert "/preferences/{token}" in logged
    assert path not in logged


async def test_limit_on_form_size(recipient: httpx.AsyncClient, person: UUID) -> None:
    """A body of more than 64 KiB is rejected before it reaches the user service."""
    path = preferences_path(SERVICE_SECRET, person)
    assert (await recipient.post(path, data={"x": "x" * 70_000})).status_code == 413


async def test_pages_while_user_service_is_down(open_gateway: OpenGateway, person: UUID) -> None:
    """The recipient is asked to try again later. An email program gets a 503 and can retry."""
    async with open_gateway(users_url=f"http://127.0.0.1:{free_port()}") as gateway:
        answer = await gateway.post(unsubscribe_path(SERVICE_SECRET, person, None), data=ONE_CLICK)
    assert answer.status_code == 503
    assert int(answer.headers["retry-after"]) >= 1
    assert "try again" in answer.text

"""The recommended installation, and an application on another origin whose page has the bell."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from uuid import uuid4

import pytest
from litestar import Litestar, MediaType, get

from support.hosted import hosted_stack
from support.ports import free_port
from support.serving import serving
from support.stack import Stack

PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8"><title>Shop</title>
<script type="module" src="{gateway}/inbox/tidings-inbox.js"></script>
<h1>Shop</h1>
<tidings-inbox token-url="/inbox-token"></tidings-inbox>
</html>"""


@dataclass(frozen=True)
class Shop:
    """The application, and the user who is signed in to it."""

    url: str
    user_id: str
    address: str


@pytest.fixture(scope="module")
async def stack() -> AsyncIterator[Stack]:
    """One installation for both browsers."""
    async with hosted_stack() as stack:
        yield stack


@pytest.fixture
async def shop(stack: Stack) -> AsyncIterator[Shop]:
    """The application, with a new user."""
    name = f"customer-{uuid4().hex[:8]}"
    user = {"external_id": name, "email": f"{name}@example.com", "confirmed": True}
    stored = (await stack.http.post(f"{stack.gateway}/v1/users", json=user)).raise_for_status().json()

    @get(["/", "/orders/{number:int}"], media_type=MediaType.HTML)
    async def show_page() -> str:
        return PAGE.format(gateway=stack.gateway)

    @get("/inbox-token")
    async def create_token() -> dict[str, object]:
        wanted = {"recipient": name, "preferences": True}
        return (await stack.http.post(f"{stack.gateway}/v1/tokens/inbox", json=wanted)).json()

    application = Litestar([show_page, create_token], logging_config=None, openapi_config=None)
    async with serving(application, free_port(), with_fast_path=False) as url:
        yield Shop(url, stored["id"], user["email"])

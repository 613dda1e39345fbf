"""The page, and the two routes that an application's own back end would have."""

from importlib.resources import files
from typing import Annotated, Any
from urllib.parse import urlsplit

import aiohttp
import msgspec
from litestar import MediaType, Response
from litestar.di import NamedDependency
from litestar.params import JSONBody
from msgspec import Meta

from tidings.kit.errors import Unavailable
from tidings.kit.http.public_files import JAVASCRIPT
from tidings.kit.http.routes import Routes
from tidings.kit.ids import new_id
from tidings.lab.simulator.settings import SimulatorSettings

PERSON = {"external_id": "demo", "email": "ada@example.com"}
"""The demonstration user of `tidings up`."""
SECONDS = 10
"""The time until the email, if the message is not seen: the shortest that Tidings accepts."""
TIMEOUT = aiohttp.ClientTimeout(total=10)

_HEADERS = {"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff"}
_PAGE = files(__package__).joinpath("bell.html").read_bytes()
_SCRIPT = files(__package__).joinpath("bell.js").read_bytes()


class Ring(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The request of the page. With `email`, an unseen message is also sent by email."""

    title: Annotated[str, Meta(min_length=1, max_length=200)]
    email: bool = False


Settings = NamedDependency[SimulatorSettings]
routes = Routes("/bell", include_in_schema=False)


@routes.get()
async def show_page(settings: Settings) -> Response[bytes]:
    gateway = settings.public_url.rstrip("/")
    page = _PAGE.replace(b"https://tidings.example.com", gateway.encode())
    headers = {**_HEADERS, "Content-Security-Policy": _build_security_policy(gateway)}
    return Response(page, media_type=MediaType.HTML, headers=headers)


@routes.get("/bell.js")
async def show_script() -> Response[bytes]:
    return Response(_SCRIPT, media_type=JAVASCRIPT, headers=_HEADERS)


@routes.get("/token")
async def create_token(settings: Settings) -> Response[bytes]:
    """Exchange the API key, which browsers must not see, for a token of the signed-in user."""
    wanted = {"recipient": PERSON["external_id"], "preferences": True}
    return await _post_to_gateway(settings, "/v1/tokens/inbox", wanted)


@routes.post("/ring")
async def ring(data: JSONBody[Ring], settings: Settings) -> Response[bytes]:
    """Send a notification to the inbox of the same user."""
    text = "You sent this from the page with the bell."
    request: dict[str, Any] = {"request_id": str(new_id()), "to": PERSON, "channel": "inbox"}
    content: dict[str, Any] = {"inbox": {"title": data.title, "body": text, "link": "/bell/"}}
    if data.email:
        content["email"] = {"subject": data.title, "text": text}
        request["fallback"] = {"channel": "email", "after_seconds": SECONDS}
    return await _post_to_gateway(
        settings, "/v1/notifications", {**request, "category": "general", "content": content}
    )


async def _post_to_gateway(settings: SimulatorSettings, path: str, body: dict[str, Any]) -> Response[bytes]:
    """Call the API as an application does, and return the gateway's response unchanged."""
    if settings.demo_api_key is None:
        message = "This page needs an API key: set TIDINGS_SIMULATOR_DEMO_API_KEY"
        raise Unavailable(message, code="gateway_unavailable")
    url = settings.gateway_url.rstrip("/") + path
    headers = {"Authorization": f"Bearer {settings.demo_api_key}"}
    try:
        async with aiohttp.request("POST", url, json=body, headers=headers, timeout=TIMEOUT) as answer:
            sent = {**_HEADERS, "Content-Type": answer.headers.get("Content-Type", "")}
            return Response(await answer.read(), status_code=answer.status, headers=sent)
    except (aiohttp.ClientError, TimeoutError, OSError) as error:
        message = f"The gateway is not responding at {url}: {error!r}"
        raise Unavailable(message, code="gateway_unavailable") from error


def _build_security_policy(gateway: str) -> str:
    """Only the page's own files, and the component and the API of the gateway."""
    parts = urlsplit(gateway)
    origin = f"{parts.scheme}://{parts.netloc}"
    return (
        f"default-src 'none'; style-src 'self'; script-src 'self' {origin}; connect-src 'self' {origin}; "
        "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    )

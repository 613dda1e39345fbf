"""The demo's pages, and the push service's scripts: browsers require a worker from the same origin."""

from collections.abc import Mapping
from dataclasses import dataclass
from importlib.resources import files

import aiohttp
from litestar import MediaType, Response, get
from litestar.di import NamedDependency
from litestar.handlers import HTTPRouteHandler

from tidings.kit.errors import Unavailable

TIMEOUT = 5
JAVASCRIPT = "text/javascript"

OWN = {"demo.css": MediaType.CSS, "demo.js": JAVASCRIPT, "worker.js": JAVASCRIPT}
FETCHED = ("sw.js", "subscribe.js", "public-key")

_HEADERS = {"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff"}
_PAGE_HEADERS = {
    **_HEADERS,
    "Content-Security-Policy": (
        "default-src 'none'; style-src 'self'; script-src 'self'; worker-src 'self'; connect-src 'self'; "
        "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ),
}


@dataclass(frozen=True, slots=True)
class PushService:
    """The address of the service whose scripts the page needs."""

    url: str | None


def demo_routes() -> list[HTTPRouteHandler]:
    """The routes below `/demo`."""
    page = _build_file_route("/demo", "demo.html", MediaType.HTML, _PAGE_HEADERS)
    own = [_build_file_route(f"/demo/{name}", name, kind, _HEADERS) for name, kind in OWN.items()]
    return [page, *own, *(_build_proxy_route(name) for name in FETCHED)]


def _build_file_route(path: str, name: str, media_type: str, headers: Mapping[str, str]) -> HTTPRouteHandler:
    content = files(__package__).joinpath(name).read_bytes()

    @get(path, include_in_schema=False)
    async def show() -> Response[bytes]:
        return Response(content, media_type=media_type, headers=headers)

    return show


def _build_proxy_route(name: str) -> HTTPRouteHandler:
    @get(f"/demo/{name}", include_in_schema=False)
    async def hand_on(push_service: NamedDependency[PushService]) -> Response[bytes]:
        if push_service.url is None:
            message = "The demo needs the push service: set TIDINGS_SIMULATOR_PUSH_URL, such as http://127.0.0.1:8004"
            raise Unavailable(message, code="push_unavailable")
        url = f"{push_service.url.rstrip('/')}/webpush/{name}"
        try:
            async with aiohttp.request("GET", url, timeout=aiohttp.ClientTimeout(total=TIMEOUT)) as answer:
                headers = {**_HEADERS, "Content-Type": answer.headers.get("Content-Type", "")}
                return Response(await answer.read(), status_code=answer.status, headers=headers)
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            message = f"The push service does not answer at {url}: {error!r}"
            raise Unavailable(message, code="push_unavailable") from error

    return hand_on

"""`/schema/users` and the like: the APIs behind the gateway, as its callers see them."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import msgspec
from cachetools import TTLCache
from litestar import Response, get
from litestar.di import NamedDependency
from litestar.handlers import HTTPRouteHandler
from litestar.response import Redirect

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.gateway.description import described_by
from tidings.gateway.proxy.forwarding import without_service
from tidings.gateway.proxy.services import FORWARDED, INBOX, service_of
from tidings.kit.auth import from_this_machine
from tidings.kit.errors import Unavailable
from tidings.kit.http.api_page.page import page_of
from tidings.kit.http.description import HEADERS, JSON_PATH

KEPT_SECONDS = 300.0
"""After an update of a service, its old description is shown for at most this long."""


@dataclass(frozen=True, slots=True)
class ServicePage:
    """The API description of a service, as a page and as JSON."""

    html: bytes
    json: bytes


class ServicePages:
    """Reads the descriptions from the services, and caches them for five minutes."""

    def __init__(self, services: Mapping[str, ServiceHttp]) -> None:
        self._services = services
        self._kept: TTLCache[str, ServicePage] = TTLCache(len(services), KEPT_SECONDS)

    async def page(self, service: str) -> ServicePage:
        """The description of a service's forwarded paths.

        Raises:
            Unavailable: the service is not responding, or has no address.
        """
        if service not in self._services:
            raise without_service(service)
        kept = self._kept.get(service)
        if kept is None:
            document = _below_v1(service, await self._description(service))
            html = await asyncio.to_thread(page_of, document, json_url=f"{service}{JSON_PATH}")
            kept = self._kept[service] = ServicePage(html.encode(), msgspec.json.encode(document))
        return kept

    async def _description(self, service: str) -> dict[str, Any]:
        try:
            return await self._services[service].read(dict[str, Any], f"/schema{JSON_PATH}")
        except (RemoteUnavailable, RemoteProblem) as error:
            raise Unavailable(
                f"The {service} service is not responding, so its API description is not available",
                code=f"{service}_unavailable",
            ) from error


def service_page_routes() -> list[HTTPRouteHandler]:
    """A page and its JSON for each service behind the gateway, and the way to the gateway's own page."""
    return [show_api, *(route for service in (*FORWARDED, INBOX) for route in _routes(service))]


@get("/", include_in_schema=False, status_code=307)
async def show_api() -> Redirect:
    """Lead from the gateway's address to its API page, also below the path of a proxy."""
    return Redirect("schema", status_code=307)


def _routes(service: str) -> list[HTTPRouteHandler]:
    path = f"/schema/{service}"

    @get(path, guards=[from_this_machine], include_in_schema=False, media_type="text/html")
    async def show(service_pages: NamedDependency[ServicePages]) -> Response[bytes]:
        return Response((await service_pages.page(service)).html, headers=HEADERS)

    @get(path + JSON_PATH, guards=[from_this_machine], include_in_schema=False, media_type="application/json")
    async def tell(service_pages: NamedDependency[ServicePages]) -> Response[bytes]:
        return Response((await service_pages.page(service)).json, headers=HEADERS)

    return [show, tell]


def _below_v1(service: str, document: dict[str, Any]) -> dict[str, Any]:
    description = f"The part of the API that the {service} service provides. The rest is at `/schema`."
    return {
        **document,
        "info": {**document["info"], "description": description},
        "paths": {
            f"/v1{path}": described_by(service, item)
            for path, item in document["paths"].items()
            if service_of(path) == service
        },
    }

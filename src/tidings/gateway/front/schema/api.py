"""`/schema` with the whole API, and `/schema/users` and the like with the part of one service."""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import msgspec
from cachetools import TTLCache
from litestar import Response, get
from litestar.di import NamedDependency
from litestar.handlers import HTTPRouteHandler
from litestar.response import Redirect

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.gateway.front.proxy.forwarding import missing_service_error
from tidings.gateway.front.schema.documents import SERVICES, Document, forwarded_part, whole_api
from tidings.kit.errors import Unavailable
from tidings.kit.http.api_page.page import page_of
from tidings.kit.http.description import HEADERS, JSON_PATH, SCHEMA_PATH
from tidings.kit.security.auth import from_this_machine

KEPT_SECONDS = 300.0
"""After an update of a service, its old description is shown for at most this long."""
READ_SECONDS = 10.0
"""A service builds its description when it is first asked for it."""


@dataclass(frozen=True)
class ApiPage:
    """An API description, as a page and as JSON. `name` is the last segment of the page's path."""

    name: str
    document: Document

    @cached_property
    def json(self) -> bytes:
        return msgspec.json.encode(self.document)

    @cached_property
    def html(self) -> bytes:
        return page_of(self.document, json_url=self.name + JSON_PATH).encode()


class ServicePages:
    """Reads the OpenAPI descriptions of the services, and caches them for five minutes."""

    def __init__(self, services: Mapping[str, ServiceHttp], own: Callable[[], Document]) -> None:
        self._services = services
        self._own = own
        self._cache: TTLCache[str, ApiPage] = TTLCache(len(services), KEPT_SECONDS)
        self._parts: dict[str, Document] = {}
        self._whole: ApiPage | None = None

    async def page(self, service: str) -> ApiPage:
        """The description of a service's forwarded paths.

        Raises:
            Unavailable: the service is not responding, or has no address.
        """
        if service not in self._services:
            raise missing_service_error(service)
        cached = self._cache.get(service)
        if cached is None:
            part = forwarded_part(service, await self._fetch_description(service))
            cached = ApiPage(service, part)
            self._cache[service] = cached
            self._parts[service] = part
            self._whole = None
        return cached

    async def whole(self) -> ApiPage:
        """The description of the whole API. For a service that is down, it has the last known part."""
        await asyncio.gather(*map(self._try_refresh_page, SERVICES))
        if self._whole is None:
            parts = {service: self._parts[service] for service in SERVICES if service in self._parts}
            self._whole = ApiPage(SCHEMA_PATH.removeprefix("/"), whole_api(self._own(), parts))
        return self._whole

    async def _try_refresh_page(self, service: str) -> None:
        with suppress(Unavailable):
            await self.page(service)

    async def _fetch_description(self, service: str) -> Document:
        try:
            return await self._services[service].read(dict[str, Any], SCHEMA_PATH + JSON_PATH)
        except (RemoteUnavailable, RemoteProblem) as error:
            raise Unavailable(
                f"The {service} service is not responding, so its API description is not available",
                code=f"{service}_unavailable",
            ) from error


def service_page_routes() -> list[HTTPRouteHandler]:
    """A page and its JSON for the whole API and for each service behind the gateway."""
    return [show_api, *(route for service in (None, *SERVICES) for route in _schema_routes(service))]


@get("/", include_in_schema=False, status_code=307)
async def show_api() -> Redirect:
    """Lead from the gateway's address to its API page, also below the path of a proxy."""
    return Redirect("schema", status_code=307)


def _schema_routes(service: str | None) -> list[HTTPRouteHandler]:
    path = SCHEMA_PATH if service is None else f"{SCHEMA_PATH}/{service}"

    async def load_page(pages: ServicePages) -> ApiPage:
        return await (pages.whole() if service is None else pages.page(service))

    @get(path, guards=[from_this_machine], include_in_schema=False, media_type="text/html")
    async def show(service_pages: NamedDependency[ServicePages]) -> Response[bytes]:
        page = await load_page(service_pages)
        return Response(await asyncio.to_thread(lambda: page.html), headers=HEADERS)

    @get(path + JSON_PATH, guards=[from_this_machine], include_in_schema=False, media_type="application/json")
    async def tell(service_pages: NamedDependency[ServicePages]) -> Response[bytes]:
        return Response((await load_page(service_pages)).json, headers=HEADERS)

    return [show, tell]

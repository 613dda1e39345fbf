"""Serves a service's OpenAPI description, for programs and for people."""

from collections.abc import Mapping
from http import HTTPStatus
from typing import Any

import msgspec
from litestar import Litestar, Request, Router
from litestar.handlers import HTTPRouteHandler
from litestar.openapi import OpenAPIConfig
from litestar.openapi.plugins import JsonRenderPlugin, OpenAPIRenderPlugin
from litestar.openapi.spec import Components, License, SecurityScheme
from litestar.routes import HTTPRoute

from tidings.kit.auth import BEARER, SERVICE, SESSION, ScopeGuard, from_this_machine, only_services
from tidings.kit.http.api_page.page import CONTENT_SECURITY_POLICY, page_of
from tidings.kit.http.problems import refusals, with_refusals
from tidings.kit.http.query_parameters import has_known_parameters
from tidings.kit.http.schemas import client_name, corrected
from tidings.kit.http.webhooks import DescribedWebhook, described_webhooks, types_of

JSON_PATH = "/openapi.json"
_OF_ALL = refusals({422: "`unknown_parameter`: A query parameter does not exist"})
HEADERS = {"Content-Security-Policy": CONTENT_SECURITY_POLICY, "X-Content-Type-Options": "nosniff"}


def openapi_config(
    name: str, version: str, description: str | None, webhooks: Mapping[str, DescribedWebhook]
) -> OpenAPIConfig:
    """The configuration of `/schema`. The description is built when it is first requested."""
    schemes = {
        BEARER: "An API key, an access token, a session token or a service token",
        SESSION: "The token of a session",
        SERVICE: "A token signed by another service of this installation",
    }
    as_json = DescriptionPlugin(webhooks)
    return OpenAPIConfig(
        title=f"Tidings {name}",
        version=version,
        description=description,
        license=License(name="Apache 2.0", identifier="Apache-2.0"),
        path="/schema",
        operation_id_creator=operation_id_of,
        use_handler_docstrings=True,
        render_plugins=[PagePlugin(as_json), as_json],
        webhooks=described_webhooks(webhooks) or None,
        openapi_router=Router(
            path="/schema",
            route_handlers=[],
            guards=[from_this_machine],
            response_headers=HEADERS,
            include_in_schema=False,
        ),
        components=Components(
            security_schemes={
                name: SecurityScheme(type="http", scheme="bearer", description=text)
                for name, text in schemes.items()
            }
        ),
        security=[{BEARER: []}],
    )


class DescriptionPlugin(JsonRenderPlugin):
    """Renders the description as JSON, once."""

    def __init__(self, webhooks: Mapping[str, DescribedWebhook]) -> None:
        super().__init__(path=JSON_PATH)
        self._webhooks = webhooks
        self._json: bytes | None = None

    def render(self, request: Request[Any, Any, Any], openapi_schema: dict[str, Any]) -> bytes:
        if self._json is None:
            self._json = super().render(request, _whole(openapi_schema, types_of(self._webhooks)))
        return self._json


class PagePlugin(OpenAPIRenderPlugin):
    """Renders the description as a page, once. The JSON has the examples as callers see them."""

    def __init__(self, description: DescriptionPlugin) -> None:
        super().__init__(path="/")
        self._description = description
        self._page: bytes | None = None

    def render(self, request: Request[Any, Any, Any], openapi_schema: dict[str, Any]) -> bytes:
        if self._page is None:
            document = msgspec.json.decode(self._description.render(request, openapi_schema))
            # Relative, so that it also works behind a proxy that serves this page below another path.
            self._page = page_of(document, json_url=f"schema{JSON_PATH}").encode()
        return self._page


def _whole(document: dict[str, Any], types: Mapping[str, Any]) -> dict[str, Any]:
    """The description for generated clients, including `types` that no operation uses."""
    components = document["components"]
    schemas = {
        client_name(name): {**schema, "title": client_name(name)}
        for name, schema in sorted({**types, **components["schemas"]}.items())
    }
    whole: dict[str, Any] = corrected({**document, "components": {**components, "schemas": schemas}})
    return whole


def operation_id_of(handler: HTTPRouteHandler, _method: object, _path: object) -> str:
    """An operation's name in generated clients: its function, in the style of JavaScript, Java and Go."""
    first, *others = handler.handler_name.split("_")
    return first + "".join(word.title() for word in others)


def complete_descriptions(app: Litestar) -> None:
    """Add the guards' credentials and the common errors to each operation, and remove invented examples."""
    for route in app.routes:
        if isinstance(route, HTTPRoute):
            for handler, _ in route.route_handler_map.values():
                if has_known_parameters(handler):
                    handler.responses = with_refusals(handler.responses, {422: _OF_ALL[422]})
                handler.response_description = (
                    handler.response_description or HTTPStatus(handler.status_code).phrase
                )
                guards = handler.resolve_guards()
                for guard in guards:
                    if isinstance(guard, ScopeGuard):
                        handler.security = guard.security(SERVICE if only_services in guards else BEARER)
                for response in (handler.responses or {}).values():
                    response.generate_examples = False  # they are random, and change with each start

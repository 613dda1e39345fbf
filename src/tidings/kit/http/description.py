"""Serves a service's OpenAPI description, for programs and for people.

The page is one HTML file that works without the Internet. Swagger UI and similar tools load from a CDN, or
would add a megabyte of JavaScript to watch for advisories.
"""

import tomllib
from collections.abc import Callable, Mapping
from functools import cache
from http import HTTPStatus
from pathlib import Path
from typing import Any

import msgspec
from litestar import Litestar, MediaType, Request, Router
from litestar.enums import OpenAPIMediaType
from litestar.handlers import HTTPRouteHandler
from litestar.openapi import OpenAPIConfig
from litestar.openapi.plugins import OpenAPIRenderPlugin
from litestar.openapi.spec import Components, License, SecurityScheme
from litestar.routes import HTTPRoute
from litestar.serialization import encode_json

from tidings.kit.http.api_page.page import CONTENT_SECURITY_POLICY, page_of
from tidings.kit.http.lazy_routes import prepared_routes
from tidings.kit.http.problems import error_responses, merge_error_responses
from tidings.kit.http.query_parameters import has_known_parameters
from tidings.kit.http.schemas import client_name, fix_for_generators
from tidings.kit.http.webhooks import DescribedWebhook, described_webhooks, types_of
from tidings.kit.security.auth import BEARER, SERVICE, SESSION, ScopeGuard, from_this_machine, only_services

SCHEMA_PATH = "/schema"
JSON_PATH = "/openapi.json"
_OF_ALL = error_responses({422: "`unknown_parameter`: A query parameter does not exist"})
HEADERS = {"Content-Security-Policy": CONTENT_SECURITY_POLICY, "X-Content-Type-Options": "nosniff"}


def openapi_config(
    name: str,
    version: str,
    *,
    description: str | None,
    webhooks: Mapping[str, DescribedWebhook],
    path: str,
    document: Callable[[], dict[str, Any]],
) -> OpenAPIConfig:
    """Configure Litestar to serve the OpenAPI `document` at `path`, as an HTML page and as JSON."""
    schemes = {
        BEARER: "An API key, an access token, a session token or a service token",
        SESSION: "The token of a session",
        SERVICE: "A token signed by another service of this installation",
    }
    # Relative, so that it also works behind a proxy that serves this page below another path.
    json_url = path.rpartition("/")[2] + JSON_PATH
    page = _RenderedOnce("/", MediaType.HTML, lambda: page_of(document(), json_url=json_url).encode())
    as_json = _RenderedOnce(JSON_PATH, OpenAPIMediaType.OPENAPI_JSON, lambda: msgspec.json.encode(document()))
    return OpenAPIConfig(
        title=f"Tidings {name}",
        version=version,
        description=description,
        license=License(name="Apache 2.0", identifier="Apache-2.0"),
        path=path,
        operation_id_creator=operation_id_of,
        use_handler_docstrings=True,
        render_plugins=[page, as_json],
        webhooks=described_webhooks(webhooks) or None,
        openapi_router=Router(
            path=path,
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


class _RenderedOnce(OpenAPIRenderPlugin):
    """Serves the OpenAPI page or its JSON. `content` renders it for the first request, and is then cached."""

    def __init__(
        self, path: str, media_type: MediaType | OpenAPIMediaType, content: Callable[[], bytes]
    ) -> None:
        super().__init__(path=path, media_type=media_type)
        self._content = cache(content)

    def render(self, request: Request[Any, Any, Any], openapi_schema: dict[str, Any]) -> bytes:
        del request, openapi_schema
        return self._content()


def document_of(app: Litestar, webhooks: Mapping[str, DescribedWebhook]) -> dict[str, Any]:
    """The description for generated clients as plain JSON values, including the types of `webhooks`."""
    for route in prepared_routes(app):
        _complete_descriptions(route)
        for plugin in app.plugins.receive_route:
            plugin.receive_route(route)
    document = app.openapi_schema.to_schema()
    components = document["components"]
    schemas = {
        client_name(name): {**schema, "title": client_name(name)}
        for name, schema in sorted({**types_of(webhooks), **components["schemas"]}.items())
    }
    whole = msgspec.json.decode(encode_json({**document, "components": {**components, "schemas": schemas}}))
    _add_field_descriptions(whole)
    return dict(fix_for_generators(whole))


def operation_id_of(handler: HTTPRouteHandler, _method: object, _path: object) -> str:
    """An operation's name in generated clients: its function, in the style of JavaScript, Java and Go."""
    first, *others = handler.handler_name.split("_")
    return first + "".join(word.title() for word in others)


def _complete_descriptions(route: HTTPRoute) -> None:
    """Complete the OpenAPI description of a route with its required credentials and common errors."""
    for handler in route.route_handlers:
        if has_known_parameters(handler):
            handler.responses = merge_error_responses(handler.responses, {422: _OF_ALL[422]})
        handler.response_description = handler.response_description or HTTPStatus(handler.status_code).phrase
        guards = handler.resolve_guards()
        for guard in guards:
            if isinstance(guard, ScopeGuard):
                handler.security = guard.security(SERVICE if only_services in guards else BEARER)
        for response in (handler.responses or {}).values():
            response.generate_examples = False  # they are random, and change with each start


@cache
def _load_field_descriptions() -> dict[tuple[str, str, str], str]:
    """Load the OpenAPI descriptions of fields and parameters from their TOML files.

    The keys are `("fields", type, name)` and `("parameters", operation, name)`. A description for all types
    or operations has `"shared"` in the middle.
    """
    return {
        ("parameters" if file.stem == "parameters" else "fields", owner, name): text
        for file in (Path(__file__).parents[2] / "contracts" / "descriptions").glob("*.toml")
        for owners, section in tomllib.loads(file.read_text("utf-8")).items()
        for owner in owners.split()
        for name, text in section.items()
    }


def _add_field_descriptions(document: dict[str, Any]) -> None:
    """Describe each field and parameter that the code does not describe, from `contracts/descriptions`."""
    for owner, schema in document["components"]["schemas"].items():
        for name, field in schema.get("properties", {}).items():
            _set_missing_description(field, "fields", owner, name)
    for operation in (one for item in document["paths"].values() for one in item.values()):
        for parameter in operation.get("parameters", ()):
            for node in (parameter["schema"], parameter):  # our pages read the schema's description
                _set_missing_description(node, "parameters", operation["operationId"], parameter["name"])


def _set_missing_description(node: dict[str, Any], kind: str, owner: str, name: str) -> None:
    text = _load_field_descriptions().get((kind, owner, name)) or _load_field_descriptions().get(
        (kind, "shared", name)
    )
    # If a field can be unset, Litestar puts its description into its only alternative.
    if text and not any("description" in one for one in (node, *node.get("oneOf", ()))):
        node["description"] = text

"""The HTTP side that all services share: health, metrics, schema and errors."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import Any, NamedTuple, Self

import structlog
from litestar import HttpMethod, Litestar, MediaType, Request, Response, Router
from litestar.datastructures import State
from litestar.handlers import HTTPRouteHandler
from litestar.routes import HTTPRoute
from litestar.types import ControllerRouterHandler, ExceptionHandlersMap, Scope

from tidings.kit.diagnosis.check_runner import CheckRunner
from tidings.kit.http import monitoring
from tidings.kit.http.collaborators import check_collaborators, link_collaborators
from tidings.kit.http.description import SCHEMA_PATH, document_of, openapi_config
from tidings.kit.http.durability import confirm_writes
from tidings.kit.http.fast_path import FastPath
from tidings.kit.http.json_bodies import JsonRequest
from tidings.kit.http.lazy_routes import LazyApplication
from tidings.kit.http.problems import render_problem
from tidings.kit.http.query_parameters import refuse_unknown_parameters
from tidings.kit.http.request_spans import trace_requests
from tidings.kit.http.requests import UNLOGGED_PATH, log_requests
from tidings.kit.http.schemas import StructSchemas
from tidings.kit.http.slashes import keep_slashes
from tidings.kit.http.webhooks import DescribedWebhook
from tidings.kit.installation.guard import current_guard
from tidings.kit.postgres.commit_barrier import CommitBarrier
from tidings.kit.security.auth import Authenticator
from tidings.kit.settings import HttpSettings
from tidings.kit.telemetry.gauges import GaugeRefresher
from tidings.kit.telemetry.tracing.spans import tracing

MAX_BODY_BYTES = 2 * 1024 * 1024

Check = Callable[[], Awaitable[None]]
log = structlog.get_logger(__name__)


class SingleUseRouter(Router):
    """A router that skips Litestar's deep copy of all its handlers, because only one application uses it."""

    def __deepcopy__(self, _: dict[int, object]) -> Self:
        return self


class BuiltRoutes(NamedTuple):
    """A Litestar application without state, and the types of the objects to inject into its handlers."""

    app: Litestar
    required: Mapping[type, str]


@dataclass(frozen=True, kw_only=True)
class HttpApi:
    """The routes of a service. They do not depend on settings, so a process builds them only once.

    Unknown query parameters are rejected, unless a route has its own `before_request`. `description` is the
    first paragraph of the API description, and `webhooks` are the requests that callers receive. Its page is
    at `schema_path`. `exception_handlers`, `after_exception` and `before_request` are those of Litestar.
    """

    name: str
    version: str
    routes: Sequence[ControllerRouterHandler]
    max_body_bytes: int = MAX_BODY_BYTES
    description: str | None = None
    schema_path: str = SCHEMA_PATH
    webhooks: Mapping[str, DescribedWebhook] = field(default_factory=dict)
    exception_handlers: ExceptionHandlersMap = field(default_factory=dict)
    after_exception: Sequence[Callable[[Exception, Scope], Awaitable[None]]] = ()
    before_request: Callable[[Request[Any, Any, Any]], Awaitable[None]] = refuse_unknown_parameters

    @cached_property
    def built(self) -> BuiltRoutes:
        """The Litestar application with these routes, which is built on first use and then cached.

        If a process reads it before it forks, its forks share the result.
        """
        router = SingleUseRouter("/", route_handlers=[*self.routes, *monitoring.routes])
        routes = [route for route in router.routes if isinstance(route, HTTPRoute)]
        _replace_options_handlers(routes)
        required = link_collaborators({handler for route in routes for handler in route.route_handlers})
        app = LazyApplication(
            route_handlers=[router],
            exception_handlers={Exception: render_problem, **self.exception_handlers},
            after_exception=self.after_exception,
            before_request=self.before_request,
            openapi_config=openapi_config(
                self.name,
                self.version,
                description=self.description,
                webhooks=self.webhooks,
                path=self.schema_path,
                document=lambda: self.document,
            ),
            plugins=[StructSchemas()],
            request_class=JsonRequest,
            request_max_body_size=self.max_body_bytes,
            logging_config=None,
        )
        return BuiltRoutes(app, required)

    @cached_property
    def document(self) -> dict[str, Any]:
        """The OpenAPI description. It is built when first read, and must not be changed."""
        return document_of(self.built.app, self.webhooks)


def build_app(
    api: HttpApi,
    *,
    authenticator: Authenticator,
    checks: Mapping[str, Check],
    provides: Iterable[object],
    optional_checks: Mapping[str, Check] | None = None,
    on_stop: Sequence[Callable[[], None]] = (),
    readings: Sequence[GaugeRefresher] = (),
    fast_path: FastPath | None = None,
) -> Litestar:
    """Create an application with the routes of `api` and a state of its own.

    `/health/ready` runs the `checks`: a failing one means 503, an optional one only `warn`. Route handlers
    get the objects in `provides` by type: `NamedDependency[<type>]`. When the process stops, `on_stop` is
    called to end endless responses. `readings` are refreshed before metrics are shown. `fast_path` may
    respond to plain requests before the framework sees them. A service with a database must provide its
    `CommitBarrier`, which then applies to all writes.

    Serve it without ASGI's lifespan events: their state would be that of all applications of `api`.
    """
    provided = {type(value): value for value in provides}
    check_collaborators(api.built.required, provided)
    app = copy(api.built.app)
    app.state = State(
        {
            "collaborators": provided,
            "authenticator": authenticator,
            "checks": checks,
            "optional_checks": optional_checks or {},
            "on_stop": on_stop,
            "readings": readings,
            "trusted_proxies": (),
            "metrics_token": None,
            "guard": current_guard.get(),
            "metrics_of": api.name,
            "service": api.name,
            "release": api.version,
            "check_runner": provided.get(CheckRunner),
            "fast_path": fast_path,
        }
    )
    barrier = provided.get(CommitBarrier)
    if isinstance(barrier, CommitBarrier):
        app.asgi_handler = confirm_writes(app.asgi_handler, barrier)
    # Litestar's own middleware runs after the router, so requests for unknown paths would have no ids.
    app.asgi_handler = log_requests(keep_slashes(app.asgi_handler))
    if tracing.begin is not None:
        app.asgi_handler = trace_requests(app.asgi_handler)
    return app


def production_checks(settings: HttpSettings, **more: Check) -> dict[str, Check]:
    """Build a health check that warns for each setting that is unfit for production, and add `more`.

    In development, the result is empty.
    """
    if settings.environment == "development":
        return {}
    concerns = settings.concerns()
    for name, concern in concerns.items():
        log.warning("degraded", check=name, detail=concern)
    return {**more, **{name: partial(_raise_settings_warning, concern) for name, concern in concerns.items()}}


async def _raise_settings_warning(concern: str) -> None:
    """A health check that always fails with this warning about a setting."""
    raise ValueError(concern)


def _replace_options_handlers(routes: Iterable[HTTPRoute]) -> None:
    """Make OPTIONS responses list all methods of a path. Litestar's own handlers list only the first.

    The paths of one router share a handler, so that the router's guards and middleware apply. Paths that
    contain a credential share a separate handler, which keeps them out of the log.
    """
    shared: dict[tuple[object, bool], HTTPRouteHandler] = {}
    for route in routes:
        unlogged = any(handler.opt.get(UNLOGGED_PATH) for handler in route.route_handlers)
        for index, handler in enumerate(route.route_handlers):
            if handler.fn.__module__ == HTTPRoute.__module__:
                ours = shared.setdefault((handler.owner, unlogged), copy(_list_methods))
                ours.owner = handler.owner
                ours.opt = {UNLOGGED_PATH: True} if unlogged else {}
                route.route_handlers[index] = ours


@HTTPRouteHandler(
    http_method=HttpMethod.OPTIONS, include_in_schema=False, media_type=MediaType.TEXT, status_code=204
)
async def _list_methods(request: Request[Any, Any, Any]) -> Response[None]:
    """List the methods of a path in the header `Allow`."""
    path = request.scope["path_template"]
    methods = next(one.methods for one in request.app.routes if one.path_format == path)
    return Response(None, headers={"Allow": ", ".join(sorted(methods))})

"""Prepares each route at its first request, instead of all routes when a process starts.

Litestar reads the signatures of a handler and its dependencies in about 2 ms. A service has up to 200
handlers, and few of them are used soon after a start. Litestar has no option for this, so pyproject.toml
limits its version. A wrong signature fails the tests, which prepare all routes.
"""

from collections.abc import Iterator

from litestar import Litestar, Router
from litestar.routes import HTTPRoute
from litestar.types import ControllerRouterHandler, HTTPScope, Receive, Send

from tidings.kit.http.collaborators import resolve_dependencies_sequentially


class LazyRoute(HTTPRoute):
    """The handlers of one path. Until `prepare`, its `route_handler_map` has no models of parameters."""

    def __init__(self, route: HTTPRoute) -> None:
        super().__init__(path=route.path, route_handlers=route.route_handlers)
        self._is_prepared = False
        for handler in self.route_handlers:
            for method in handler.http_methods:
                self.route_handler_map[method] = (handler, None)  # type: ignore[assignment] # routing needs no model

    def prepare(self) -> None:
        """Do the work that Litestar would have done when the route was registered."""
        if self._is_prepared:
            return
        for handler in self.route_handlers:
            handler.on_registration(handler.app)
        self.route_handler_map.clear()
        self.create_handler_map()
        resolve_dependencies_sequentially(self)
        self._is_prepared = True

    async def handle(self, scope: HTTPScope, receive: Receive, send: Send) -> None:  # type: ignore[override] # as in Litestar
        self.prepare()
        await super().handle(scope, receive, send)


class LazyApplication(Litestar):
    """An application whose routes are all `LazyRoute`s. One path must not be registered twice."""

    def register(self, value: ControllerRouterHandler) -> None:  # type: ignore[override] # as in Litestar
        Router.register(self, value)
        self.routes = [LazyRoute(route) if type(route) is HTTPRoute else route for route in self.routes]
        self.asgi_router.construct_routing_trie()


def prepared_routes(app: Litestar) -> Iterator[HTTPRoute]:
    """All routes of an application, each with the models of its parameters."""
    for route in app.routes:
        if isinstance(route, LazyRoute):
            route.prepare()
            yield route

"""Collects the route handlers of a resource, with the options that they share."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from litestar import delete, get, patch, post, put, route
from litestar.handlers import HTTPRouteHandler
from litestar.openapi import ResponseSpec
from litestar.types import AnyCallable, Guard

from tidings.kit.http.dry_runs import DRY_RUN
from tidings.kit.http.durability import READS_ONLY
from tidings.kit.http.problems import error_responses

Decorator = Callable[[AnyCallable], HTTPRouteHandler]


class Routes:
    """The routes below `path`. `@routes.get(…)` and the other decorators add one, and `*routes` lists them.

    `guards` protect all routes; `write_guards` replace them for methods other than GET. `errors` describe the
    error responses of all routes by status, and `not_found` the 404 of those with a parameter in their path.
    `options` are those of Litestar's decorators, such as `tags`. A route can replace each of them, and add
    its own `errors`.

    Litestar's `Router` needs a list of its handlers, and neither it nor a `Controller` can share responses.
    """

    def __init__(
        self,
        path: str = "",
        *,
        guards: Sequence[Guard] = (),
        write_guards: Sequence[Guard] | None = None,
        errors: Mapping[int, str] | None = None,
        not_found: str | None = None,
        **options: object,
    ) -> None:
        self.path = path
        self._guards = guards
        self._write_guards = guards if write_guards is None else write_guards
        self._errors = errors or {}
        self._not_found = not_found
        self._options = options
        self._handlers: list[HTTPRouteHandler] = []
        self._declared: dict[HTTPRouteHandler, tuple[str, dict[str, Any]]] = {}

    def __iter__(self) -> Iterator[HTTPRouteHandler]:
        return iter(self._handlers)

    def get(self, path: str = "", **options: object) -> Decorator:
        return self._add_route(get, path, options)

    def post(self, path: str = "", **options: object) -> Decorator:
        return self._add_route(post, path, options)

    def put(self, path: str = "", **options: object) -> Decorator:
        return self._add_route(put, path, options)

    def patch(self, path: str = "", **options: object) -> Decorator:
        return self._add_route(patch, path, options)

    def delete(self, path: str = "", **options: object) -> Decorator:
        return self._add_route(delete, path, options)

    def route(self, path: str = "", **options: object) -> Decorator:
        """Add a route for the methods in `http_method`."""
        return self._add_route(route, path, options)

    def add_dry_run(
        self, of: HTTPRouteHandler, answer: ResponseSpec | None = None, *, name: str, summary: str, text: str
    ) -> None:
        """Add `POST <path>/dry-run`, which previews a request to the route `of` without changing anything.

        Both routes share their options and handler, which tells them apart with `is_dry_run`. The new route
        responds with 200. `answer` describes that response if its type differs, and `name` is the OpenAPI
        operation id.
        """
        path, options = self._declared[of]
        responses = options["responses"]
        if answer is not None:
            others = {status: one for status, one in responses.items() if status != of.status_code}
            responses = {**others, 200: answer}
        own = {"operation_id": name, "summary": summary, "description": text, "status_code": 200}
        marked = {**options.get("opt", {}), **READS_ONLY, DRY_RUN: True}
        changed: dict[str, Any] = {**options, **own, "responses": responses, "opt": marked}
        self._handlers.append(post(f"{path}/dry-run", **changed)(of.fn))

    def _add_route(self, method: type[HTTPRouteHandler], path: str, own: Mapping[str, object]) -> Decorator:
        path = self.path + path
        guards = self._guards if method is get else self._write_guards
        options: dict[str, Any] = {"guards": guards, **self._options, **own}
        not_found = {404: self._not_found} if self._not_found and "{" in path else {}
        errors = {**not_found, **self._errors, **options.pop("errors", {})}
        if errors or options["guards"]:
            options["responses"] = {**options.get("responses", {}), **error_responses(errors)}
        handler = method(path, **options)
        self._handlers.append(handler)
        self._declared[handler] = path, options
        return handler

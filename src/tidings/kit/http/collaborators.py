"""Gives route handlers their collaborators by type, so that the type checker notices a renamed one.

The applications of a process share their routes. The collaborators are in the state of each application.
"""

from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from types import UnionType
from typing import Any, get_args, get_origin

from litestar import Litestar, Request
from litestar.di import Dependency, Provide
from litestar.exceptions import ImproperlyConfiguredException
from litestar.handlers import HTTPRouteHandler
from litestar.routes import HTTPRoute
from litestar.types import Scope


def collaborator[Collaborator](scope: Scope, kind: type[Collaborator]) -> Collaborator:
    """Look up an injected object by type, for guards, hooks and middleware, which have no dependencies."""
    found: Collaborator = Litestar.from_scope(scope).state["collaborators"][kind]
    return found


def link_collaborators(handlers: Iterable[HTTPRouteHandler]) -> dict[type, str]:
    """Inject the service's object of type X into each `NamedDependency[X]` parameter of the handlers.

    Returns the types that the service must provide, each with a handler that needs it. `X | None` is
    optional. Parameters that the route's own `dependencies` supply are skipped. Dependencies are set per
    handler for speed: if they were set on the application, Litestar would compare them all for each handler.

    Raises:
        TypeError: a handler and one of its dependencies use one name for different types.
    """
    required: dict[type, str] = {}
    for handler in handlers:
        kinds: dict[str, type] = {}
        for name, kind, optional in _collaborators_of(handler):
            if kinds.setdefault(name, kind) is not kind:
                raise TypeError(
                    f"{name!r} is a {kinds[name].__name__} in {handler}, and also a {kind.__name__}"
                )
            if not optional:
                required[kind] = f"{name!r} in {handler}"
        linked = {name: _dependency_provider(name, kind) for name, kind in kinds.items()}
        handler.dependencies = {**linked, **(handler.dependencies or {})}
    return required


def resolve_dependencies_sequentially(route: HTTPRoute) -> None:
    """Let a route's handlers get their dependencies one after the other.

    Litestar would start a task for each, which takes longer than the rest of a small request.
    """
    for _, model in route.route_handler_map.values():
        model.dependency_batches = [{one} for batch in model.dependency_batches for one in batch]


def check_collaborators(required: Mapping[type, str], provided: Mapping[type, object]) -> None:
    """Raise at start-up if a route handler needs an injected object whose type is not `provided`."""
    for kind, user in required.items():
        if kind not in provided:
            raise ImproperlyConfiguredException(f"No {kind.__name__} is provided for {user}")


def _collaborators_of(handler: HTTPRouteHandler) -> Iterator[tuple[str, type, bool]]:
    """Yield the parameters to inject by type into a route handler and its dependency functions.

    Each item is the parameter's name, its type, and whether it is optional.
    """
    own: dict[str, Any] = {}
    for layer in handler.ownership_layers:
        own |= layer.dependencies or {}
    for function in (handler.fn, *(getattr(provide, "dependency", provide) for provide in own.values())):
        for name, hint in function.__annotations__.items():
            marks = getattr(hint, "__metadata__", ())
            if name not in own and any(isinstance(mark, Dependency) for mark in marks):
                optional = isinstance(hint.__origin__, UnionType)
                wanted = get_args(hint.__origin__)[0] if optional else hint.__origin__
                yield name, get_origin(wanted) or wanted, optional


@cache
def _dependency_provider(_name: str, kind: type) -> Provide:
    """A provider that injects the object of this type. Litestar needs a separate one for each name."""

    def provide(request: Request[Any, Any, Any]) -> object:
        return request.app.state["collaborators"].get(kind)

    return Provide(provide, sync_to_thread=False)

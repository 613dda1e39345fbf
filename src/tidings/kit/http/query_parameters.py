"""Rejects unknown query parameters.

Otherwise a mistyped filter would match more than intended.
"""

from functools import cache
from typing import Any, Final

from litestar import Request
from litestar.handlers import BaseRouteHandler
from litestar.routes import HTTPRoute

from tidings.kit.errors import FieldFault, Unprocessable

REMOVED_PARAMETERS: Final = "removed_parameters"
"""The key in a route's `opt` for parameters that it once had, each with what to do instead."""


async def refuse_unknown_parameters(request: Request[Any, Any, Any]) -> None:
    """Reject a request with unknown query parameters, with an error that also lists the valid ones.

    Operations that are not in the OpenAPI description accept all parameters.
    """
    handler = request.route_handler
    if not request.scope["query_string"] or not has_known_parameters(handler):
        return
    known = _known_parameters(handler)
    unknown = sorted(set(request.query_params) - known)
    if unknown:
        listed = f"You can use {', '.join(sorted(known))}" if known else "This operation has none"
        removed = handler.opt.get(REMOVED_PARAMETERS, {})
        advice = next((removed[name] for name in unknown if name in removed), listed)
        raise Unprocessable(
            f"Unknown query parameter {', '.join(map(repr, unknown))}. {advice}",
            code="unknown_parameter",
            errors=[
                FieldFault(field=f"$.{name}", message="This parameter does not exist") for name in unknown
            ],
        )


@cache
def _known_parameters(handler: BaseRouteHandler) -> frozenset[str]:
    return frozenset(
        parameter.field_alias
        for route in handler.app.routes
        if isinstance(route, HTTPRoute)
        for owner, model in route.route_handler_map.values()
        if owner is handler and model is not None  # the handler's other paths may not be prepared yet
        for parameter in model.expected_query_params
    )


def has_known_parameters(handler: BaseRouteHandler) -> bool:
    """Whether a route rejects unknown query parameters, as those in OpenAPI that need a credential do."""
    return bool(handler.guards) and getattr(handler, "include_in_schema", True) is not False

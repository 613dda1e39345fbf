"""Normalises the times in a query, and rejects unknown parameters.

Otherwise a mistyped filter would match more than intended.
"""

import re
from functools import cache
from typing import Any, Final
from urllib.parse import quote, unquote_plus

from litestar import Request
from litestar.handlers import BaseRouteHandler
from litestar.routes import HTTPRoute

from tidings.kit.errors import FieldFault, Unprocessable
from tidings.kit.formats.time_suffixes import strip_zone_suffix

REMOVED_PARAMETERS: Final = "removed_parameters"
"""The key in a route's `opt` for parameters that it once had, each with what to do instead."""
_TIME_PARAMETER: Final = re.compile(r"(?<![^&])(since|until|created_from|created_to)=([^&]*+)")
"""Only these are times. Another parameter, such as a `request_id`, may only look like one."""


def strip_zone_suffixes(query: bytes) -> bytes:
    """A query string whose times have no suffixes of RFC 9557, which msgspec does not read."""
    if b"]" not in query and b"%5d" not in query.lower():
        return query
    return _TIME_PARAMETER.sub(
        lambda found: f"{found[1]}={quote(strip_zone_suffix(unquote_plus(found[2])))}",
        query.decode("latin-1"),
    ).encode("latin-1")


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

"""The parts of the OpenAPI description that all operations share."""

from collections.abc import Mapping
from typing import Any, get_type_hints

from litestar.handlers import HTTPRouteHandler
from litestar.openapi import ResponseSpec
from litestar.openapi.spec import Operation

from tidings.gateway.access.idempotency.middleware import (
    MAX_BODY_BYTES,
    MAX_KEY_LENGTH,
    OWN_IDEMPOTENCY,
    WRITES,
)
from tidings.kit.errors import Problem
from tidings.kit.http.problems import PROBLEM_JSON, error_responses, merge_error_responses
from tidings.kit.http.query_parameters import has_known_parameters

_OF_ALL = error_responses(
    {429: "`rate_limited`: The limit named in `limit` is used up. Retry after `Retry-After`"}
)
_WITHOUT_DATABASE = error_responses(
    {
        503: "`database_unavailable`: PostgreSQL is not responding. Send the same request again after "
        "`Retry-After`"
    }
)
_OF_WRITES = error_responses(
    {
        403: "`response_withheld`: The `Idempotency-Key` was used with another credential that has more "
        "permissions",
        409: "`idempotency_in_progress` or `answer_not_kept`: The `Idempotency-Key` is already in use",
        422: "`idempotency_key_reused` or `too_long_for_a_key`: The `Idempotency-Key` cannot be "
        "used for this request",
    }
)
_KEY = {
    "name": "Idempotency-Key",
    "in": "header",
    "schema": {"type": "string", "minLength": 1, "maxLength": MAX_KEY_LENGTH},
    "description": (
        "Makes the request safe to repeat. Repeated requests do nothing and get the same "
        "response, with `Idempotent-Replayed: true`. The key is kept for 24 hours unless the "
        "installation sets another time"
    ),
    "required": False,
    "x-max-body-bytes": MAX_BODY_BYTES,
}
_OWN_KEY = "request_id"


def add_shared_description(route: HTTPRouteHandler) -> None:
    """Add the shared responses and headers to a route's description, unless it is open to everyone."""
    if not has_known_parameters(route):
        return
    route.responses = {
        503: _WITHOUT_DATABASE[503],
        **merge_error_responses(route.responses, {429: _OF_ALL[429]}),
    }
    if route.http_methods & WRITES:
        if not route.opt.get(OWN_IDEMPOTENCY):
            route.responses = merge_error_responses(route.responses, _OF_WRITES)
        route.operation_class = _operation_with_idempotency_key(route)


def describe_forwarded_path(service: str, item: Mapping[str, Any]) -> dict[str, Any]:
    """A service's description of a forwarded path, with the gateway's own responses and headers."""
    absent = error_responses({503: f"`{service}_unavailable`: The {service} service is not responding"})
    added = {429: _OF_ALL[429], 503: merge_error_responses(_WITHOUT_DATABASE, {503: absent[503]})[503]}
    written = added | _OF_WRITES
    return {
        method: _extend_operation(operation, written, _KEY)
        if method.upper() in WRITES
        else _extend_operation(operation, added)
        for method, operation in item.items()
    }


def _extend_operation(
    operation: Mapping[str, Any], errors: Mapping[int, ResponseSpec], *parameters: Mapping[str, Any]
) -> dict[str, Any]:
    """An OpenAPI operation with further error responses and parameters."""
    responses = dict(operation["responses"])
    for status, spec in errors.items():
        responses[str(status)] = _merge_error_response(responses.get(str(status)), spec)
    all_parameters = [*operation.get("parameters", []), *parameters]
    return {**operation, "parameters": all_parameters, "responses": responses}


def _merge_error_response(known: Mapping[str, Any] | None, spec: ResponseSpec) -> dict[str, Any]:
    """Add the description of `spec` to the OpenAPI response `known`, if any."""
    if known is None:
        schema = {"$ref": f"#/components/schemas/{Problem.__name__}"}
        return {"description": spec.description, "content": {PROBLEM_JSON: {"schema": schema}}}
    if spec.description in known["description"]:
        return dict(known)
    return {**known, "description": f"{known['description']}. {spec.description}"}


def _operation_with_idempotency_key(route: HTTPRouteHandler) -> type[Operation]:
    """Build an OpenAPI operation class that documents the `Idempotency-Key` header of a write route.

    The header is not added to routes that implement idempotency themselves, because they declare it if they
    use it.
    """
    base: Any = route.operation_class

    class IdempotentOperation(base):  # type: ignore[misc]  # its base is only known at run time
        def to_schema(self) -> dict[str, Any]:
            operation: dict[str, Any] = super().to_schema()
            if not route.opt.get(OWN_IDEMPOTENCY):
                return _extend_operation(operation, {}, _KEY)
            for one in operation.get("parameters", ()):
                if one["name"] == _KEY["name"] and hasattr(get_type_hints(route.fn)["data"], _OWN_KEY):
                    one["x-overrides"] = _OWN_KEY
            return operation

    return IdempotentOperation

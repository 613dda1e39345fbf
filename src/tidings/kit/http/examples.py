"""Examples in the OpenAPI descriptions: real values of the types, so that they stay correct."""

from collections.abc import Mapping
from http import HTTPStatus
from typing import Any

import msgspec
from litestar.openapi.spec import (
    Example,
    OpenAPIMediaType,
    OpenAPIResponse,
    Operation,
    Parameter,
    RequestBody,
)


def example_of(
    *,
    request: object = None,
    requests: Mapping[str, object] | None = None,
    response_body: object = None,
    query: Mapping[str, str] | None = None,
) -> type[Operation]:
    """An operation whose description shows an example of the request and of the response.

    Structs are shown as JSON, and a str unchanged, for other formats. `requests` contains several requests by
    their titles. `query` contains parameters without which the operation would be rejected, though each is
    optional. Give the result to a route as `operation_class`.
    """

    class OperationWithExamples(Operation):
        def __init__(self, **fields: Any) -> None:  # noqa: ANN401 - those of `Operation`
            super().__init__(**fields)
            if request is not None and isinstance(self.request_body, RequestBody):
                # From a dict, Litestar leaves out the fields that are null. Callers do the same.
                sent = msgspec.to_builtins(request, str_keys=True)
                for name in getattr(request, "undescribed", ()):
                    del sent[name]
                _set_example(self.request_body.content, sent)
            if requests is not None and isinstance(self.request_body, RequestBody):
                for media_type in self.request_body.content.values():
                    media_type.examples = {
                        f"example-{number}": Example(summary=title, value=value)
                        for number, (title, value) in enumerate(requests.items(), start=1)
                    }
            for parameter in self.parameters or ():
                if isinstance(parameter, Parameter) and query and parameter.name in query:
                    parameter.example = query[parameter.name]
            for status, response in (self.responses or {}).items():
                succeeds = int(status) < HTTPStatus.MULTIPLE_CHOICES
                if response_body is not None and succeeds and isinstance(response, OpenAPIResponse):
                    _set_example(response.content or {}, response_body)

    return OperationWithExamples


class WithoutBody(Operation):
    """The `operation_class` of a 204 with headers. Litestar would describe its `Response[None]` as JSON."""

    def __init__(self, **fields: Any) -> None:  # noqa: ANN401 - those of `Operation`
        super().__init__(**fields)
        response = (self.responses or {}).get("204")
        if isinstance(response, OpenAPIResponse):
            response.content = None


def _set_example(content: dict[str, OpenAPIMediaType], value: object) -> None:
    for media_type in content.values():
        media_type.examples = {"example": Example(value=value)}

"""Describes a service's requests to its callers, as the `webhooks` of its OpenAPI description."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any

import msgspec
from litestar.openapi.spec import (
    Example,
    OpenAPIMediaType,
    OpenAPIResponse,
    Operation,
    PathItem,
    Reference,
    RequestBody,
)

from tidings.kit.http.schemas import always_present_fields

TYPES = "#/components/schemas/"


@dataclass(frozen=True, slots=True, kw_only=True)
class DescribedWebhook:
    """The OpenAPI documentation of one kind of webhook that Tidings sends.

    The body's schema comes from the class of `example`, and `types` are the classes of its fields. `events`
    are the values of the body's field `type` that identify this webhook. `taken` describes the 2XX response.
    """

    summary: str
    example: msgspec.Struct
    events: tuple[str, ...]
    types: tuple[type[msgspec.Struct], ...] = ()
    taken: str


def described_webhooks(webhooks: Mapping[str, DescribedWebhook]) -> dict[str, PathItem | Reference]:
    """Build the `webhooks` section of OpenAPI, in which each webhook is a POST to the caller's own URL."""
    return {name: PathItem(post=_webhook_operation(name, webhook)) for name, webhook in webhooks.items()}


def types_of(webhooks: Mapping[str, DescribedWebhook]) -> dict[str, Any]:
    """The schemas to which the descriptions of webhooks refer."""
    kinds = {kind for webhook in webhooks.values() for kind in (type(webhook.example), *webhook.types)}
    _, schemas = msgspec.json.schema_components(kinds, ref_template=f"{TYPES}{{name}}")
    for kind in kinds:
        schema = schemas[kind.__name__]
        schema["required"] = always_present_fields(kind)
        for field in msgspec.structs.fields(kind):
            member = schema["properties"][field.encode_name]
            member.pop("default", None)
            if field.type is datetime:  # msgspec only says this for times that need an offset
                member["format"] = "date-time"
    for webhook in webhooks.values():
        members = schemas[type(webhook.example).__name__]["properties"]
        members["type"] = {"type": "string", "enum": list(webhook.events)}
    return schemas


def _webhook_operation(name: str, webhook: DescribedWebhook) -> Operation:
    body = OpenAPIMediaType(
        schema=Reference(ref=f"{TYPES}{type(webhook.example).__name__}"),
        examples={"example": Example(value=webhook.example)},
    )
    return Operation(
        operation_id=name,
        summary=webhook.summary,
        request_body=RequestBody(content={"application/json": body}, required=True),
        responses={"2XX": OpenAPIResponse(description=webhook.taken)},
        security=[{}],
    )

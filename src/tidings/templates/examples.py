"""Requests and responses in the OpenAPI description: one template with its draft and versions."""

from collections.abc import Mapping
from http import HTTPStatus
from typing import Any

import msgspec
from litestar.enums import RequestEncodingType
from litestar.openapi import ResponseSpec
from litestar.openapi.spec import Example
from litestar.params import BodyKwarg

AT = "2026-01-31T12:00:00Z"

CONTENT: dict[str, Any] = {
    "default_locale": "en",
    "category": "transactional",
    "when_ambiguous": "retry",
    "content": {
        "en": {
            "email": {
                "subject": "Welcome, {{ name }}",
                "html": '<p>Hello {{ name }}, <a href="{{ link }}">have a look</a>.</p>',
            },
            "push": {"title": "Welcome, {{ name }}", "link": "{{ link }}"},
        }
    },
    "sample": {"name": "Ada", "link": "https://example.com/start"},
}
ID = "hello"
NEW = {"id": ID, **CONTENT}
VARIABLES = {"email": ["link", "name"], "push": ["link", "name"]}
WHY = {"note": "Link to the new start page", "published_by": "Ada"}
TEMPLATE = NEW | {"version": 3, "state": "published", "variables": VARIABLES, "created_at": AT} | WHY
DRAFT = TEMPLATE | {"version": 4, "state": "draft", "note": None}
SUMMARY = {
    "id": ID,
    "version": 3,
    "draft": True,
    "archived": False,
    "category": "transactional",
    "channels": ["email", "push"],
    "locales": ["en"],
    "updated_at": AT,
}
PAGE = {"templates": [SUMMARY], "next_cursor": None}
HISTORY = {"versions": [{"version": 3, "created_at": AT} | WHY], "next_cursor": "3"}
DIFFERENCE = {
    "id": ID,
    "from_version": 2,
    "to_version": 3,
    "fields": [{"field": "content.en.email.subject", "diff": "@@ -1 +1 @@\n-Hello\n+Welcome, {{ name }}"}],
    "breaking": [
        {
            "code": "variable_required",
            "field": "$.variables.name",
            "message": "`name` is required: requests without it are rejected",
        }
    ],
}
COMPILED = {
    "id": ID,
    "version": 3,
    "archived": False,
    "default_locale": "en",
    "category": "transactional",
    "when_ambiguous": "retry",
    "schema": None,
    "variables": VARIABLES,
    "forms": {"en": {"push": {"title": "Welcome, {{ name }}", "link": "{{ link }}"}}},
    "partials": {},
}
PARTIAL_SOURCE = {"source": "<p>Example Ltd, 1 High Street</p>"}
PARTIAL = {"name": "footer", **PARTIAL_SOURCE, "updated_at": AT}
RENDER = {"variables": {"name": "Ada", "link": "https://example.com/start"}, "locale": "en-GB"}
RENDERED = {
    "template_id": ID,
    "version": 3,
    "locales": {"push": "en"},
    "push": {"title": "Welcome, Ada", "body": "", "link": "https://example.com/start"},
    "warnings": [],
    "bytes": {"push": 66},
}
TEST = {"to": "me@example.com"}
TEST_RESULT = {"sent": True, "provider": "smtp", "detail": None}


def body(example: Mapping[str, Any]) -> BodyKwarg:
    return BodyKwarg(media_type=RequestEncodingType.JSON, examples=[Example(value=dict(example))])


def response(kind: type[msgspec.Struct], example: Mapping[str, Any], description: str) -> ResponseSpec:
    return ResponseSpec(
        kind, description=description, examples=[Example(value=msgspec.convert(example, kind))]
    )


def responses(
    kind: type[msgspec.Struct],
    example: Mapping[str, Any],
    *,
    status: HTTPStatus = HTTPStatus.OK,
    description: str = "Done",
    conditional: bool = False,
) -> dict[int, ResponseSpec]:
    """The responses of an operation that succeeds: `kind`, and 304 if it is a `conditional` read."""
    found = response(kind, example, description)
    unmodified = {304: ResponseSpec(None, description="`If-None-Match` names the current version")}
    return {int(status): found, **(unmodified if conditional else {})}

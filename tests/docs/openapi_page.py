"""The text of docs/openapi.json, the copy of `/schema/openapi.json`. It needs no server."""

import json
from importlib import import_module
from pathlib import Path

from tidings.gateway.front.schema.documents import SERVICES, forwarded_part, whole_api
from tidings.gateway.routes import API

PAGE = Path(__file__).parents[2] / "docs" / "openapi.json"
LEVELS = 5


def as_copy(document):
    """A description as the text of the copy, which has the version of the API instead of the release."""
    return _text(document | {"info": document["info"] | {"version": "1"}}) + "\n"


def _text(node, depth=0):
    """JSON with a line for each response and each field. A line for each value would double the size."""
    if not isinstance(node, dict) or not node or depth == LEVELS:
        return json.dumps(node)
    indent = " " * depth
    lines = (f"{indent} {json.dumps(name)}: {_text(value, depth + 1)}" for name, value in node.items())
    return "{\n" + ",\n".join(lines) + f"\n{indent}}}"


def openapi_page():
    """The description of an installation with all services."""
    parts = {
        service: forwarded_part(service, import_module(f"tidings.{service}.routes").API.document)
        for service in SERVICES
    }
    return as_copy(whole_api(API.document, parts))

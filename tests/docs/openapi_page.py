"""The text of docs/openapi.json, the copy of `/schema/openapi.json`. It needs no server."""

import json
from copy import deepcopy
from importlib import import_module
from pathlib import Path

from docs.release import RELEASE
from tidings.gateway.front.schema.documents import SERVICES, forwarded_part, whole_api
from tidings.gateway.routes import API
from tidings.gateway.sending.schedules.examples import SCHEDULE

PAGE = Path(__file__).parents[2] / "docs" / "openapi.json"
LEVELS = 5


def as_copy(document):
    """A description as the text of the copy, which does not depend on the build or today's date."""
    copy = deepcopy(document)
    copy["info"]["version"] = RELEASE
    bodies = copy["paths"]["/v1/schedules"]["post"]["requestBody"]["content"]["application/json"]
    bodies["examples"]["example"]["value"]["start_at_local"] = SCHEDULE.start_at_local.isoformat()
    return _text(copy) + "\n"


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

"""Messages and descriptions name the paths that callers use, not those of the service behind the gateway."""

import ast
import json
import re

from docs.openapi_page import PAGE
from docs.problem_codes import SOURCE

OF_OTHER_PRODUCTS = SOURCE / "cli" / "templates" / "convert"


def test_named_paths_begin_with_the_version():
    """Each text that names a request to the API, such as `PUT /v1/templates/{id}`, includes `/v1`."""
    paths = json.loads(PAGE.read_text("utf-8"))["paths"]
    resources = "|".join({path.split("/")[2] for path in paths if path.startswith("/v1/")})
    # The parser joins the parts of a text that is written on several lines.
    without_version = re.compile(rf"\b(GET|POST|PUT|PATCH|DELETE)\s+/({resources})\b")
    candidate = re.compile(rf"(?<!/v1)/({resources})\b")
    found = [
        f"{file}:{node.lineno}"
        for file in SOURCE.rglob("*.py")
        if not file.is_relative_to(OF_OTHER_PRODUCTS) and candidate.search(source := file.read_text("utf-8"))
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Constant) and without_version.search(str(node.value))
    ]
    assert found == []

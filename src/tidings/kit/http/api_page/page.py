"""Renders the page."""

import html
import re
from base64 import b64encode
from collections import defaultdict
from hashlib import sha256
from importlib.resources import files
from typing import Any

from minijinja import Environment, safe

from tidings.kit.http.api_page.openapi import Operation, named_types_in, operations_in


def _read_package_file(name: str) -> str:
    return files(__package__).joinpath(name).read_text("utf-8")


_CODE = re.compile(r"`([^`]+)`")
_LINK = re.compile(r"\[([^\[\]]+)\]\(([\w./#-]+)\)")
"""A Markdown link to one of our own pages. The pattern does not allow a scheme."""
_STYLE = _read_package_file("page.css")
CONTENT_SECURITY_POLICY = (
    f"default-src 'none'; style-src 'sha256-{b64encode(sha256(_STYLE.encode()).digest()).decode()}'; "
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
)


def page_of(document: dict[str, Any], *, json_url: str) -> str:
    """The description as HTML. `json_url` is the address of the JSON version."""
    by_tag: dict[str, list[Operation]] = defaultdict(list)
    for operation in operations_in(document):
        by_tag[operation.tag].append(operation)
    environment = Environment(
        loader=_read_package_file, filters={"prose": _markdown_to_html}, trim_blocks=True, lstrip_blocks=True
    )
    return environment.render_template(
        "page.html",
        title=document["info"]["title"],
        version=document["info"]["version"],
        description=document["info"].get("description", ""),
        tags=[{"name": name, "operations": operations} for name, operations in by_tag.items()],
        types=named_types_in(document),
        json_url=json_url,
        style=safe(_STYLE),
    )


def _markdown_to_html(text: str) -> str:
    """Paragraphs, links, and `code` between backticks: the parts of Markdown that our descriptions use."""
    escaped = (html.escape(part) for part in text.split("\n\n") if part)
    linked = (_LINK.sub(r'<a href="\2">\1</a>', part) for part in escaped)
    marked = (_CODE.sub(r"<code>\1</code>", part) for part in linked)
    return safe("".join(f"<p>{part}</p>" for part in marked))

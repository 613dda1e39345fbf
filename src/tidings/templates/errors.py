"""Errors for templates that do not exist or cannot be changed."""

from tidings.contracts.base import is_slug
from tidings.kit.errors import NotFound
from tidings.kit.http.resources import Resource

TEMPLATE = Resource("template", code="unknown_template")
PARTIAL = Resource("partial", code="unknown_partial")


def template_id_in(text: str) -> str:
    """The template id in a path."""
    if not is_slug(text):
        raise TEMPLATE.missing(text)
    return text


def unknown_version(template_id: str, version: int | None) -> NotFound:
    """The error for an unknown version; without a number, for a template without any version."""
    if version is None:
        message = (
            f"The template {template_id} is not published yet. Read its draft, or publish it with "
            f"POST /templates/{template_id}/publish"
        )
    else:
        message = f"The template {template_id} has no version {version}"
    return NotFound(message, code="unknown_version")


def unknown_draft(template_id: str) -> NotFound:
    """The error for a template without a draft."""
    return NotFound(
        f"The template {template_id} has no draft. Create one with PUT /templates/{template_id}/draft",
        code="unknown_draft",
    )

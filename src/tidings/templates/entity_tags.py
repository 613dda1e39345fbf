"""Entity tags and conditional requests (RFC 9110, sections 8.8.3 and 13.1)."""

from http import HTTPStatus
from typing import Any

import msgspec
from litestar import Response

from tidings.contracts.templates import Partial, Template
from tidings.kit.http import entity_tags
from tidings.kit.http.entity_tags import is_known, not_modified, require_tag

_NOT_TAGGED = frozenset({"note", "published_by", "warnings", "provided"})
_TAGGED_IF_SET = frozenset({"channels", "fallback", "expires_after"})


def tag_of(value: Template | Partial) -> str:
    """The strong entity tag of a template or partial."""
    if not isinstance(value, Template):
        return entity_tags.tag_of(value)
    # These fields only change together with others, and files in git contain tags from before they existed.
    fields = {name: part for name, part in msgspec.structs.asdict(value).items() if name not in _NOT_TAGGED}
    fields = {name: part for name, part in fields.items() if part or name not in _TAGGED_IF_SET}
    return entity_tags.tag_of(fields, prefix=f"{value.version}-")


def tagged(
    value: Template | Partial, *, status: HTTPStatus = HTTPStatus.OK, location: str | None = None
) -> Response[Any]:
    """The response to a write: the stored content, with the entity tag for the next write."""
    headers = {"ETag": tag_of(value)} | ({"Location": location} if location else {})
    return Response(value, status_code=status, headers=headers)


def fresh(value: Template | Partial, if_none_match: str | None) -> Response[Any]:
    """The response to a read: 304 if the caller has the content already."""
    tag = tag_of(value)
    if is_known(if_none_match, tag):
        return not_modified(tag)
    return Response(value, headers={"ETag": tag})


def require_match(if_match: str | None, current: Template | Partial | None) -> None:
    """Check the caller's `If-Match`, if there is one, against the stored content."""
    require_tag(if_match, None if current is None else tag_of(current))

"""Entity tags, and conditional requests with them (RFC 9110, sections 8.8.3 and 13.1)."""

import re
from collections.abc import Sequence
from hashlib import sha256
from http import HTTPStatus
from typing import Annotated, Any

import msgspec
from litestar import Response
from litestar.openapi.spec import Example
from litestar.params import HeaderParameter

from tidings.kit.errors import PreconditionFailed
from tidings.kit.formats.compressed_etags import uncompressed_tag

IfMatch = Annotated[
    str | None,
    HeaderParameter(
        name="If-Match",
        description="The `ETag` that you last read. If the object has changed since, the request is "
        "rejected with 412",
        examples=[Example(value='"3-5f2c1c3f9d0b7a44"')],
    ),
]
IfNoneMatch = Annotated[
    str | None,
    HeaderParameter(
        name="If-None-Match",
        description="The `ETag` that you last read. If it is still current, the response is 304 without a "
        "body",
        examples=[Example(value='"3-5f2c1c3f9d0b7a44"')],
    ),
]

_TAG = re.compile(r'(?:W/)?"[^"]*"')


def tag_of(value: object, *, prefix: str = "") -> str:
    """The strong entity tag for the content of a response."""
    return f'"{prefix}{sha256(msgspec.json.encode(value)).hexdigest()[:16]}"'


def tags_in(header: str) -> Sequence[str]:
    """Parse the ETags in `If-Match` or `If-None-Match`, and undo the changes of a compressing proxy."""
    return [uncompressed_tag(tag) for tag in _TAG.findall(header)]


def require_tag(if_match: str | None, current: str | None) -> None:
    """Allow a write only if the object is still as the caller last read it, if `If-Match` is set."""
    if if_match is None or (current is not None and if_match.strip() == "*"):
        return
    if current is None or current not in tags_in(if_match):
        now = "the object does not exist" if current is None else f"the current version is {current}"
        raise PreconditionFailed(
            f"You read {if_match}, but {now}. Read the object again, apply your change, and send its new "
            "ETag",
            code="changed_meanwhile",
        )


def is_known(if_none_match: str | None, tag: str) -> bool:
    """Whether the client has the current version: its `If-None-Match` contains the ETag `tag`, or is `*`."""
    if if_none_match is None:
        return False
    return if_none_match.strip() == "*" or tag in tags_in(if_none_match)


def not_modified(tag: str) -> Response[Any]:
    """Build an empty `304 Not Modified` response with `tag` as its ETag."""
    return Response(None, status_code=HTTPStatus.NOT_MODIFIED, headers={"ETag": tag})

"""The response to an import. It can begin while the upload is still running."""

from collections import deque
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from time import monotonic
from typing import Any

import msgspec
import structlog
from litestar.exceptions import HTTPException
from litestar.openapi import ResponseSpec
from litestar.openapi.spec import Example, OpenAPIMediaType, Operation, RequestBody, Schema
from litestar.openapi.spec.enums import OpenAPIType

from tidings.contracts.users import ImportEvent
from tidings.kit.errors import ContentTooLarge, Forbidden, TooSlow, Unprocessable
from tidings.kit.http.duplex import DuplexResponse
from tidings.kit.http.examples import example_of
from tidings.kit.security.auth import AuthenticatedRequest
from tidings.users import examples
from tidings.users.imports.lines import MAX_BYTES, XLSX, Chunks, TooLargeImport, UnreadableImport

NDJSON, CSV = "application/x-ndjson", "text/csv"
MAX_UNREAD_BYTES = 64 * 1024 * 1024
"""How much is still read of an upload that has failed, so that its sender reads the response."""
QUICK_SECONDS = 4.0
QUICK_BYTES_PER_SECOND = 500_000
"""A quick upload has this rate after its first seconds. The TypeScript client waits 5 s, at half the rate."""
RESPONSES = {
    200: ResponseSpec(
        ImportEvent,
        description="One JSON object per line",
        media_type=NDJSON,
        examples=[Example(value=examples.IMPORT_RESPONSE)],
    ),
}
ERRORS = {
    413: "`body_too_large`: The limit is 64 MiB; for .xlsx, 16 MiB and 128 MiB unpacked",
    415: "`unsupported_media_type`",
    422: "`unreadable_import`: The format, the encoding or a column is unknown. Nothing was stored",
}

log = structlog.get_logger(__name__)


def upload_of(shown: Mapping[str, str], *, answer: object = None) -> type[Operation]:
    """Describes an upload for OpenAPI, with an example for each media type, and one of the response.

    Litestar only describes the bodies that it reads itself.
    """

    class Described(example_of(response_body=answer)):  # type: ignore[misc] # the class is made at run time
        def __init__(self, **fields: Any) -> None:  # noqa: ANN401 - those of `Operation`
            super().__init__(**fields)
            text = Schema(type=OpenAPIType.STRING)
            content = {
                media_type: OpenAPIMediaType(schema=text, examples={"example": Example(value=value)})
                for media_type, value in shown.items()
            }
            description = f"You can also send an .xlsx file, as `{XLSX}`."
            self.request_body = RequestBody(content=content, description=description, required=True)

    return Described


async def receive_upload(request: AuthenticatedRequest) -> Chunks:
    """The parts of an upload. If it has a length and arrives quickly, they only begin when all are here.

    nginx sends a body in this way, and stops once the response has begun. Slow callers get their response
    earlier, because their clients would give up.
    """
    upload = request.stream()
    waiting = deque[bytes]()
    if 0 < (request.content_length or 0) <= MAX_BYTES:
        deadline = monotonic() + QUICK_SECONDS
        async for chunk in upload:
            waiting.append(chunk)
            deadline += len(chunk) / QUICK_BYTES_PER_SECOND
            if monotonic() > deadline:
                break
    while waiting:
        yield waiting.popleft()
    async for chunk in upload:
        yield chunk


async def stream_events(upload: Chunks, events: AsyncIterator[ImportEvent]) -> DuplexResponse:
    """Stream the events of an import.

    Raises:
        ContentTooLarge: the upload is too large, and nothing was stored.
        Forbidden: the caller must not store the first batch, and nothing was stored.
        Unprocessable: the upload cannot be read, and nothing was stored.
    """
    async with refusing(upload):
        first = await anext(events)
    return DuplexResponse(iterator=_stream_events(upload, first, events), media_type=NDJSON)


@asynccontextmanager
async def refusing(upload: Chunks) -> AsyncIterator[None]:
    """Turn the error of an upload that cannot be read or stored into the response."""
    try:
        yield
    except Forbidden:
        await drain(upload)
        raise
    except TooLargeImport as error:
        await drain(upload)
        raise ContentTooLarge(f"{error}, and nothing was stored", code="body_too_large") from error
    except UnreadableImport as error:
        await drain(upload)
        fault = msgspec.structs.replace(error.fault, message=f"Line {error.line}: {error}")
        message = f"The import cannot be read, and nothing was stored. {fault.message}"
        raise Unprocessable(message, code="unreadable_import", errors=[fault]) from error


async def _stream_events(
    upload: Chunks, first: ImportEvent, events: AsyncIterator[ImportEvent]
) -> AsyncIterator[bytes]:
    try:
        yield msgspec.json.encode(first) + b"\n"
        async for event in events:
            yield msgspec.json.encode(event) + b"\n"
        await drain(upload)
    except (HTTPException, TooSlow) as error:
        log.info("import_broken_off", reason=error.detail)


async def drain(upload: Chunks) -> None:
    """Read the rest of an upload, so that its sender reads the response."""
    taken = 0
    async for chunk in upload:
        taken += len(chunk)
        if taken > MAX_UNREAD_BYTES:
            return

"""The response to an import. It begins when the whole file has arrived and is checked."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Any

import msgspec
import structlog
from litestar.openapi import ResponseSpec
from litestar.openapi.spec import Example, OpenAPIMediaType, Operation, RequestBody, Schema
from litestar.openapi.spec.enums import OpenAPIType

from tidings.contracts.users import ImportEvent
from tidings.kit.errors import ContentTooLarge, TooSlow, Unprocessable
from tidings.kit.http.duplex import DuplexResponse
from tidings.kit.http.examples import example_of
from tidings.users import examples
from tidings.users.imports.advice import advise, join_faults
from tidings.users.imports.lines import XLSX, Chunks, TooLargeImport, UnreadableImport

NDJSON, CSV = "application/x-ndjson", "text/csv"
MAX_UNREAD_BYTES = 64 * 1024 * 1024
"""How much is still read of an upload that has failed, so that its sender reads the response."""
RESPONSES = {
    200: ResponseSpec(
        ImportEvent,
        description="One JSON object per line",
        media_type=NDJSON,
        examples=[Example(value=examples.IMPORT_RESPONSE)],
    ),
}
ERRORS = {
    413: "`body_too_large`: The limit is 64 MiB; for a JSON list, 8 MiB; for .xlsx, 16 MiB and 128 MiB "
    "unpacked",
    415: "`unsupported_media_type`",
    422: "`unreadable_import`: The format, the encoding or a column is unknown or in doubt, or a "
    "row is broken or hidden. Nothing was stored",
    503: "`busy`: Other large imports are running. Send the file again after `Retry-After`",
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


async def stream_events(upload: Chunks, events: AsyncIterator[ImportEvent]) -> DuplexResponse:
    """Stream the events of an import.

    Raises:
        ContentTooLarge: the upload is too large, and nothing was stored.
        Forbidden: the caller must not store the first batch, and nothing was stored.
        Unprocessable: the upload cannot be read, and nothing was stored.
    """
    async with refusing(upload):
        first = await anext(events)
    return DuplexResponse(iterator=_stream_events(first, events), media_type=NDJSON)


@asynccontextmanager
async def refusing(upload: Chunks) -> AsyncIterator[None]:
    """Turn the error of an upload that cannot be read into the response."""
    try:
        yield
    except TooLargeImport as error:
        await _drain(upload)
        raise ContentTooLarge(f"{error}. Nothing was stored", code="body_too_large") from error
    except UnreadableImport as error:
        faults = [
            advise(
                f"Line {one.line}: {one.message}",
                *one.remedies,
                code=one.code,
                field=one.field,
                values=one.values,
            )
            for one in error.faults
        ]
        message = f"The import cannot be read, and nothing was stored. {join_faults(faults).message}"
        raise Unprocessable(message, code="unreadable_import", errors=faults) from error


async def _stream_events(first: ImportEvent, events: AsyncIterator[ImportEvent]) -> AsyncIterator[bytes]:
    try:
        yield msgspec.json.encode(first) + b"\n"
        async for event in events:
            yield msgspec.json.encode(event) + b"\n"
    except TooSlow as error:
        log.info("import_broken_off", reason=error.detail)


async def _drain(upload: Chunks) -> None:
    """Read the rest of an upload, so that its sender reads the response."""
    taken = 0
    async for chunk in upload:
        taken += len(chunk)
        if taken > MAX_UNREAD_BYTES:
            return

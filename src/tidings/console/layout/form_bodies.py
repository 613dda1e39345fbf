"""Reads forms that come from our own pages. Limits their size, and lets other requests continue meanwhile."""

import asyncio
from typing import Final
from urllib.parse import unquote_to_bytes, urlsplit

from litestar.enums import RequestEncodingType

from tidings.console.layout.forms import Form
from tidings.console.layout.request_context import AnyRequest, NotSignedIn, RequestContexts
from tidings.console.settings import ConsoleSettings
from tidings.kit.errors import ContentTooLarge, Forbidden

SAFE = frozenset({"GET", "HEAD", "OPTIONS"})

MAX_FIELDS: Final = 1_000
SIGNED_OUT_BYTES: Final = 1024 * 1024
"""Enough to offer the typed text again after a session has expired."""
AT_ONCE_BYTES: Final = 64 * 1024
"""Decoding this much takes a few milliseconds. Then other requests can run."""


async def read_form(request: AnyRequest) -> None:
    """Read the form in a request, so that an error page can offer it again.

    Raises:
        ContentTooLarge: it has too many fields, or is large and its sender is not signed in.
    """
    fields: dict[str, list[str]] = {}
    if request.content_type[0] == RequestEncodingType.URL_ENCODED:
        length = request.content_length
        if (length is None or length > SIGNED_OUT_BYTES) and not await _is_signed_in(request):
            raise ContentTooLarge(
                f"You are not signed in, and this form is larger than {SIGNED_OUT_BYTES // 1024**2} MiB. "
                "Sign in on another tab, then go back and send the form again",
                code="body_too_large",
            )
        # `Request.form` would read any number of fields without a break, and keep them.
        for name, value in await _decode_fields(await request.body()):
            fields.setdefault(name, []).append(value.replace("\r\n", "\n"))
    request.state.form = Form(fields)


async def _is_signed_in(request: AnyRequest) -> bool:
    contexts: RequestContexts = request.app.state.contexts
    try:
        await contexts.open(request)
    except NotSignedIn:
        return False
    return True


async def _decode_fields(body: bytes) -> list[tuple[str, str]]:
    """The fields of a form, with empty ones (URL Standard, "application/x-www-form-urlencoded parsing")."""
    if body.count(b"&") >= MAX_FIELDS:
        raise ContentTooLarge(f"A form can have up to {MAX_FIELDS:,} fields", code="body_too_large")
    fields = []
    for field in filter(None, body.split(b"&")):
        name, _, value = field.partition(b"=")
        fields.append((await _decode_text(name), await _decode_text(value)))
        if len(body) > AT_ONCE_BYTES:
            await asyncio.sleep(0)
    return fields


async def _decode_text(encoded: bytes) -> str:
    decoded = bytearray()
    start = 0
    while start < len(encoded):
        end = start + AT_ONCE_BYTES
        if end < len(encoded):
            cut = encoded.rfind(b"%", end - 2, end)  # %C3 stays whole
            end = end if cut < 0 else cut
            await asyncio.sleep(0)
        decoded += unquote_to_bytes(encoded[start:end].replace(b"+", b" "))
        start = end
    return decoded.decode(errors="replace")


async def same_origin(request: AnyRequest) -> None:
    """Reject requests that another site makes a browser send.

    Browsers name the page that a form came from, and do not send the session's cookie with the forms of
    other sites. Each of these would be enough alone.

    Raises:
        Forbidden: the request changes something, and comes from another site.
    """
    if request.method in SAFE:
        return
    origin = request.headers.get("origin")
    settings: ConsoleSettings = request.app.state.console
    own = {request.headers.get("host", "")}
    if settings.url:
        own.add(urlsplit(settings.url).netloc)
    if origin is not None and urlsplit(origin).netloc not in own:
        raise Forbidden("This form was sent from another site", code="foreign_origin")

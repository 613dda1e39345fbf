"""Shows an email in a frame: as a separate document with its own styles, which cannot run scripts."""

from typing import Final

from litestar import MediaType, Response

POLICY: Final = (
    "sandbox{allowed}; default-src 'none'; style-src 'unsafe-inline'; img-src data:{sources}; "
    "frame-ancestors 'self'"
)
HEADERS: Final = {
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}


def letter(html: str | None, *, images: bool = False, readable: bool = False) -> Response[str]:
    """The document. It loads `images` from other servers only if the person asked for them.

    If it is `readable`, the console's page can access the document, to dim it or to find words in it.
    """
    policy = POLICY.format(
        allowed=" allow-same-origin" if readable else "", sources=" https: http:" if images else ""
    )
    headers = {**HEADERS, "Content-Security-Policy": policy}
    return Response(html or "", status_code=200, media_type=MediaType.HTML, headers=headers)

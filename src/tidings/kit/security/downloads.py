"""Downloads the file behind an attachment's URL, for the gateway and for the email service."""

from codecs import BOM_UTF8
from dataclasses import dataclass
from http import HTTPStatus
from time import monotonic
from typing import Final
from urllib.parse import urljoin

from tidings.kit.security.outbound import (
    Fetched,
    ForbiddenAddress,
    OnSize,
    Outbound,
    Unreachable,
    exact_url,
)

DOWNLOAD_SECONDS: Final = 20.0
MAX_REDIRECTS: Final = 5
_EXEMPTION: Final = (
    "To allow a server in your own network, add its host:port to TIDINGS_EMAIL_ATTACHMENT_HOSTS"
)
_PASSING: Final = frozenset({HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_EARLY, HTTPStatus.TOO_MANY_REQUESTS})
_REDIRECTS: Final = frozenset(
    {
        HTTPStatus.MOVED_PERMANENTLY,
        HTTPStatus.FOUND,
        HTTPStatus.SEE_OTHER,
        HTTPStatus.TEMPORARY_REDIRECT,
        HTTPStatus.PERMANENT_REDIRECT,
    }
)
_PAGE_TYPES: Final = frozenset({"text/html", "application/xhtml+xml"})
_TEXT_TYPES: Final = ("text/", "application/xhtml+xml", "application/xml", "application/json")
_MARKUP_TYPES: Final = ("text/html", "text/plain", "text/xml", "application/xhtml+xml", "application/xml")
_SNIFFED_BYTES: Final = 1024


@dataclass(frozen=True, slots=True)
class DownloadedFile:
    """The body of a response with the status 200. If it is a web page, it fits only the `page_types`."""

    content: bytes
    page_types: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class FailedDownload:
    """Why a file was not downloaded. Of the URL, `why` names at most the host: the rest may be a secret."""

    why: str
    is_temporary: bool = False

    @classmethod
    def of_forbidden(cls, error: ForbiddenAddress) -> FailedDownload:
        return cls(f"{error}. {_EXEMPTION}")


async def download_file(
    outbound: Outbound, url: str, *, limit_bytes: int, on_size: OnSize, seconds: float = DOWNLOAD_SECONDS
) -> DownloadedFile | FailedDownload:
    """Download a file, with all redirects, within `seconds`. The time that `on_size` waits does not count.

    `outbound` checks the target of each redirect like the first URL. After `https://`, only its listed hosts
    can use `http://`.

    Raises:
        TooLarge: the file has more than `limit_bytes`.
    """
    deadline = monotonic() + seconds
    needs_https = False
    for redirects in range(MAX_REDIRECTS + 1):
        remaining = max(round(deadline - monotonic(), 1), 0)
        try:
            fetched = await outbound.request(
                "GET",
                url,
                limit_bytes=limit_bytes,
                seconds=remaining,
                on_size=on_size,
                needs_https=needs_https,
            )
        except ForbiddenAddress as error:
            return _note_redirect(FailedDownload.of_forbidden(error), redirects)
        except Unreachable as error:
            return _note_redirect(FailedDownload(str(error), is_temporary=True), redirects)
        if fetched.status == HTTPStatus.OK:
            return DownloadedFile(fetched.body, _list_page_types(fetched))
        if fetched.status not in _REDIRECTS or not fetched.headers.get("Location"):
            return _note_redirect(_describe_status(fetched.status), redirects)
        needs_https = needs_https or exact_url(url).scheme == "https"
        try:
            url = _resolve_location(url, fetched.headers["Location"])
        except ValueError:
            return FailedDownload("its server redirects to a malformed URL")
    return FailedDownload(f"its server redirects more than {MAX_REDIRECTS} times")


def refuse_page(content_type: str, page_types: tuple[str, ...]) -> FailedDownload | None:
    """Why a download with these `page_types` cannot be an attachment of this type; None if it can."""
    if not page_types or content_type.lower().startswith(page_types):
        return None
    return FailedDownload("its server responded with a web page, such as a sign-in form, instead of the file")


def _resolve_location(url: str, location: str) -> str:
    """The target of a redirect. The user and password of `url` only go to the same scheme, host and port.

    Raises:
        ValueError: `location` is malformed.
    """
    source = exact_url(url)
    target = exact_url(urljoin(str(source), location))
    is_same_origin = (target.scheme, target.host, target.port) == (source.scheme, source.host, source.port)
    if is_same_origin and "@" not in target.raw_authority:
        target = target.with_user(source.user).with_password(source.password)
    return str(target)


def _list_page_types(fetched: Fetched) -> tuple[str, ...]:
    # A script that sets no type labels even a real file as HTML, as PHP does.
    beginning = fetched.body[:_SNIFFED_BYTES].removeprefix(BOM_UTF8).lstrip()
    if fetched.content_type not in _PAGE_TYPES or b"\0" in beginning or beginning.startswith(b"%PDF"):
        return ()
    return _MARKUP_TYPES if beginning.startswith(b"<") else _TEXT_TYPES


def _describe_status(status: int) -> FailedDownload:
    why = f"its server responded with {status}"
    if status < HTTPStatus.BAD_REQUEST:
        return FailedDownload(f"{why}, and only a response with 200 is a file")
    return FailedDownload(why, is_temporary=status >= HTTPStatus.INTERNAL_SERVER_ERROR or status in _PASSING)


def _note_redirect(failure: FailedDownload, redirects: int) -> FailedDownload:
    return FailedDownload(f"after a redirect, {failure.why}", failure.is_temporary) if redirects else failure

"""Downloads the file behind an attachment's URL, for the gateway and for the email service."""

from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

from tidings.kit.security.outbound import ForbiddenAddress, OnSize, Outbound, Unreachable

DOWNLOAD_SECONDS: Final = 20.0
_EXEMPTION: Final = (
    "To allow a server in your own network, add its host:port to TIDINGS_EMAIL_ATTACHMENT_HOSTS"
)
_PASSING: Final = frozenset({HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_EARLY, HTTPStatus.TOO_MANY_REQUESTS})


@dataclass(frozen=True, slots=True)
class FailedDownload:
    """Why a file was not downloaded. Of the URL, `why` names at most the host: the rest may be a secret."""

    why: str
    is_temporary: bool = False

    @classmethod
    def of_forbidden(cls, error: ForbiddenAddress) -> FailedDownload:
        return cls(f"{error}. {_EXEMPTION}")


async def download_file(
    outbound: Outbound, url: str, *, limit_bytes: int, on_size: OnSize
) -> bytes | FailedDownload:
    """Download a file within `DOWNLOAD_SECONDS`. The time that `on_size` waits for memory does not count.

    Raises:
        TooLarge: the file has more than `limit_bytes`.
    """
    try:
        fetched = await outbound.request(
            "GET", url, limit_bytes=limit_bytes, seconds=DOWNLOAD_SECONDS, on_size=on_size
        )
    except ForbiddenAddress as error:
        return FailedDownload.of_forbidden(error)
    except Unreachable as error:
        return FailedDownload(str(error), is_temporary=True)
    if HTTPStatus.OK <= fetched.status < HTTPStatus.MULTIPLE_CHOICES:
        return fetched.body
    why = f"its server responded with {fetched.status}"
    if fetched.status < HTTPStatus.BAD_REQUEST:
        return FailedDownload(f"{why}, and redirects are not followed")
    is_temporary = fetched.status >= HTTPStatus.INTERNAL_SERVER_ERROR or fetched.status in _PASSING
    return FailedDownload(why, is_temporary)

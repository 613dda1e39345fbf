"""Parts of a `Content-Security-Policy`."""

import re
from typing import Final
from urllib.parse import urlsplit

import idna

# A policy has no notation for IPv6 addresses, and other characters could begin another directive.
_HOST: Final = re.compile(r"[a-z0-9_]([a-z0-9_.-]{0,252})")


def image_source(url: str) -> str | None:
    """The `img-src` that allows only the host of this https URL; None if a policy cannot name the host."""
    try:
        parts = urlsplit(url)
        host = parts.hostname or ""
        port = parts.port
        host = host if host.isascii() else idna.encode(host, uts46=True).decode("ascii")
    except ValueError:  # also idna.IDNAError
        return None
    if parts.scheme != "https" or _HOST.fullmatch(host) is None:
        return None
    return f"https://{host}" if port is None else f"https://{host}:{port}"

"""Restores entity tags that proxies change when they compress a response (RFC 9110, section 8.8.3.3)."""

import re

_CHANGED = re.compile(r'(?:W/)?"([^"]*?)(?:--?(?:gzip|br|zstd|deflate))?"')
"""nginx and Cloudflare make a tag weak. Apache adds the encoding at its end."""


def uncompressed_tag(tag: str) -> str:
    """Restore the original ETag from one that a proxy changed when it compressed the response."""
    return _CHANGED.sub(r'"\1"', tag)

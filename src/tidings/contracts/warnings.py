"""Warnings about requests that were accepted. docs/reference/warnings.md lists their codes."""

import json
from collections.abc import Iterable
from typing import Final

import msgspec

from tidings.contracts.base import Outgoing
from tidings.kit.errors import Remedy

WARNING_HEADER: Final = "Tidings-Warning"
MAX_WARNING_BYTES: Final = 2_000
"""Some proxies allow only 4 KiB for all headers of a response."""


class RequestWarning(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """Something in a request that works but is probably a mistake.

    `code` never changes, but later releases can add codes. `field` is a JSONPath into the request.
    """

    code: str
    field: str
    message: str
    remedies: tuple[Remedy, ...] = ()


def warning_headers(warnings: Iterable[RequestWarning]) -> dict[str, str]:
    """The header with as many warnings as fit, as a JSON list in ASCII. Without warnings, there is none.

    Proxies and clients log the header, so the warnings must contain no personal data.
    """
    headers = {}
    listed = []
    for warning in warnings:
        listed.append(msgspec.to_builtins(warning))
        value = json.dumps(listed)
        if len(value) > MAX_WARNING_BYTES:
            break
        headers[WARNING_HEADER] = value
    return headers

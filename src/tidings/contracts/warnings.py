"""Warnings in the responses to requests that were accepted."""

from tidings.contracts.base import Outgoing


class RequestWarning(Outgoing, frozen=True, kw_only=True):
    """Something in a request that works but is probably a mistake.

    `code` never changes, but later releases can add codes. `field` is a JSONPath into the request.
    """

    code: str
    field: str
    message: str

"""Warns if a request repeats an address or a secret value in a field that does not protect it."""

import re
from collections.abc import Iterator
from typing import Final

from tidings.contracts.notifications import NewNotification
from tidings.contracts.recipients import Recipient, To
from tidings.contracts.secrets import value_at
from tidings.contracts.warnings import RequestWarning

MAX_CHECKED: Final = 100
"""How many entries of a list are checked."""
MIN_SECRET_CHARS: Final = 6
"""A shorter value would often be part of an id by chance."""
_PHONE: Final = re.compile(r"\+(?:[ ()-]*+\d){8,15}")
_NOT_DIGITS: Final = re.compile(r"\D")


def exposed_address_warnings(request: NewNotification) -> Iterator[RequestWarning]:
    """A warning for each field that outlasts an erasure and contains an address or a number from `to`."""
    if request.to is None:
        return
    entries = request.to[:MAX_CHECKED] if isinstance(request.to, list) else [request.to]
    addresses = [address for to in entries for address in _addresses_in(to)]
    kept = {"request_id": request.request_id, "dedupe_key": request.dedupe_key, "topic": request.topic}
    for name, text in kept.items():
        if text and any(address in text.lower() for address in addresses):
            message = (
                f"`{name}` contains the recipient's address or number, and stays after the user is erased. "
                "Use your own id of the user, or a hash of the address"
            )
            yield RequestWarning(code="address_exposed", field=f"$.{name}", message=message)


def _addresses_in(to: To) -> Iterator[str]:
    """An entry's email address in lower case, without a name, and the digits of its phone number."""
    for text in (to.email or "", to.phone or "") if isinstance(to, Recipient) else (to,):
        address = text.rpartition("<")[2].strip("> ").lower()
        if "@" in address:
            yield address
        elif _PHONE.fullmatch(address):
            yield _NOT_DIGITS.sub("", address)


def exposed_secret_warnings(request: NewNotification, paths: list[list[str]]) -> list[RequestWarning]:
    """A warning for each visible field that contains one of the secret variables at `paths`."""
    values = [str(value_at(request.variables, path)) for path in paths]
    secrets = [value for value in values if len(value) >= MIN_SECRET_CHARS]
    visible = {
        "request_id": [request.request_id or ""],
        "replace_key": [request.replace_key or ""],
        "metadata": list(request.metadata.values()),
    }
    return [
        RequestWarning(
            code="secret_exposed",
            field=f"$.{name}",
            message=f"`{name}` contains a secret value, which colleagues can read there. Use another value",
        )
        for name, texts in visible.items()
        if any(secret in text for secret in secrets for text in texts)
    ]

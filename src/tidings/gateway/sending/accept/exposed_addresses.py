"""Warns if a request repeats a recipient's address in a field that outlasts an erasure."""

import re
from collections.abc import Iterator
from typing import Final

from tidings.contracts.notifications import NewNotification
from tidings.contracts.recipients import Recipient, To
from tidings.contracts.warnings import RequestWarning

MAX_CHECKED: Final = 100
"""How many entries of a list are checked."""
_PHONE: Final = re.compile(r"\+(?:[ ()-]*+\d){8,15}")
_NOT_DIGITS: Final = re.compile(r"\D")


def exposed_address_warnings(request: NewNotification) -> Iterator[RequestWarning]:
    """A warning for each such field that contains an email address or an international number from `to`."""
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

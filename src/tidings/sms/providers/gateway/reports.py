"""The address for the delivery reports of one text message, and the token that proves it.

The token is only valid for this notification. If a log contains it, it can neither report on another one, nor
begin or end the suppression of another number.
"""

import hmac
from collections.abc import Iterator
from typing import Final
from urllib.parse import urlencode
from uuid import UUID

from phonenumbers import supported_calling_codes

from tidings.delivery.receipts.report_reader import TOKEN

NOTIFICATION: Final = "notification"
PHONE_PROOF: Final = "pp"
ENDING_PROOF: Final = "pe"
ENDING: Final = slice(-6, None)
"""The digits that stay the same, however a carrier writes a number, also without its country."""
_MAX_DIGITS: Final = 17


def report_url(webhook_url: str, secret: str, notification_id: UUID, phone: str | None = None) -> str:
    """The address that the gateway calls with the outcome of this notification."""
    query = {NOTIFICATION: str(notification_id)}
    if phone:
        query[PHONE_PROOF] = proof_for(secret, notification_id, phone)
        query[ENDING_PROOF] = proof_for(secret, notification_id, phone[ENDING])
    return f"{webhook_url}?{urlencode({**query, TOKEN: token_for(secret, notification_id)})}"


def token_for(secret: str, notification_id: UUID) -> str:
    """A short token, because some gateways limit the length of the address."""
    return hmac.digest(secret.encode(), notification_id.bytes, "sha256")[:16].hex()


def proof_for(secret: str, notification_id: UUID, phone: str) -> str:
    """The proof that the notification went to this number or ending. It does not reveal the number."""
    return hmac.digest(secret.encode(), notification_id.bytes + phone.encode(), "sha256")[:8].hex()


def proofs_of(phone: str, *, exactly: bool) -> Iterator[tuple[str, str]]:
    """The query parameters that can prove a number, each with the text that it would prove."""
    yield PHONE_PROOF, phone
    if exactly:
        return
    digits = "".join(filter(str.isdigit, phone))[-_MAX_DIGITS:]
    yield ENDING_PROOF, digits[ENDING]
    # An address that a gateway has kept may prove only the whole number. A trunk prefix has up to two digits.
    for code in () if phone.startswith("+") else supported_calling_codes():
        yield from ((PHONE_PROOF, f"+{code}{digits[trunk:]}") for trunk in range(3))

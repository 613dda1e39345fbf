"""The address for the delivery reports of one text message, and the token that proves it.

The token is only valid for this notification. If a log contains it, it can neither report on another one, nor
end the opt-out of another number.
"""

import hmac
from typing import Final
from urllib.parse import urlencode
from uuid import UUID

NOTIFICATION: Final = "notification"
TOKEN: Final = "token"  # noqa: S105 - the name of a query parameter
PHONE_PROOF: Final = "pp"


def report_url(webhook_url: str, secret: str, notification_id: UUID, phone: str | None = None) -> str:
    """The address that the gateway calls with the outcome of this notification."""
    query = {NOTIFICATION: str(notification_id)}
    if phone:
        query[PHONE_PROOF] = proof_for(secret, notification_id, phone)
    return f"{webhook_url}?{urlencode({**query, TOKEN: token_for(secret, notification_id)})}"


def token_for(secret: str, notification_id: UUID) -> str:
    """A short token, because some gateways limit the length of the address."""
    return hmac.digest(secret.encode(), notification_id.bytes, "sha256")[:16].hex()


def proof_for(secret: str, notification_id: UUID, phone: str) -> str:
    """The proof that the notification went to this number. It does not reveal the number."""
    return hmac.digest(secret.encode(), notification_id.bytes + phone.encode(), "sha256")[:8].hex()

"""Sends notifications through Tidings: `tidings.send("ada@example.com", "welcome", {"name": "Ada"})`.

`tidings` is a client that the environment configures; `tidings_client.aio` has the same for `await`.
"""

from tidings_client.aio import AsyncTidings
from tidings_client.callbacks import Event, verify_callback
from tidings_client.errors import Refused, TidingsError, Unavailable
from tidings_client.outbox import outbox_request
from tidings_client.sync import Tidings, tidings

__all__ = [
    "AsyncTidings",
    "Event",
    "Refused",
    "Tidings",
    "TidingsError",
    "Unavailable",
    "outbox_request",
    "tidings",
    "verify_callback",
]

"""The error for a request that needs a service which is not responding."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from tidings.client.http import Backlogged, RemoteProblem, RemoteUnavailable
from tidings.kit.errors import Overloaded, Unavailable

_NOUNS: Final = {"users": "user", "templates": "template", "email": "email", "inbox": "inbox"}


@contextmanager
def requiring_service(service: str, *, to: str, retry_after: int = 2) -> Iterator[None]:
    """Raise `Unavailable` if a call to the service fails in the block. `to` says what the call is for."""
    try:
        yield
    except Backlogged as error:
        message = f"Cannot {to}, because too many of your requests are waiting. Send fewer at a time"
        raise Overloaded(message, code="busy", retry_after=retry_after) from error
    except (RemoteUnavailable, RemoteProblem) as error:
        message = f"Cannot {to}, because the {_NOUNS[service]} service is not responding: {error}"
        raise Unavailable(message, code=f"{service}_unavailable", retry_after=retry_after) from error

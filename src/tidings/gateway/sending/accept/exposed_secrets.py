"""Warns if a request repeats a secret value in a field that is not secret."""

from typing import Final

from tidings.contracts.notifications import NewNotification
from tidings.contracts.secrets import value_at
from tidings.contracts.warnings import RequestWarning

SHORTEST: Final = 6
"""A shorter value would often be part of an id by chance."""


def exposed_secret_warnings(request: NewNotification, paths: list[list[str]]) -> list[RequestWarning]:
    """A warning for each visible field that contains one of the secret variables at `paths`."""
    secrets = [text for path in paths if len(text := str(value_at(request.variables, path))) >= SHORTEST]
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

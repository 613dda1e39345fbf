"""Long time limits for the services under test, so that a busy machine never looks like an outage."""

from support.servers import ASKED_AGAIN, PATIENCE
from tidings.delivery.settings import ChannelSettings
from tidings.kit.settings import Settings

_LIMITS = {
    "database_seconds": PATIENCE,
    "look_up_seconds": PATIENCE,
    "limit_patience": 10.0,  # the most that the setting allows
}
PATIENT = {f"TIDINGS_{name.upper()}": f"{seconds:g}" for name, seconds in _LIMITS.items()}
"""The variables with these limits, for a whole installation."""


def patient[S: Settings](kind: type[S], **fields: object) -> S:
    """The settings of a service with long limits. A test of a limit names a short one in `fields`."""
    limits = {name: seconds for name, seconds in _LIMITS.items() if name in kind.__struct_fields__}
    if issubclass(kind, ChannelSettings):
        limits["look_up_seconds"] = ASKED_AGAIN
    return kind(**(limits | fields))

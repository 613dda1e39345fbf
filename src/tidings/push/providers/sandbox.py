"""The sandbox provider, for test keys and magic devices. It sends nothing."""

from urllib.parse import urlsplit

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.push import RenderedPush
from tidings.contracts.users import PushToken
from tidings.delivery.outcome import Evidence, Refused
from tidings.delivery.providers.sandbox import SandboxProvider

MAGIC_PREFIX = "tidings-sandbox-"
MAGIC_HOST = "simulator.tidings.test"
"""A subscription at `https://simulator.tidings.test/dead` behaves like the token `tidings-sandbox-dead`."""

_REFUSALS = {
    "dead": (ErrorOwner.RECIPIENT, "The sandbox's device is gone for good"),
    "throttled": (ErrorOwner.THROTTLE, "The sandbox's device gets too many pushes"),
    "unavailable": (ErrorOwner.OUTAGE, "The sandbox's provider is down"),
    "too-large": (ErrorOwner.CONTENT, "The sandbox's provider takes no push of this size"),
}


class PushSandboxProvider(SandboxProvider[RenderedPush, PushToken]):
    """Rejects pushes to magic devices, depending on their name."""

    def _simulate_rejection(self, target: PushToken) -> Refused | None:
        if (behaviour := _parse_magic_token(target)) not in _REFUSALS:
            return None
        owner, detail = _REFUSALS[behaviour]
        return Refused(
            self.name, owner, detail, dead=owner is ErrorOwner.RECIPIENT, evidence=Evidence.RECIPIENT
        )


def is_magic(target: PushToken) -> bool:
    """Whether the device belongs to the sandbox, whatever its provider."""
    return _parse_magic_token(target) is not None


def _parse_magic_token(target: PushToken) -> str | None:
    if target.token.startswith(MAGIC_PREFIX):
        return target.token.removeprefix(MAGIC_PREFIX)
    if not target.token.startswith(f"https://{MAGIC_HOST}/"):
        return None
    return urlsplit(target.token).path.strip("/")

"""The sandbox provider, for test keys and magic phone numbers. It sends nothing.

The last digit of a magic number has the same meaning as for Twilio's test credentials:
https://www.twilio.com/docs/iam/test-credentials
"""

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence, Refused
from tidings.delivery.providers.sandbox import SandboxProvider
from tidings.kit.formats.phone_numbers import SANDBOX_PREFIX
from tidings.sms.composed_sms import ComposedSms

_REFUSALS = {
    "1": (ErrorOwner.RECIPIENT, "the number is not valid"),
    "2": (ErrorOwner.CONTENT, "the number cannot be reached"),
    "3": (ErrorOwner.CONTENT, "the account may not send to this country"),
    "4": (ErrorOwner.RECIPIENT, "the recipient has replied STOP"),
    "9": (ErrorOwner.RECIPIENT, "the number cannot receive text messages"),
}


class SmsSandboxProvider(SandboxProvider[ComposedSms, str]):
    """Rejects text messages to magic numbers, depending on their last digit. All others are delivered."""

    def _simulate_rejection(self, target: str) -> Refused | None:
        if not is_magic(target) or target[-1] not in _REFUSALS:
            return None
        owner, reason = _REFUSALS[target[-1]]
        return Refused(self.name, owner, f"Sandbox: {reason}", evidence=Evidence.RECIPIENT)


def is_magic(phone: str) -> bool:
    """Whether the number belongs to the sandbox: +15005550000 to +15005550009."""
    return phone.startswith(SANDBOX_PREFIX)

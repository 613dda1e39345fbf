"""The owners of Apple's errors.

`Unregistered` and `ExpiredToken` remove the device, unless it has registered again since. `BadDeviceToken`
only removes it if every provider gets this error, and each has a proven `Environment`. After an error about
the key or the topic, notifications wait and use no attempt.

Source: https://developer.apple.com/documentation/usernotifications/handling-notification-responses-from-apns
"""

from collections import deque
from datetime import UTC, datetime
from time import monotonic

import msgspec

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence
from tidings.delivery.providers.http import ApiReply
from tidings.delivery.providers.statuses import evidence_of_status, owner_of_status

WINDOW_SECONDS = 300.0
MANY = 20
MAX_REMEMBERED = 1_000

EXPIRED_TOKEN = "ExpiredProviderToken"  # noqa: S105 - Apple's word
OTHER_APP = "DeviceTokenNotForTopic"
UNKNOWN_TOKEN = frozenset({"BadDeviceToken", OTHER_APP})
"""The errors for every token if the environment or the topic in the settings does not match the app."""
UNUSED_TOKEN = frozenset({"Unregistered", "ExpiredToken"})

_OWNERS = {
    "BadTopic": ErrorOwner.CREDENTIAL,
    "MissingTopic": ErrorOwner.CREDENTIAL,
    "TopicDisallowed": ErrorOwner.CREDENTIAL,
    "BadPath": ErrorOwner.CREDENTIAL,
    "MethodNotAllowed": ErrorOwner.CREDENTIAL,
    "IdleTimeout": ErrorOwner.OUTAGE,
}
_EVIDENCE = {
    "TooManyRequests": Evidence.RECIPIENT,
    # These errors are about the connection, the key or the topic, which are the same for all devices.
    **dict.fromkeys(_OWNERS, Evidence.PROVIDER),
    "BadCertificate": Evidence.PROVIDER,
    "BadCertificateEnvironment": Evidence.PROVIDER,
    "BadEnvironmentKeyIdInToken": Evidence.PROVIDER,
    EXPIRED_TOKEN: Evidence.PROVIDER,
    "InvalidProviderToken": Evidence.PROVIDER,
    "MissingProviderToken": Evidence.PROVIDER,
    "UnrelatedKeyIdInToken": Evidence.PROVIDER,
}


class ApnsErrorBody(msgspec.Struct, frozen=True):
    """The body of an error. `timestamp` is the last time at which Apple knew the token, in milliseconds."""

    reason: str = ""
    timestamp: int | None = None

    @property
    def last_known(self) -> datetime | None:
        """The time since which the token is not in use."""
        if self.timestamp is None:
            return None
        try:
            return datetime.fromtimestamp(self.timestamp / 1000, UTC)
        except ValueError, OverflowError, OSError:
            return None


def read(reply: ApiReply) -> ApnsErrorBody:
    """The decoded error; without a reason if it cannot be read."""
    return reply.decoded(ApnsErrorBody) or ApnsErrorBody()


def owner(reply: ApiReply, reason: str) -> ErrorOwner:
    """The owner of an error that the device did not cause."""
    return _OWNERS.get(reason) or owner_of_status(reply.status)


def find_evidence(reply: ApiReply, reason: str) -> Evidence:
    """Whom an error affects that the device's token did not cause."""
    return _EVIDENCE.get(reason) or evidence_of_status(reply.status, owner(reply, reason))


class Environment:
    """Remembers Apple's recent responses about tokens.

    All tokens of one environment are invalid in the other. So a bad token only counts as dead while Apple
    knows other tokens of ours. If it knew none of many, the settings may be wrong.
    """

    def __init__(self) -> None:
        self._answers: deque[tuple[float, bool]] = deque(maxlen=MAX_REMEMBERED)

    def saw(self, *, known: bool) -> None:
        """Note a token. It is `known` if Apple accepted a push, or knew it as a former one of this app."""
        self._answers.append((monotonic(), known))

    @property
    def proven(self) -> bool:
        """Whether Apple knew a token in the last five minutes."""
        return any(self._list_recent_responses())

    @property
    def suspect(self) -> bool:
        """Whether Apple knew none of 20 or more tokens in the last five minutes."""
        recent = self._list_recent_responses()
        return len(recent) >= MANY and not any(recent)

    def _list_recent_responses(self) -> list[bool]:
        since = monotonic() - WINDOW_SECONDS
        while self._answers and self._answers[0][0] < since:
            self._answers.popleft()
        return [known for _, known in self._answers]

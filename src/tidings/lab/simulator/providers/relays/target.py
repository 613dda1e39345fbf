"""The common part of all relays. An email belongs to the relay whose header it has."""

from base64 import b64encode
from collections.abc import Mapping
from typing import ClassVar, Final

from tidings.lab.simulator.emails import SuppressionList
from tidings.lab.simulator.providers.events import Event, EventKind, EventPosting, EventTarget

SERVER_REPLIES: Final[Mapping[EventKind, str]] = {
    "delivered": "250 2.0.0 OK",
    "deferred": "451 4.7.1 try again later",
    "bounced": "550 5.1.1 user unknown",
    "soft_bounced": "552 5.2.2 mailbox full",
    "dropped_complaint": "554 5.7.1 the address is on the relay's suppression list",
}


class RelayTarget(EventTarget, frozen=True, kw_only=True):
    """The events of an SMTP relay. Without a `secret`, only the URL can authenticate them."""

    header: ClassVar[str]
    """The email header whose value the events return."""
    event_names: ClassVar[Mapping[EventKind, str]]
    """The relay's names for the events that it reports."""

    secret: str | None = None

    def build_posting(self, event: Event) -> EventPosting:
        """The request for one of the events in `event_names`."""
        raise NotImplementedError

    def list_bypassed(self, _header: str, /) -> tuple[SuppressionList, ...]:
        """The relay's own suppression lists that do not apply to an email with this value of `header`."""
        return ()

    def build_basic_login(self) -> dict[str, str]:
        """The header with the secret as the password."""
        credentials = b64encode(f"tidings:{self.secret}".encode()).decode()
        return {"Authorization": f"Basic {credentials}"} if self.secret else {}

    def build_bearer_login(self) -> dict[str, str]:
        """The header with the secret as the token."""
        return {"Authorization": f"Bearer {self.secret}"} if self.secret else {}

"""The base class of providers."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Annotated, ClassVar, Final, dataclass_transform

from msgspec import Meta

from tidings.providers.http import Request, Response
from tidings.providers.messages import Chat, Email, Sms
from tidings.providers.results import Accepted, Receipt, Rejected

Secret = Annotated[str, Meta(min_length=1, max_length=10_000, extra={"secret": True})]
"""The type of a setting that Tidings removes from all texts."""

_METHODS: Final = {"request", "outcome", "check", "login", "is_authentic", "receipts", "acknowledgement"}


@dataclass_transform(kw_only_default=True, frozen_default=True, field_specifiers=(field,))
class Provider[Message: (Email, Sms, Chat)](ABC):
    """A provider, such as `class Acme(Provider[Email])`. Its fields are its settings in the providers file.

    Its methods must do no I/O. They may be called more than once for a message, and from any thread.
    """

    status_page: ClassVar[str | None] = None
    """The page on which the provider reports outages."""
    pace: ClassVar[tuple[int, float]] = (1, 1.0)
    """For chat: a destination accepts this many messages in this many seconds."""

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        dataclass(cls, frozen=True, kw_only=True, repr=False)  # it changes the class in place
        if taken := vars(cls)["__dataclass_fields__"].keys() & _METHODS:
            raise TypeError(f"Tidings itself uses the name `{min(taken)}`, so rename this setting")

    @abstractmethod
    def request(self, message: Message, /) -> Request | Rejected:
        """The request that sends the message, or the reason why this provider cannot send it."""

    @abstractmethod
    def outcome(self, response: Response, message: Message, /) -> Accepted | Rejected | None:
        """The meaning of a response. After None, its status decides, and a 2xx is an unknown outcome."""

    def check(self) -> tuple[Request, int] | None:
        """A request that sends nothing, and the status of its response if the credentials are valid."""
        return None

    def login(self) -> Request | None:
        """The request for an OAuth 2 access token. Tidings keeps the token, renews it and sends it along."""
        return None

    def is_authentic(self, _request: Request, /) -> bool:
        """Whether a request to the webhook proves that it comes from the provider."""
        return False

    def receipts(self, _request: Request, /) -> Iterable[Receipt]:
        """The reports in an authentic request to the webhook."""
        return ()

    def acknowledgement(self, _request: Request, /) -> str | Mapping[str, object]:
        """The text or the JSON with which the webhook responds to an authentic request."""
        return ""

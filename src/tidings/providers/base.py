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
"""The type of a setting that Tidings replaces with `***` in responses and exceptions.

It also works as `Secret | None`, and in lists, tables and data classes. Tidings also hides the credentials in
a request's `Authorization` header, but it cannot recognise other values that you derive from a secret.
"""

_METHODS: Final = {"request", "outcome", "check", "login", "is_authentic", "receipts", "acknowledgement"}


@dataclass_transform(kw_only_default=True, frozen_default=True, field_specifiers=(field,))
class Provider[Message: (Email, Sms, Chat)](ABC):
    """A provider, such as `class Acme(Provider[Email])`. Its fields are its settings in the providers file.

    A field without a default is required. Email and SMS providers must have the field `url`, the address of
    the API. Tidings checks the types, and you can raise an exception in `__post_init__` for further checks.
    If the class has secrets whose names begin with `webhook_`, its webhook responds with 404 until one of
    them is set.

    Only `request` and `outcome` are required. Methods must do no I/O and keep no state. They may be called
    more than once for a message, and from any thread. An exception in a method, or a result of the wrong
    type, does not stop a running service.

    Assign `status_page` and `pace` without a type annotation, so that they do not become settings.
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
        """The request that sends the message, or the reason why this provider cannot send it.

        An exception counts as the cause `content`, so the next provider is tried.
        """

    @abstractmethod
    def outcome(self, response: Response, message: Message, /) -> Accepted | Rejected | None:
        """The meaning of a response. After None or an exception, its status decides.

        A 2xx or a 504 is then an unknown outcome, as is a request without a response.
        """

    def check(self) -> tuple[Request, int] | None:
        """A request that sends nothing, and the status of its response if the credentials are valid.

        The doctor, health checks and `tidings providers verify` use it. The email and SMS services call
        `check` and `login` when they start, so an exception in either keeps them from starting.
        """
        return None

    def login(self) -> Request | None:
        """The request for an OAuth 2 access token. A chat provider cannot have one.

        Tidings reads `access_token` from the response, and adds it to the provider's requests as a bearer
        token. It logs in again after half of `expires_in`. After a 401, it logs in again and repeats the
        request once.
        """
        return None

    def is_authentic(self, _request: Request, /) -> bool:
        """Whether a request to the webhook proves that it comes from the provider.

        Anyone can call the webhook, and a forged bounce would suppress an address. So compare a token or a
        signature with `hmac.compare_digest`. Any result but True gets 401, and so does an exception.
        """
        return False

    def receipts(self, _request: Request, /) -> Iterable[Receipt]:
        """The reports in an authentic request to the webhook. They can arrive twice, and in any order.

        The webhook is below `TIDINGS_PUBLIC_URL`: `/webhooks/NAME` for email, and `/webhooks/sms/NAME` for
        SMS. After an exception, it responds with 400 and uses none of the request's reports. A single
        `Receipt` with an invalid field is skipped.
        """
        return ()

    def acknowledgement(self, _request: Request, /) -> str | Mapping[str, object]:
        """The text or the JSON with which the webhook responds to an authentic request."""
        return ""

"""The parts of the pipeline that each channel provides: recipients, messages and providers."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final, Generic, Protocol, TypeVar

from tidings.contracts.codes import Channel as ChannelName
from tidings.contracts.codes import Priority, Reason
from tidings.contracts.contents import NotificationContent
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import Contact
from tidings.delivery.outcome import Answer, Failed, Outcome, Refused, Retry, Suppressed

SANDBOX: Final = "sandbox"
"""The name of every channel's provider for test keys."""

Content = TypeVar("Content")
Target = TypeVar("Target")


@dataclass(frozen=True, slots=True)
class OutboundMessage(Generic[Content, Target]):
    """One composed message for one address or device.

    `unsubscribe_url` is the link for one-click unsubscribing (RFC 8058); None if recipients cannot turn off
    the category. If `only_copy` is set, it is sent to that deferred copy alone, through `only_provider`.
    """

    message: DeliveryMessage
    contact: Contact
    target: Target
    content: Content
    unsubscribe_url: str | None = None
    only_copy: str | None = None
    only_provider: str | None = None


@dataclass(frozen=True, slots=True)
class Proven:
    """A provider that responds and accepts our credentials; `detail` says how far that was tested.

    `clock` is the provider's own time.
    """

    detail: str
    clock: datetime | None = None


BeforeBody = Callable[[], Awaitable[None]]
"""Awaited by a provider just before the first byte that could be delivered leaves the process."""


class Provider(Protocol[Content, Target]):
    """A provider. Each has its own file, and a line in the channel's registry."""

    @property
    def name(self) -> str:
        """The provider's name in the providers file, which timelines and metrics show."""

    @property
    def idempotent(self) -> bool:
        """Whether the provider itself ignores a second send with the same notification id."""

    def takes(self, target: Target) -> bool:
        """Whether the provider can send to this address or device."""

    async def send(self, outbound: OutboundMessage[Content, Target], before_body: BeforeBody) -> Answer:
        """Make one attempt. Every failure is returned as `Refused`; only bugs raise."""

    async def ping(self) -> None:
        """Raise unless the provider can be reached."""

    async def prove(self) -> Proven | Refused:
        """Test our credentials with a call that sends nothing, over a new login if there are logins."""

    async def close(self) -> None:
        """Close connections."""


class SendsInRounds(Protocol):
    """The ledger's side of messages that a provider sends together. They are known by their index."""

    @property
    def at_once(self) -> int:
        """How many messages may be sent at the same time."""

    async def turn(self, answers: Mapping[int, Answer], following: Sequence[int]) -> Sequence[bool]:
        """Record the provider's answers to the last round.

        Returns which of the `following` messages may be sent in the next one.
        """

    def leave(self, index: int, answer: "asyncio.Task[Answer]") -> None:
        """Continue without a message whose answer takes long."""

    def leave_out(self, index: int) -> None:
        """Leave a message to be sent alone. The provider has certainly not accepted it."""


class GroupProvider(Provider[Content, Target], Protocol[Content, Target]):
    """A provider that can send messages together."""

    def takes_groups(self, lane: Priority) -> bool:
        """Whether messages of this priority can be sent together now."""

    async def send_together(
        self, outbounds: Sequence[OutboundMessage[Content, Target]], sends: SendsInRounds
    ) -> None:
        """Send messages of one priority in rounds. `sends` gets the answers.

        Messages without an answer were not sent.
        """


class MessageSender(Protocol):
    """The sender of a message, if providers can reject one sender and accept others."""

    @property
    def id(self) -> str | None:
        """The sender's id; None for the installation's own sender."""

    @property
    def address(self) -> str:
        """The address that providers accept or reject."""

    def allows(self, provider: str) -> bool:
        """Whether the settings allow this provider to send for the sender."""


class DeliveryChannel(Protocol[Content, Target]):
    """A channel, as the pipeline uses it."""

    @property
    def name(self) -> ChannelName:
        """The channel's name."""

    @property
    def no_target(self) -> Reason:
        """The reason for a failure if the user has no address or device."""

    @property
    def providers(self) -> Sequence[Provider[Content, Target]]:
        """The providers, in the order of the providers file."""

    @property
    def sandbox(self) -> Provider[Content, Target]:
        """The provider for test keys and magic recipients, which sends nothing."""

    def targets(self, contact: Contact) -> Sequence[tuple[str, Target]]:
        """The user's addresses or devices, each with a key that stays the same over retries."""

    def is_magic(self, target: Target) -> bool:
        """Whether this address or device belongs to the sandbox."""

    async def compose(
        self,
        template: CompiledTemplate,
        message: DeliveryMessage,
        contact: Contact,
        provided: Mapping[str, str],
    ) -> Content | Failed | Retry | None:
        """The message in the user's language; None if the template has no content for this channel.

        `provided` are values that Tidings adds, such as the link to unsubscribe.

        Raises:
            RenderError: the variables do not fit the template.
        """

    def shown(
        self, template: CompiledTemplate, content: Content, outbound: OutboundMessage[Content, Target] | None
    ) -> NotificationContent:
        """The composed message for people to read. `outbound` is None if there is no address or device."""

    def sender(self, content: Content) -> MessageSender | None:
        """The sender of a composed message; None if the channel has no senders."""

    def left_out(self, contact: Contact) -> Mapping[str, Failed]:
        """The addresses or devices that none of the providers can reach, by key, each with the reason."""

    async def refusal(
        self, outbound_messages: Mapping[str, OutboundMessage[Content, Target]], at: datetime, *, counts: bool
    ) -> Suppressed | Retry | None:
        """The limit of this channel that a notification exceeds `at` that time; None if it may be sent.

        This is the last decision before the providers. A permitted notification is counted once, unless
        `counts` is false.
        """

    async def taken(
        self,
        outbound_messages: Mapping[str, OutboundMessage[Content, Target]],
        outcomes: Mapping[str, Outcome],
    ) -> None:
        """Process the outcomes of one attempt, by key. This may be called twice."""

    async def recipient_refused(self, outbound: OutboundMessage[Content, Target], refused: Refused) -> None:
        """Store that the address or device no longer works.

        Raises:
            RemoteUnavailable: the user service is not responding.
        """

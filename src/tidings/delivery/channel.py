"""The parts of the pipeline that each channel provides: recipients, messages and providers."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from datetime import datetime
from math import inf
from typing import Any, ClassVar, Final, Protocol

from tidings.contracts.allowances import NewForecast
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel as ChannelName
from tidings.contracts.codes import Reason, WhenAmbiguous
from tidings.contracts.contents import NotificationContent
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import Contact
from tidings.contracts.warnings import RequestWarning
from tidings.delivery.concurrency import in_small_groups
from tidings.delivery.outcome import Failed, Held, Outcome, ProviderResponse, Refused, Retry, Suppressed

SANDBOX: Final = "sandbox"
"""The name of every channel's provider for test keys."""


@dataclass(frozen=True, slots=True)
class OutboundMessage[Content, Target]:
    """One composed message for one address or device.

    `unsubscribe_url` is the link for one-click unsubscribing (RFC 8058); None if recipients cannot turn off
    the category.

    A cc or bcc recipient may need a separate message. `copies` maps each such recipient to that message, or
    to the reason why they get none. In a separate message, `only_copy` names its sole recipient. `apart`
    lists the cc and bcc recipients who are left out when the main message is sent.
    """

    message: DeliveryMessage
    contact: Contact
    target: Target
    content: Content
    unsubscribe_url: str | None = None
    only_copy: str | None = None
    copies: Mapping[str, OutboundMessage[Content, Target] | Failed] = field(default_factory=dict)
    apart: tuple[str, ...] = ()
    is_large: bool = False
    """Whether memory is reserved for its files. Small files need none, and count as part of the content."""
    is_required: bool = False
    """Whether recipients cannot turn off its category."""


@dataclass(frozen=True, slots=True)
class ProbeResult:
    """A successful test of a provider's connection and credentials. `detail` says what was tested.

    `clock` is the provider's own time.
    """

    detail: str
    clock: datetime | None = None


AddedValues = Mapping[str, str]
"""The values that Tidings adds to a template's variables, such as the link to unsubscribe."""

BeforeBody = Callable[[], Awaitable[None]]
"""Awaited by a provider just before the first byte that could be delivered leaves the process."""


class Reservation(Protocol):
    """Something that only one send can have at a time.

    A send has it only while it has its claim in the ledger. So a send that is cancelled, or can still be
    cancelled, never stops the one that replaces it. It stays with a send that has or may have arrived.
    """

    async def make(self) -> Suppressed | Retry | None:
        """Reserve it for this send. Returns None if the send may continue, also when called again."""

    async def give_back(self) -> None:
        """Free it, if this send has it."""


@dataclass(slots=True, eq=False)
class Send[Content, Target]:
    """One attempt to hand a message to a provider, until it responds or the right to send is denied.

    `in_batch`: the message shares a request with others, so the provider cannot deduplicate it by its own
    idempotency key. A provider that sends it alone clears the flag before it claims the right to send.
    `context` contains the tracing span and the ids for log lines.
    """

    outbound: OutboundMessage[Content, Target]
    in_batch: bool = False
    context: Context = field(default_factory=copy_context)

    def begin(self) -> None:
        """Start measuring the provider's latency now, so that a wait in its own queue does not count."""

    def fail(self, error: Exception) -> None:
        """Report an unexpected exception in this send, so that the other sends of its batch can continue.

        The delivery pipeline overrides this method to do so. The default just raises the error.
        """
        raise error

    @property
    def is_stopped(self) -> bool:
        """Whether permission to send is certain to be denied, so that the provider need not even connect."""
        return False

    async def is_cancelled(self) -> bool:
        """Whether the ledger contains a cancel for the notification. Unlike a claim, this changes nothing."""
        return False

    @property
    def retry_window(self) -> float:
        """For how many seconds from now its provider may repeat a request whose outcome is unknown."""
        return inf

    def note_failure(self, refused: Refused) -> None:
        """Tell the circuit breaker about a failed request that the provider is going to repeat."""

    async def pace(self) -> None:
        """Wait for the provider's rate limit before an extra request, such as a repeated one."""


RecordAndClaim = Callable[
    [Sequence[tuple[Send[Any, Any], ProviderResponse]], Sequence[Send[Any, Any]]], Awaitable[Sequence[bool]]
]
"""Records responses, and claims the sends whose bodies are about to leave, in one call to the ledger.

It returns which of these may be sent. A send that is claimed again keeps its claim. Several connections may
call it at the same time, with sends of any list.
"""


class _ClaimDenied(Exception):
    """Aborts a send just before its body is transmitted, because the worker was denied the right to send it.

    The check runs in a callback within the provider's client library, which only an exception can interrupt.
    """


class Provider[Content, Target](ABC):
    """The base class of providers. Each has its own file, and an entry in the channel's registry.

    It implements `send`, or `send_all` if messages share connections or requests.
    """

    name: str
    """The provider's name in the providers file, which timelines and metrics show."""
    idempotent: ClassVar[bool] = False
    """Whether the provider itself ignores a second send with the same notification id."""
    reports_displays: ClassVar[bool] = False
    """Whether the recipient's device tells Tidings when it shows a message."""
    has_shared_server: ClassVar[bool] = True
    """False if each device or destination names its own server, whose silence says nothing about others."""
    is_listed_as_skipped: ClassVar[bool] = True
    """Whether timelines and dry runs list the provider as skipped for messages that it can never send."""

    def can_reach(self, _target: Target, /) -> bool:
        """Whether the provider can send to this address or device. By default, it can send to all."""
        return True

    def fits(self, _outbound: OutboundMessage[Content, Target], /) -> bool:
        """Whether the provider can send the text without cutting it. By default, it has no limit."""
        return True

    def batch_size(self, _outbound: OutboundMessage[Content, Target], /) -> int:
        """How many messages like this one can share a request. By default, each needs its own."""
        return 1

    async def send(
        self, outbound: OutboundMessage[Content, Target], before_body: BeforeBody
    ) -> ProviderResponse:
        """Make one attempt. Every failure is returned as `Refused`; only bugs raise.

        A provider implements either this or `send_all`.
        """
        raise NotImplementedError(f"{type(self).__name__} needs `send` or `send_all`")

    async def send_all(
        self, sends: Sequence[Send[Content, Target]], record_and_claim: RecordAndClaim
    ) -> None:
        """Make one attempt for each send, and return when all have ended. They have the same priority.

        A bug ends only its own send (`Send.fail`). By default, all are sent side by side.
        """
        async with asyncio.TaskGroup() as tasks:
            async for some in in_small_groups(sends):
                for send in some:
                    tasks.create_task(self._send_alone(send, record_and_claim), context=send.context)

    async def _send_alone(self, send: Send[Content, Target], record_and_claim: RecordAndClaim) -> None:
        """Send one message with the provider's `send` method, and record the response.

        The send is claimed just before the body is transmitted. If the claim is denied, nothing is sent.
        """

        async def before_body() -> None:
            if not all(await record_and_claim((), [send])):
                raise _ClaimDenied

        try:
            await record_and_claim([(send, await self.send(send.outbound, before_body))], ())
        except _ClaimDenied:
            pass
        except Exception as error:  # noqa: BLE001 - it must not cancel the other sends
            send.fail(error)

    async def ping(self) -> None:
        """Raise unless the provider can be reached. By default, there is no server to reach."""

    @abstractmethod
    async def probe(self) -> ProbeResult | Refused:
        """Test our credentials with a call that sends nothing, over a new login if there are logins."""

    async def close(self) -> None:
        """Close the provider's own connections, if it has any."""


class MessageSender(Protocol):
    """The identity that a message is sent from, such as an email's From address.

    Routing needs it, because a provider may reject one sender and accept others.
    """

    @property
    def id(self) -> str | None:
        """The sender's id; None for the installation's own sender."""

    @property
    def address(self) -> str:
        """The address that providers accept or reject."""

    def allows(self, provider: str) -> bool:
        """Whether the settings allow this provider to send for the sender."""


class Pacer(Protocol):
    """Decides when a target may get a message, if each target has limits of its own."""

    async def send(
        self, outbound: OutboundMessage[Any, Any], send: Callable[[], Awaitable[ProviderResponse | Held]]
    ) -> ProviderResponse | Held:
        """Call `send` if the target's rate limit and order allow it now. Otherwise return `Held`."""

    async def keep_position(self, outbound: OutboundMessage[Any, Any], seconds: float) -> None:
        """Let later messages to the target wait for this one, which is retried after `seconds`."""

    async def dry_run(self, outbound: OutboundMessage[Any, Any]) -> Held | None:
        """The reason why the message would have to wait now. Nothing is reserved."""


@dataclass(eq=False, repr=False)
class DeliveryChannel[Content, Target](ABC):
    """A channel, as the pipeline uses it. A new one only needs the abstract methods.

    `providers` are in the order of the providers file. `sandbox` is for test keys and magic recipients.
    """

    name: ClassVar[ChannelName]

    providers: Sequence[Provider[Content, Target]]
    sandbox: Provider[Content, Target]
    pacer: Pacer | None = field(default=None, init=False)

    @property
    def no_target(self) -> Reason:
        """The reason for a failure if the user has no address or device."""
        kind = CHANNELS[self.name].address
        return Reason.UNKNOWN_USER if kind is None else kind.missing

    @abstractmethod
    def targets(self, contact: Contact) -> Sequence[tuple[str, Target]]:
        """The user's addresses or devices, each with a key that stays the same over retries."""

    @abstractmethod
    async def compose(
        self, template: CompiledTemplate, message: DeliveryMessage, contact: Contact, provided: AddedValues
    ) -> Content | Failed | Retry | None:
        """The message in the user's language; None if the template has no content for this channel.

        Raises:
            RenderError: the variables do not fit the template.
        """

    @abstractmethod
    def subject(self, content: Content) -> str:
        """The subject, title or text that lists of notifications show."""

    @abstractmethod
    def preview(
        self,
        template: CompiledTemplate,
        content: Content,
        outbound: OutboundMessage[Content, Target] | None,
        /,
    ) -> NotificationContent:
        """The composed message as the API shows it. `outbound` is None if there is no address or device."""

    async def load_files(self, _message: DeliveryMessage, content: Content, /) -> Content | Failed | Retry:
        """Return the content with its attachments loaded, or a failure or retry if they cannot be loaded.

        Memory that is reserved for them stays reserved until the current asyncio task ends.
        """
        return content

    def has_large_files(self, _content: Content, /) -> bool:
        """Whether the attachments are so large that `load_files` has reserved memory for them."""
        return False

    def with_copies(self, outbound: OutboundMessage[Content, Target], /) -> OutboundMessage[Content, Target]:
        """Return the message with a separate one for each cc or bcc recipient, if the channel has any."""
        return outbound

    def fits(self, message: DeliveryMessage, contact: Contact, content: Content, /) -> bool:
        """Whether the whole text reaches each of the user's addresses or devices, through any provider."""
        return all(
            provider.fits(OutboundMessage(message, contact, target, content))
            for _, target in self.targets(contact)
            for provider in self.providers
            if provider.can_reach(target)
        )

    def is_magic(self, _target: Target, /) -> bool:
        """Whether this is a reserved test address or device, whose messages go to the sandbox."""
        return False

    def render_detail(self, _content: Content, /) -> str | None:
        """A note on the rendered content, such as its sender, for the step `render` in the timeline."""
        return None

    def mailbox_provider(self, _contact: Contact, /) -> str:
        """The `MailboxProvider` of the user's address, such as Gmail, for delivery statistics."""
        return ""

    def country(self, _contact: Contact, /) -> str:
        """The country of the user's address, for delivery statistics."""
        return ""

    def parts(self, _content: Content, /) -> int:
        """The number of billed parts, such as the segments of an SMS; 0 if the channel has none."""
        return 0

    def when_ambiguous(self, template: CompiledTemplate, _content: Content, /) -> WhenAmbiguous:
        """The policy on sending again if it is unknown whether a provider has accepted the message."""
        return template.when_ambiguous

    def sender(self, _content: Content, /) -> MessageSender | None:
        """The identity that a message is sent from, so that routing can avoid providers that reject it.

        None on channels whose providers do not distinguish senders.
        """
        return None

    def unreachable_targets(self, _contact: Contact, /) -> Mapping[str, Failed]:
        """The addresses or devices that none of the providers can reach, by key, each with the reason."""
        return {}

    async def check_limits(
        self,
        _outbound_messages: Mapping[str, OutboundMessage[Content, Target]],
        _at: datetime,
        /,
        *,
        counts: bool,
    ) -> Suppressed | Retry | None:
        """The limit of this channel that a notification exceeds at that time; None if it may be sent.

        This is the last decision before the providers. A permitted notification is counted once, unless
        `counts` is false.
        """

    def reservation_for(self, _outbound: OutboundMessage[Content, Target], /) -> Reservation | None:
        """The reservation that a send needs, if any."""
        return None

    async def forecast(self, _wanted: NewForecast, /) -> Sequence[RequestWarning]:
        """A warning for each limit of this channel that is too small for a broadcast."""
        return ()

    async def after_attempt(
        self,
        outbound_messages: Mapping[str, OutboundMessage[Content, Target]],
        outcomes: Mapping[str, Outcome],
    ) -> None:
        """A hook that lets a channel act on the outcome for each address or device after a delivery attempt.

        It must be idempotent, because the broker may deliver the same message twice.
        """

    async def recipient_refused(self, outbound: OutboundMessage[Content, Target], refused: Refused) -> None:
        """Store that the address or device no longer works."""

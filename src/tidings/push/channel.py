"""The push channel, as the pipeline uses it."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

import msgspec
import structlog

from tidings.client.internal.users import UsersClient
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.contents import NotificationContent
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.push import PushTicket, RenderedPush, TakenPush
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import Contact, PushToken
from tidings.delivery.channel import AddedValues, DeliveryChannel
from tidings.delivery.outcome import Failed, Outcome, Refused, Retry, Sent
from tidings.kit.broker.port import BrokerUnavailable
from tidings.kit.telemetry.outages import log_outage
from tidings.push.outbound_message import OutboundPush, app_data
from tidings.push.providers.sandbox import is_magic
from tidings.push.receipts.tickets import Tickets, kept_for_retry
from tidings.rendering.bounded import BoundedRenderer

log = structlog.get_logger(__name__)


@dataclass(eq=False, repr=False)
class PushChannel(DeliveryChannel[RenderedPush, PushToken]):
    """Sends to all devices of a user, and removes those that no longer work.

    `remedy` returns the settings that an operator needs for a kind of provider.
    """

    name = Channel.PUSH

    renderer: BoundedRenderer
    users: UsersClient
    tickets: Tickets
    remedy: Callable[[str], str]

    def targets(self, contact: Contact) -> Sequence[tuple[str, PushToken]]:
        """The devices that a provider can reach, by the id of their registration."""
        return [(str(token.id), token) for token in contact.tokens if self._is_reached(token)]

    def preview(
        self, template: CompiledTemplate, content: RenderedPush, outbound: OutboundPush | None
    ) -> NotificationContent:
        """The push notification, with all the data that the app gets."""
        data = content.data if outbound is None else app_data(outbound)
        push = msgspec.structs.replace(content, data=data)
        return NotificationContent(template_id=template.id, template_version=template.version, push=push)

    def subject(self, content: RenderedPush) -> str:
        return content.title

    def unreachable_targets(self, contact: Contact) -> Mapping[str, Failed]:
        """The devices that no provider can reach, because there is none of their kind."""
        missing = {str(one.id): one.provider for one in contact.tokens if not self._is_reached(one)}
        return {device: self._no_provider(kind) for device, kind in missing.items()}

    def is_magic(self, target: PushToken) -> bool:
        return is_magic(target)

    async def compose(
        self, template: CompiledTemplate, message: DeliveryMessage, contact: Contact, provided: AddedValues
    ) -> RenderedPush | None:
        """The notification in the requested language, the user's, or the template's default."""
        if message.content is not None:
            return message.content.push
        locales = (message.locale, contact.locale)
        return await self.renderer.render(
            RenderedPush,
            template,
            message.variables,
            locales,
            provided,
            strict=message.renders_strictly is True,
        )

    async def after_attempt(
        self, outbound_messages: Mapping[str, OutboundPush], outcomes: Mapping[str, Outcome]
    ) -> None:
        """Make sure that receipts are requested later, if the provider has any."""
        tickets = [
            PushTicket(
                id=ref, provider=outcome.taken.provider, device_id=outbound.target.id, at=outcome.taken.at
            )
            for key, outbound in outbound_messages.items()
            if isinstance(outcome := outcomes[key], Sent) and (ref := self.tickets.ticket(outcome.taken))
        ]
        if not tickets:
            return
        outbound = next(iter(outbound_messages.values()))
        if outbound.message.provider_under_test:  # a receipt could remove the device
            return
        push = TakenPush(
            notification_id=outbound.message.notification_id,
            user_id=outbound.contact.user_id,
            tickets=tickets,
            devices=sum(isinstance(outcome, Sent | Retry) for outcome in outcomes.values()),
            message=kept_for_retry(outbound.message),
        )
        try:
            await self.tickets.keep(push)
        except BrokerUnavailable as error:
            # The report of the send uses the same broker. If it fails, all of this is repeated.
            log_outage("receipts_not_awaited", error=str(error))

    async def recipient_refused(self, outbound: OutboundPush, refused: Refused) -> None:
        """Remove the device, if the provider is sure that its token no longer works."""
        if not refused.dead or outbound.message.provider_under_test:
            return
        await self.users.remove_token(
            outbound.contact.user_id, outbound.target.id, reason=refused.detail[:200]
        )
        log.info("token_removed", token_id=str(outbound.target.id), provider=refused.provider)

    def _no_provider(self, kind: str) -> Failed:
        detail = f"No `{kind}` provider is set up: {self.remedy(kind)}"
        return Failed(Reason.NO_PUSH_PROVIDER, detail, kind)

    def _is_reached(self, token: PushToken) -> bool:
        return is_magic(token) or any(provider.can_reach(token) for provider in self.providers)

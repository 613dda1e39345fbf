"""The SMS channel, as the pipeline uses it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from msgspec import structs

from tidings.client.http import RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.allowances import NewForecast
from tidings.contracts.codes import Channel, WhenAmbiguous
from tidings.contracts.contents import NotificationContent
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.secrets import HIDDEN, secret_texts, without_secret_characters
from tidings.contracts.senders import DEFAULT_SENDER
from tidings.contracts.sms import RenderedSms
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import Contact, SuppressionReason
from tidings.contracts.users.suppressions import describe_unsubscription
from tidings.contracts.warnings import RequestWarning
from tidings.delivery.channel import AddedValues, DeliveryChannel
from tidings.delivery.outcome import Outcome, Refused, Retry, Suppressed, is_unsent
from tidings.delivery.preparation.consent import sender_of
from tidings.delivery.preparation.lookups import retry_for_service_outage
from tidings.delivery.providers_file import ProviderConfig
from tidings.kit.formats.gsm import without_typography
from tidings.kit.formats.phone_numbers import country_of
from tidings.rendering.bounded import BoundedRenderer
from tidings.sms.answers import scope_of
from tidings.sms.composed_sms import ComposedSms, OutboundSms
from tidings.sms.limits import SmsGuard
from tidings.sms.providers.config import SmsProviderFields, origin_of
from tidings.sms.providers.sandbox import is_magic

_MARKETING: Final = "marketing"


@dataclass(eq=False, repr=False)
class SmsChannel(DeliveryChannel[ComposedSms, str]):
    """Sends text messages to the phone numbers of users."""

    name = Channel.SMS

    renderer: BoundedRenderer
    users: UsersClient
    guard: SmsGuard
    configs: Mapping[str, ProviderConfig]

    def targets(self, contact: Contact) -> Sequence[tuple[str, str]]:
        """The user's number. Its ledger key is constant, so a corrected number is still the same send."""
        return [("sms", contact.phone)] if contact.phone else []

    def is_magic(self, target: str) -> bool:
        return is_magic(target)

    async def compose(
        self, template: CompiledTemplate, message: DeliveryMessage, contact: Contact, provided: AddedValues
    ) -> ComposedSms | Retry | None:
        """The text message in the requested language, the user's, or the template's default."""
        # This comes before any wait, so that it is the sender that the pipeline has just checked.
        category = self.users.categories.get(template.category)
        sender_id = sender_of(message, category).id
        is_marketing = template.category == _MARKETING and not (category and category.required)
        if message.content is None:
            locales = (message.locale, contact.locale)
            if any(one != HIDDEN and without_typography(one) != one for one in secret_texts(message)):
                template = _keeping_characters(template)
            sms = await self.renderer.render(
                RenderedSms,
                template,
                message.variables,
                locales,
                provided,
                strict=message.renders_strictly is True,
            )
        else:
            sms = message.content.sms
        if sms is None:
            return None
        # Timelines show these characters.
        shown = without_secret_characters(sms.costly_characters, message)
        sms = structs.replace(sms, costly_characters=shown)
        if sender_id == DEFAULT_SENDER:
            return ComposedSms(sms, is_marketing=is_marketing)
        try:
            sender = await self.users.sender(sender_id)
        except RemoteUnavailable as error:
            return retry_for_service_outage("users", error)
        return ComposedSms(sms, sender.sms if sender else {}, is_marketing)

    def preview(
        self, template: CompiledTemplate, content: ComposedSms, _outbound: OutboundSms | None
    ) -> NotificationContent:
        return NotificationContent(
            template_id=template.id, template_version=template.version, sms=content.sms
        )

    def subject(self, content: ComposedSms) -> str:
        return content.text

    def render_detail(self, content: ComposedSms) -> str:
        """The number of parts."""
        return str(content.sms.length)

    def country(self, contact: Contact) -> str:
        return (contact.phone and country_of(contact.phone)) or ""

    def parts(self, content: ComposedSms) -> int:
        return content.sms.length.parts

    def when_ambiguous(self, _template: CompiledTemplate, content: ComposedSms) -> WhenAmbiguous:
        """Text messages have a policy of their own."""
        return content.sms.when_ambiguous

    async def check_limits(
        self, outbound_messages: Mapping[str, OutboundSms], at: datetime, *, counts: bool
    ) -> Suppressed | Retry | None:
        """The limit by country or by number that the text message exceeds."""
        (outbound,) = outbound_messages.values()
        if outbound.message.sandbox or is_magic(outbound.target):
            return None  # nothing is sent
        return await self.guard.refusal(outbound, at=at, counts=counts)

    async def forecast(self, wanted: NewForecast) -> Sequence[RequestWarning]:
        """A warning if the limit for other countries is too small for so many recipients."""
        return await self.guard.forecast(wanted)

    async def after_attempt(
        self, outbound_messages: Mapping[str, OutboundSms], outcomes: Mapping[str, Outcome]
    ) -> None:
        """Text messages that were not sent do not count towards the limits."""
        for key, outbound in outbound_messages.items():
            if is_unsent(outcomes[key]):
                await self.guard.release(outbound)

    async def recipient_refused(self, outbound: OutboundSms, refused: Refused) -> None:
        """Add the number to the suppression list if the recipient has opted out.

        A block of a sender for advertising counts like a STOP to that sender, so codes still arrive.
        Other numbers are only added after a delivery report, because a sender may be the reason.
        """
        if not refused.opted_out:
            return
        reason = SuppressionReason.STOPPED
        source = refused.provider
        if sender := self._find_advertising_sender(outbound, refused.provider):
            reason = SuppressionReason.UNSUBSCRIBE
            source = describe_unsubscription(refused.provider, sender)
        await self.users.suppress(
            phone=outbound.target,
            reason=reason,
            source=f"{source}: {refused.detail}",
            notification_id=outbound.message.notification_id,
        )

    def _find_advertising_sender(self, outbound: OutboundSms, provider: str) -> str:
        """The provider's sender for advertising that sends this text message; otherwise empty."""
        config = self.configs.get(provider)
        if not isinstance(config, SmsProviderFields):
            return ""
        return scope_of(config.advertising_senders, origin_of(outbound, config), config.service)


def _keeping_characters(template: CompiledTemplate) -> CompiledTemplate:
    """The template without replacement of typographic characters, which would change a password."""
    forms = dict(template.forms)
    for locale, local in forms.items():
        if local.sms is not None:
            manner = structs.replace(local.sms.manner, replace_characters=False)
            forms[locale] = structs.replace(local, sms=structs.replace(local.sms, manner=manner))
    return structs.replace(template, forms=forms)

"""The inbox channel, as the pipeline uses it."""

from collections.abc import Sequence
from uuid import UUID

from tidings.contracts.codes import Channel
from tidings.contracts.contents import NotificationContent
from tidings.contracts.inbox import RenderedInbox
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.secrets import HIDDEN, hidden
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import Contact
from tidings.delivery.channel import AddedValues, DeliveryChannel
from tidings.inbox.arrivals.provider import FiledMessage, InboxProvider, OutboundInbox
from tidings.rendering import RenderError
from tidings.rendering.bounded import BoundedRenderer


class InboxChannel(DeliveryChannel[FiledMessage, UUID]):
    """Reaches every user by their id, so no address can be missing or wrong."""

    name = Channel.INBOX

    def __init__(self, renderer: BoundedRenderer, provider: InboxProvider) -> None:
        # Messages of test keys are stored as well, in inboxes that only test keys can open.
        super().__init__([provider], sandbox=provider)
        self._renderer = renderer

    def targets(self, contact: Contact) -> Sequence[tuple[str, UUID]]:
        return [("inbox", contact.user_id)]

    async def compose(
        self, template: CompiledTemplate, message: DeliveryMessage, contact: Contact, provided: AddedValues
    ) -> FiledMessage | None:
        """The message in the requested language, the user's, or the template's default."""
        content = await self._render_content(template, message, contact, provided)
        if content is None:
            return None
        if not message.secrets:
            return FiledMessage(template.category, content)
        try:
            for_others = await self._render_content(template, hidden(message), contact, provided)
        except RenderError:  # the template calculates with a secret, for example
            for_others = None
        return FiledMessage(template.category, content, for_others or RenderedInbox.saying(HIDDEN))

    async def _render_content(
        self, template: CompiledTemplate, message: DeliveryMessage, contact: Contact, provided: AddedValues
    ) -> RenderedInbox | None:
        if message.content is not None:
            return message.content.inbox
        locales = (message.locale, contact.locale)
        return await self._renderer.render(
            RenderedInbox,
            template,
            message.variables,
            locales,
            provided,
            strict=message.renders_strictly is True,
        )

    def subject(self, content: FiledMessage) -> str:
        return content.message.title

    def preview(
        self, template: CompiledTemplate, content: FiledMessage, _outbound: OutboundInbox | None
    ) -> NotificationContent:
        return NotificationContent(
            template_id=template.id, template_version=template.version, inbox=content.message
        )

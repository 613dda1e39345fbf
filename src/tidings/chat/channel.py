"""The chat channel, as the pipeline uses it."""

from collections.abc import Mapping, Sequence
from contextlib import suppress

import structlog

from tidings.chat.providers.http import ChatProvider, OutboundChat
from tidings.chat.targets import OpenDestination
from tidings.client.http import RemoteUnavailable
from tidings.contracts.chat import RenderedChat
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.contents import NotificationContent
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import Contact
from tidings.contracts.users.destinations import REASON_CHARACTERS, SealedDestination, unseal_destination
from tidings.delivery.channel import AddedValues, DeliveryChannel, Pacer
from tidings.delivery.outcome import Failed, Refused
from tidings.delivery.providers.sandbox import SandboxProvider
from tidings.delivery.worker import Collaborators
from tidings.kit.security.encryption import Unsealable

log = structlog.get_logger(__name__)


class ChatChannel(DeliveryChannel[RenderedChat, OpenDestination]):
    """Posts to all destinations of a user, and removes those that are gone.

    `unusable` says why installed plug-ins are not among the `providers`, by their kind.
    """

    name = Channel.CHAT

    def __init__(
        self,
        providers: Mapping[str, ChatProvider],
        pacer: Pacer,
        given: Collaborators,
        unusable: Mapping[str, str],
    ) -> None:
        super().__init__(list(providers.values()), SandboxProvider())
        self.pacer = pacer
        self._kinds = frozenset(providers)
        self._given = given
        self._unusable = unusable

    def targets(self, contact: Contact) -> Sequence[tuple[str, OpenDestination]]:
        """The destinations that can be reached, by their id, which stays the same if a group moves."""
        opened = map(self._open_destination, contact.destinations)
        return [(str(one.id), one) for one in opened if isinstance(one, OpenDestination)]

    def unreachable_targets(self, contact: Contact) -> Mapping[str, Failed]:
        """The destinations that need an operator's help."""
        opened = {str(one.id): self._open_destination(one) for one in contact.destinations}
        return {key: one for key, one in opened.items() if isinstance(one, Failed)}

    async def compose(
        self, template: CompiledTemplate, message: DeliveryMessage, contact: Contact, provided: AddedValues
    ) -> RenderedChat | None:
        """The message in the requested language, the user's, or the template's default."""
        if message.content is not None:
            return message.content.chat
        locales = (message.locale, contact.locale)
        return await self._given.renderer.render(
            RenderedChat,
            template,
            message.variables,
            locales,
            provided,
            strict=message.renders_strictly is True,
        )

    def subject(self, content: RenderedChat) -> str:
        return content.title

    def preview(
        self, template: CompiledTemplate, content: RenderedChat, _outbound: OutboundChat | None
    ) -> NotificationContent:
        return NotificationContent(template_id=template.id, template_version=template.version, chat=content)

    async def recipient_refused(self, outbound: OutboundChat, refused: Refused) -> None:
        """Remove the destination for all users who share it, if its provider is sure that it is gone."""
        if refused.dead:
            user_id = outbound.contact.user_id
            target = outbound.target
            await self._given.users.remove_destination(user_id, target.id, refused.detail[:REASON_CHARACTERS])
            log.info("destination_removed", destination_id=str(target.id), provider=refused.provider)

    def _open_destination(self, one: SealedDestination) -> OpenDestination | Failed:
        if one.provider not in self._kinds:
            return Failed(Reason.CREDENTIAL_REFUSED, self._explain_missing(one.provider), one.provider)
        try:
            address, secret = unseal_destination(self._given.settings.service_secrets, one)
        except Unsealable:
            detail = (
                f"The destination {one.shown} was encrypted with another service secret. Add that secret to "
                "TIDINGS_OLD_SERVICE_SECRETS, or add the destination again"
            )
            return Failed(Reason.CREDENTIAL_REFUSED, detail, one.provider)
        return OpenDestination(one.id, one.provider, one.key, one.shown, address, secret)

    def _explain_missing(self, kind: str) -> str:
        missing = f"No `{kind}` provider is set up"
        if kind == "telegram":
            return f"{missing}: set TIDINGS_CHAT_TELEGRAM_TOKEN"
        if "." not in kind:  # a provider of a later release
            return missing
        remedy = "Install its package, and restart the chat service (docs/own-provider.md#install-it)"
        return f"{missing}. {self._unusable.get(kind, remedy)}"


async def move_destination(given: Collaborators, outbound: OutboundChat, address: str) -> bool:
    """Store the new address of a group. If that fails, the provider names it again at the next request.

    Returns whether the user already had a destination with that address.
    """
    destination_id = outbound.target.id
    try:
        await given.users.move_destination(outbound.contact.user_id, destination_id, address)
    except RemoteUnavailable as error:
        log.warning("destination_not_moved", destination_id=str(destination_id), error=str(error))
    else:
        log.info("destination_moved", destination_id=str(destination_id))
    for one in outbound.contact.destinations:
        with suppress(Unsealable):
            if unseal_destination(given.settings.service_secrets, one)[0] == address:
                return True
    return False

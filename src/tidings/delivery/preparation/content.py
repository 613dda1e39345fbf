"""Renders the content of a message, with the links and variables that Tidings adds."""

from collections.abc import Mapping
from dataclasses import dataclass

import msgspec

from tidings.client.internal.links import TEST_USER
from tidings.contracts.base import UnfitText
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Reason
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.secrets import without_quoted_values
from tidings.contracts.templates import MUTE_URL, CompiledTemplate
from tidings.contracts.unsubscribe_tag import with_link
from tidings.contracts.users import Category, Contact
from tidings.delivery.channel import DeliveryChannel
from tidings.delivery.outcome import Failed, Retry
from tidings.delivery.preparation import digests
from tidings.delivery.preparation.links import RecipientLinks
from tidings.delivery.preparation.provided_variables import (
    ProvidedVariables,
    Variables,
    variants_with_defaults,
)
from tidings.rendering import RenderError, UnfitResult, pick_locale
from tidings.rendering.brand import shows_brand


class AddedVariables(msgspec.Struct, frozen=True):
    """The template variables that Tidings adds to those of the request.

    `links` go to every template: URLs such as the unsubscribe link, and also the time zone. `variables` are
    values that only some templates get, such as the sender.
    """

    links: Mapping[str, str]
    variables: Variables


class UnsendableContent(Failed):
    """The template works, but gives nothing that the channel can send."""


@dataclass(eq=False, repr=False)
class ContentRenderer[Content, Target]:
    """Renders messages for one channel. Errors in a template are returned as outcomes."""

    channel: DeliveryChannel[Content, Target]
    links: RecipientLinks
    provided: ProvidedVariables

    async def collect_variables(
        self,
        template: CompiledTemplate,
        message: DeliveryMessage,
        contact: Contact,
        category: Category,
        sender: str,
        *,
        inert: bool,
    ) -> AddedVariables | Retry:
        """Collect the template variables that Tidings adds, such as the unsubscribe link and the sender.

        Links are only signed if the message can contain them.
        """
        links = {"recipient_time_zone": contact.time_zone} if contact.time_zone else {}
        named = template.named_links
        if named or not category.required or (message.content and message.content.fill_unsubscribe_url):
            user_id = TEST_USER if inert else contact.user_id
            address = CHANNELS[message.channel].address_of(contact)
            links |= self.links.build_links(
                user_id,
                category,
                sender,
                message,
                address,
                named=named,
                address_only=contact.is_other_address is True,
            )
        if not (template.provided or message.is_digest or shows_brand(template)):
            return AddedVariables(links, {})
        variables = await self.provided.look_up(template, message, contact, sender)
        if isinstance(variables, Retry):
            return variables
        mute_url = links.pop(MUTE_URL, None)
        if MUTE_URL in named and MUTE_URL not in message.variables:
            variables[MUTE_URL] = mute_url
        return AddedVariables(links, variables)

    async def render(
        self, template: CompiledTemplate, message: DeliveryMessage, contact: Contact, added: AddedVariables
    ) -> Content | Failed | Retry:
        """Render a message's template or inline content. Returns a failure if that is not possible."""
        try:
            if message.content is not None and message.content.fill_unsubscribe_url:
                filled = with_link(message.content, message.channel, added.links["unsubscribe_url"])
                message = msgspec.structs.replace(message, content=filled)
            if message.is_digest:
                content = await self._render_longest_digest(template, message, contact, added)
            elif added.variables:
                content = await self._render_with_variables(template, message, contact, added)
            else:
                content = await self.channel.compose(template, message, contact, added.links)
        except UnfitText as error:
            text = f"With the link to unsubscribe, $.content.{message.channel}{error.field} cannot be sent"
            return Failed(Reason.RENDER_FAILED, text if message.secrets else f"{text}: {error}")
        except RenderError as error:
            kind = UnsendableContent if isinstance(error, UnfitResult) else Failed
            return kind(Reason.RENDER_FAILED, without_quoted_values(str(error), message))
        if content is None:
            text = f"Version {template.version} of {template.id} has no {self.channel.name} form"
            return UnsendableContent(Reason.TEMPLATE_LACKS_CHANNEL, text)
        return content

    async def _render_longest_digest(
        self, template: CompiledTemplate, message: DeliveryMessage, contact: Contact, added: AddedVariables
    ) -> Content | Failed | Retry | None:
        """The content of a digest, with fewer events if the channel cannot send all."""
        while True:
            is_shortest = len(added.variables["events"]) <= 1
            try:
                content = await self._render_with_variables(template, message, contact, added)
            except UnfitResult:
                if is_shortest:
                    raise
            else:
                if content is None or isinstance(content, (Failed, Retry)):
                    return content
                if self.channel.fits(message, contact, content):
                    return content
                if is_shortest:
                    # A digest that cannot be replaced goes to its providers, which may cut the text.
                    text = "The digest is too long for its channel, even with one event"
                    return UnsendableContent(Reason.RENDER_FAILED, text) if message.of_events else content
            added = AddedVariables(added.links, digests.drop_oldest_events(added.variables))

    async def _render_with_variables(
        self, template: CompiledTemplate, message: DeliveryMessage, contact: Contact, added: AddedVariables
    ) -> Content | Failed | Retry | None:
        """Render a message's template with its own variables and those that Tidings has `added`.

        If that fails, nulls in the added variables are replaced with defaults, such as "Someone" for a name,
        and rendering is retried. API callers cannot prevent these nulls, so they must not fail the message.
        """

        async def compose(variables: Variables) -> Content | Failed | Retry | None:
            """Render the template with these variables added to those of the message."""
            whole = msgspec.structs.replace(message, variables={**message.variables, **variables})
            return await self.channel.compose(template, whole, contact, added.links)

        try:
            return await compose(added.variables)
        except RenderError as error:
            last = error
        locale = pick_locale(template, message.channel, (message.locale, contact.locale))
        for variables in variants_with_defaults(added.variables, locale or template.default_locale):
            try:
                return await compose(variables)
            except RenderError as error:
                last = error
        raise last

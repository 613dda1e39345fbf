"""Decides whether a user can notice a message. Quiet hours and frequency caps only apply if they can."""

from typing import Final

from tidings.contracts.codes import Channel
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import Contact
from tidings.rendering import pick_locale

SHOWS_NOTHING: Final = "it is silent, and shows nothing"


def shows_nothing(message: DeliveryMessage, template: CompiledTemplate, contact: Contact) -> bool:
    """Whether this is a silent push notification that only goes to apps. Browsers show silent ones too."""
    if message.channel is not Channel.PUSH:
        return False
    if any(one.provider == "webpush" or one.platform == "web" for one in contact.tokens):
        return False
    if message.content is not None:
        return message.content.push is not None and message.content.push.manner.silent
    locale = pick_locale(template, Channel.PUSH, (message.locale, contact.locale))
    form = template.forms[locale].push if locale else None
    return form is not None and form.manner.silent

"""The content for each channel: in templates, in requests, on the broker, and as it is sent."""

from collections.abc import Mapping
from typing import Annotated, Any, Final, get_args, get_type_hints

import msgspec

from tidings.contracts.base import ByChannel, Incoming, Outgoing
from tidings.contracts.chat import ChatContent, ChatForm, InlineChat, RenderedChat, StoredChat
from tidings.contracts.codes import Channel
from tidings.contracts.email import (
    ContentFile,
    EmailContent,
    EmailForm,
    HeaderField,
    InlineEmail,
    RenderedEmail,
    StoredEmail,
)
from tidings.contracts.inbox import InboxContent, InboxForm, InlineInbox, RenderedInbox, StoredInbox
from tidings.contracts.push import InlinePush, PushContent, PushForm, RenderedPush, StoredPush
from tidings.contracts.sms import InlineSms, RenderedSms, SmsContent, SmsForm, StoredSms

INLINE_ID: Final = "inline-content"
"""The `template_id` of notifications that have no template, so that lists and statistics can name them."""
INLINE_VERSION: Final = 0
"""The `template_version` of these. No template has it."""

Source = EmailContent | PushContent | InboxContent | SmsContent | ChatContent
"""The source of a template's content on one channel."""
Form = EmailForm | PushForm | InboxForm | SmsForm | ChatForm
"""The compiled source, ready to be rendered."""


class LocalContent(Incoming, ByChannel, frozen=True, kw_only=True):
    """A template's content in one language, for each channel."""

    email: EmailContent | None = None
    push: PushContent | None = None
    inbox: InboxContent | None = None
    sms: SmsContent | None = None
    chat: ChatContent | None = None


class StoredContent(LocalContent, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A template's content in one language, as clients read it, without unknown fields."""

    email: StoredEmail | None = None
    push: StoredPush | None = None
    inbox: StoredInbox | None = None
    sms: StoredSms | None = None
    chat: StoredChat | None = None


class LocalForms(Outgoing, ByChannel, frozen=True, kw_only=True):
    """A compiled template in one language."""

    email: EmailForm | None = None
    push: PushForm | None = None
    inbox: InboxForm | None = None
    sms: SmsForm | None = None
    chat: ChatForm | None = None


class InlineContent(Incoming, ByChannel, frozen=True, kw_only=True, omit_defaults=True):
    """The content of a notification without a template, for each of its channels."""

    email: InlineEmail | None = None
    push: InlinePush | None = None
    inbox: InlineInbox | None = None
    sms: InlineSms | None = None
    chat: InlineChat | None = None
    fill_unsubscribe_url: Annotated[
        bool | None,
        msgspec.Meta(
            description="Whether to replace exactly `{{ unsubscribe_url }}` with the recipient's link, on "
            "every channel. Required if a text has that tag. In a broadcast, the default is true"
        ),
    ] = None


class MessageContent(msgspec.Struct, ByChannel, frozen=True, kw_only=True, omit_defaults=True):
    """The content of a notification without a template on its channel, with its category."""

    category: str
    email: RenderedEmail | None = None
    push: RenderedPush | None = None
    inbox: RenderedInbox | None = None
    sms: RenderedSms | None = None
    chat: RenderedChat | None = None
    fill_unsubscribe_url: bool = False


class RenderWarning(Outgoing, frozen=True, kw_only=True):
    """A warning about something that works but is probably a mistake.

    `code` never changes, but later releases can add codes. `field` is a JSONPath into the template or the
    request.
    """

    code: str
    field: str
    message: str


class Rendered(Outgoing, ByChannel, frozen=True, kw_only=True):
    """A rendered template, with the version and the locale that were used for each channel."""

    template_id: str
    version: int
    locales: dict[Channel, str]
    email: RenderedEmail | None = None
    push: RenderedPush | None = None
    inbox: RenderedInbox | None = None
    sms: RenderedSms | None = None
    chat: RenderedChat | None = None
    warnings: list[RenderWarning] = []
    bytes: dict[Channel, int] = {}


class NotificationContent(Outgoing, ByChannel, frozen=True, kw_only=True):
    """The content of a notification, rendered again from its variables and its template version.

    Dots replace secret values. If there are any, the recipient's address is hidden too. With `text_hidden`,
    dots replace the text: another API key sent it, and you lack the scope `content:read`. The subject or
    title stays, except in the category `security`.

    Content that came with the request is returned unchanged; its `template_id` is `inline-content`, and its
    version 0.

    The recipient's name, address and language are the current ones. `headers` are missing if the recipient no
    longer has an address. A provider may have added headers, and changed links to count clicks.
    """

    template_id: str
    template_version: int
    email: RenderedEmail | None = None
    headers: list[HeaderField] = []
    files: list[ContentFile] = []
    push: RenderedPush | None = None
    inbox: RenderedInbox | None = None
    sms: RenderedSms | None = None
    chat: RenderedChat | None = None
    text_hidden: bool = False


def _map_channel_types(struct: type[ByChannel]) -> Mapping[Channel, type[Any]]:
    """The type of each channel's field."""
    hints = get_type_hints(struct)
    return {channel: get_args(hints[channel])[0] for channel in Channel}


SOURCE: Final = _map_channel_types(LocalContent)
"""The type of a template's source on a channel."""
INLINE: Final = _map_channel_types(InlineContent)
"""The type of the content in a request on a channel."""
RENDERED: Final = _map_channel_types(MessageContent)
"""The type of the rendered content on a channel."""
SHORT: Final = tuple(channel for channel, kind in SOURCE.items() if not hasattr(kind, "html"))
"""The channels with a short text instead of an HTML page."""

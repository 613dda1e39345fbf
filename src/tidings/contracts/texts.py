"""Who may read the text of a notification, and what everyone else sees (docs/tracking.md).

The text is the body with its links and data, the variables, the caller's own headers and the URLs of files.
Subjects and titles are not part of it. Secret values are hidden from all readers (contracts/secrets.py).
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from msgspec.structs import replace

from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent, MessageContent, NotificationContent
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.scopes import Scope
from tidings.contracts.secrets import HIDDEN, hidden_variables

if TYPE_CHECKING:
    from tidings.kit.security.auth import Principal

Content = TypeVar("Content", InlineContent, MessageContent, NotificationContent)


def may_read_text(caller: "Principal", sent_by: str | None, *, of_broadcast: bool = False) -> bool:
    """Whether a caller may read a text. `sent_by` is None unless one known API key has sent all of it."""
    return of_broadcast or caller.owner == sent_by or caller.may(Scope.CONTENT_READ)


def variables_without_text(variables: Mapping[str, Any]) -> dict[str, Any]:
    """The same names, with dots for each value."""
    return hidden_variables(variables, [[name] for name in variables])


def content_without_text(content: Content) -> Content:
    """The content with only its subjects and titles, and dots as the text of each channel."""
    parts: dict[str, Any] = {}
    for channel in Channel:
        if part := content.on(channel):
            heading = {name: getattr(part, name) for name in ("subject", "title") if hasattr(part, name)}
            parts[channel] = replace(part.saying(HIDDEN), **heading)
    return replace(content, **parts)


def message_without_text(message: DeliveryMessage) -> DeliveryMessage:
    """The message with dots for its text."""
    email = message.email and replace(
        message.email,
        headers=dict.fromkeys(message.email.headers, HIDDEN),
        unsubscribe_headers=dict.fromkeys(message.email.unsubscribe_headers, HIDDEN),
        attachments=[replace(one, url=one.url and HIDDEN) for one in message.email.attachments],
    )
    content = message.content and content_without_text(message.content)
    return replace(message, variables=variables_without_text(message.variables), content=content, email=email)

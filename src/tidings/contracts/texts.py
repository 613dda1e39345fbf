"""Who may read the text of a notification, and what everyone else sees (docs/tracking.md).

The text is the body with its links and data, the variables, the caller's own headers and the URLs of files.
Subjects and titles are only part of it in the category `security`. Secret values are hidden from all readers
(contracts/secrets.py).
"""

import re
from collections.abc import Mapping
from typing import Any, Final, Protocol

from msgspec import to_builtins
from msgspec.structs import replace

from tidings.contracts.codes import Channel, Reason
from tidings.contracts.contents import InlineContent, MessageContent, NotificationContent
from tidings.contracts.inboxes import InboxItem
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.scopes import Scope
from tidings.contracts.secrets import (
    HIDDEN,
    PUNCTUATION,
    WORD,
    hidden_variables,
    split_into_pieces,
    texts_in,
    without_quotations,
    without_secrets,
)
from tidings.contracts.users.consent import SECURITY

_PHRASE: Final = 20
"""So many characters in a row are not both in a text and in a provider's response by chance."""
_STEP: Final = 5
"""The distance between the phrases that are tried. Each try reads the whole text."""
_SHORTEST_VALUE: Final = 12
"""A shorter value, such as "unavailable", may be a word of the provider too."""


class _Caller(Protocol):
    @property
    def owner(self) -> str: ...
    def may(self, scope: str) -> bool: ...


def may_read_text(caller: _Caller, sent_by: str | None, *, of_broadcast: bool = False) -> bool:
    """Whether a caller may read a text. `sent_by` is the API key that sent it, if that is known."""
    return of_broadcast or caller.owner == sent_by or caller.may(Scope.CONTENT_READ)


def is_subject_text(category: str | None) -> bool:
    """Whether a subject or title is part of the text, because it often contains a code. None is unknown."""
    return category in {SECURITY.id, None}


def variables_without_text(variables: Mapping[str, Any]) -> dict[str, Any]:
    """The same names, with dots for each value."""
    return hidden_variables(variables, [[name] for name in variables])


def content_without_text[Content: (InlineContent, MessageContent, NotificationContent)](
    content: Content, category: str | None
) -> Content:
    """The content with dots as the text of each channel. At most its subjects and titles stay."""
    kept = () if is_subject_text(category) else ("subject", "title")
    parts: dict[str, Any] = {}
    for channel in Channel:
        if part := content.on(channel):
            heading = {name: getattr(part, name) for name in kept if hasattr(part, name)}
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
    content = message.content and content_without_text(message.content, message.content.category)
    return replace(message, variables=variables_without_text(message.variables), content=content, email=email)


def item_without_text(item: InboxItem) -> InboxItem:
    """A message of an inbox with dots as its body. At most its title stays."""
    title = HIDDEN if is_subject_text(item.category) else item.title
    return replace(item, title=title, body=HIDDEN, link=None, icon=None, actions=[], data={})


def detail_without_text(detail: str, reason: str | None) -> str:
    """The detail of an event or a dead letter, with dots for the values that an error of rendering quotes."""
    return without_quotations(detail) if reason == Reason.RENDER_FAILED else detail


def without_quoted_text(response: str, message: DeliveryMessage) -> str:
    """A provider's response with dots where it quotes the text or a secret. Email addresses stay.

    Responses are stored in this form, because they also reach logs, callbacks and the suppression list.
    """
    response = without_secrets(response, message)
    part = message.content and message.content.on(message.channel)
    values = list(texts_in([message.variables, to_builtins(part)]))
    text = "\n".join(values)
    short = [one for one in values if _SHORTEST_VALUE <= len(one) < _PHRASE]
    spans = [
        found.span() for one in short if one in response for found in re.finditer(re.escape(one), response)
    ]
    last = len(response) - _PHRASE
    starts = [*range(0, last, _STEP), last] if last >= 0 else []
    spans += [(start, start + _PHRASE) for start in starts if response[start : start + _PHRASE] in text]

    def checked(found: re.Match[str]) -> str:
        word = found[0].rstrip(PUNCTUATION)
        is_quoted = any(start < found.end() and found.start() < end for start, end in spans)
        is_quoted = is_quoted or any(piece in text for piece in split_into_pieces(word))
        is_address = "@" in word and "/" not in word
        return HIDDEN + found[0][len(word) :] if word and is_quoted and not is_address else found[0]

    return WORD.sub(checked, response)

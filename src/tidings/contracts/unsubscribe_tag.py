"""The tag `{{ unsubscribe_url }}`, which is all that Tidings fills in if content has no template."""

import re
from collections.abc import Iterator
from html import escape
from typing import Any, Final

import msgspec

from tidings.contracts.base import UnfitText
from tidings.contracts.codes import Channel
from tidings.contracts.contents import INLINE, InlineContent, MessageContent
from tidings.contracts.warnings import RequestWarning

TAG: Final = "{{ unsubscribe_url }}"
_NAME: Final = "unsubscribe_url"
_ANY_SPELLING: Final = re.compile(r"(?:\{\{|%7[Bb]%7[Bb])(?:\s|%20|&nbsp;){0,9}unsubscribe_url")
"""The tag with other spaces, or as tools encode it in a link."""
_NOT_ASKED: Final = (
    f"`{TAG}` is sent unchanged. To replace it with the recipient's link, set `content.fill_unsubscribe_url`"
)
_MISSPELT: Final = f"A tag is sent unchanged, because only exactly `{TAG}` is filled in"


def with_link(content: MessageContent, channel: Channel, url: str) -> MessageContent:
    """The content with `url` in place of the tag, if it asks for that.

    Raises:
        UnfitText: the content with the link cannot be sent, such as a text message with too many parts.
    """
    part = content.on(channel)
    if not content.fill_unsubscribe_url or part is None:
        return content
    filled = part_with_link(msgspec.convert(part, INLINE[channel], from_attributes=True), url)
    for field, message in filled.faults():
        raise UnfitText(field, message)
    return msgspec.structs.replace(content, **{channel: filled.rendered()})


def part_with_link(part: Any, url: str) -> Any:  # noqa: ANN401 - each channel has types of its own
    """One channel's part of a request's content, with `url` in place of the tag in every text."""
    match part:
        case str() if TAG in part:
            return part.replace(TAG, url)
        case list():
            return [part_with_link(one, url) for one in part]
        case dict():
            return {name: part_with_link(one, url) for name, one in part.items()}
        case msgspec.Struct():
            fields = msgspec.structs.asdict(part).items()
            filled = {
                name: part_with_link(one, escape(url) if name == "html" else url) for name, one in fields
            }
            return msgspec.structs.replace(part, **filled)
    return part


def has_tag(content: InlineContent, channel: Channel) -> bool:
    """Whether the content for this channel contains exactly the tag."""
    return any(TAG in text for _, text in _texts(msgspec.to_builtins(content.on(channel)), ""))


def tag_warnings(content: InlineContent) -> Iterator[RequestWarning]:
    """A warning for each field in which the recipient would see the tag instead of a link."""
    for field, text in _texts(msgspec.to_builtins(content), "$.content"):
        if _NAME not in text:
            continue
        if TAG in text and not content.fill_unsubscribe_url:
            yield RequestWarning(code="unfilled_unsubscribe_url", field=field, message=_NOT_ASKED)
        elif _ANY_SPELLING.search(text.replace(TAG, "")):
            yield RequestWarning(code="unfilled_unsubscribe_url", field=field, message=_MISSPELT)


def _texts(value: object, path: str) -> Iterator[tuple[str, str]]:
    """Each text in a JSON value, after its JSONPath."""
    match value:
        case str():
            yield path, value
        case list():
            for number, one in enumerate(value):
                yield from _texts(one, f"{path}[{number}]")
        case dict():
            for name, one in value.items():
                yield from _texts(one, f"{path}.{name}")

"""The tag `{{ unsubscribe_url }}`, which is all that Tidings fills in if content has no template."""

import re
from collections.abc import Iterator
from html import escape
from typing import Any, Final

import msgspec

from tidings.contracts.base import UnfitText
from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent, MessageContent
from tidings.contracts.inline_parts import as_inline
from tidings.contracts.warnings import RequestWarning
from tidings.kit.errors import FieldFault, suggest

TAG: Final = "{{ unsubscribe_url }}"
KEEP_TAGS: Final = suggest(
    "content.fill_unsubscribe_url", "false", "set `content.fill_unsubscribe_url` to false"
)
_FILL: Final = suggest("content.fill_unsubscribe_url", "true", "set `content.fill_unsubscribe_url` to true")
LINK_CHARS: Final = 150
"""The length of a long link. Only the worker knows the real one."""

# Tags as people misspell them, and as tools encode them in HTML or in a link.
_SPACE: Final = r"(?:[\s+-]|%20|&nbsp;|&#(?:32|160);){0,9}"
_NAME: Final = re.compile(r"unsubscribe(?:[ _.-]|%5f|&#95;)?url", re.IGNORECASE)
_OPENING: Final = re.compile(
    rf"(?:\{{|%(?:25)?7b|&#0?123;|&#x7b;|&lbrace;|&lcub;){{1,4}}{_SPACE}\Z", re.IGNORECASE
)
_CLOSING: Final = re.compile(
    rf"(?:{_SPACE}(?:\| ?\w{{1,12}} ?)?(?:\}}|%(?:25)?7d|&#0?125;|&#x7d;|&rbrace;|&rcub;){{1,4}})?",
    re.IGNORECASE,
)
_OPENING_CHARS: Final = 90


def with_link(content: MessageContent, channel: Channel, url: str) -> MessageContent:
    """The content with `url` in place of the tag, if it asks for that.

    Raises:
        UnfitText: the content with the link cannot be sent, such as a text message with too many parts.
    """
    part = content.on(channel)
    if not content.fill_unsubscribe_url or part is None:
        return content
    filled = part_with_link(as_inline(part), url)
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
    return any(TAG in text for _, text in _walk_texts(msgspec.to_builtins(content.on(channel)), ""))


def mentions_tag(content: InlineContent | MessageContent) -> bool:
    """Whether any text contains the tag, however it is spelt."""
    return any(any(_find_tags(text)) for _, text in _walk_texts(msgspec.to_builtins(content), ""))


def tag_faults(content: InlineContent) -> Iterator[FieldFault]:
    """An error for each field in which a recipient would see a tag, unless the request asks for that.

    No default is safe: a text can quote the words of a stranger, who could put the tag into their own link.
    """
    if content.fill_unsubscribe_url is False:
        return
    remedies = (KEEP_TAGS,) if content.fill_unsubscribe_url else (_FILL, KEEP_TAGS)
    for field, text in _walk_texts(msgspec.to_builtins(content), "$.content"):
        tags = list(_find_tags(text))
        if misspelt := next((tag for tag in tags if tag != TAG), None):
            message = f"`{misspelt}` does not become a working link. Write exactly `{TAG}`"
            message += "" if content.fill_unsubscribe_url else f", and {_FILL}"
        elif tags and not content.fill_unsubscribe_url:
            message = f"The recipient would see `{TAG}` unchanged. To replace it with their link, {_FILL}"
        else:
            continue
        message += f". To send it as it is, {KEEP_TAGS}"
        yield FieldFault(field=field, message=message, remedies=remedies)


def link_length_warnings(content: InlineContent) -> Iterator[RequestWarning]:
    """A warning for each field that may be too long once the link is filled in."""
    if not content.fill_unsubscribe_url:
        return
    link = "https://example.com/".ljust(LINK_CHARS, "x")
    for channel in Channel:
        if has_tag(content, channel):
            for place, fault in part_with_link(content.on(channel), link).faults():
                message = (
                    "The notification may fail, because the link to unsubscribe makes it longer. A dry run "
                    f"checks the real link. With a link of {LINK_CHARS} characters: {fault}"
                )
                field = f"$.content.{channel}{place}"
                yield RequestWarning(code="unsubscribe_url_may_not_fit", field=field, message=message)


def _find_tags(text: str) -> Iterator[str]:
    """Each tag in a text, as it is spelt there."""
    if "unsubscribe" not in text.lower():  # This is much faster than the pattern.
        return
    for name in _NAME.finditer(text):
        opening = _OPENING.search(text, max(0, name.start() - _OPENING_CHARS), name.start())
        if opening and (closing := _CLOSING.match(text, name.end())):
            yield text[opening.start() : closing.end()]


def _walk_texts(value: object, path: str) -> Iterator[tuple[str, str]]:
    """Each text in a JSON value, after its JSONPath."""
    match value:
        case str():
            yield path, value
        case list():
            for number, one in enumerate(value):
                yield from _walk_texts(one, f"{path}[{number}]")
        case dict():
            for name, one in value.items():
                yield from _walk_texts(one, f"{path}.{name}")

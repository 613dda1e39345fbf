"""Checks the content of requests without a template, and converts it for the workers."""

from collections.abc import Iterator, Mapping

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent, MessageContent
from tidings.contracts.notifications import NewNotification
from tidings.contracts.unsubscribe_tag import mentions_tag, part_with_link, tag_faults
from tidings.kit.errors import FieldFault, Unprocessable, invalid_fields

UNUSED_VARIABLES = FieldFault(
    field="$.variables",
    message="Variables only work with a template. Write the values into `content`, or use a template",
)
_SHORT_LINK = "https://example.com/unsubscribe/token"
"""A placeholder for the recipient's link in checks. Only the worker knows the real one, and checks again."""


def content_for(content: InlineContent, category: str, channel: Channel) -> MessageContent:
    """The content that the message on one channel carries."""
    on_channel = content.on(channel)
    rendered = {} if on_channel is None else {channel: on_channel.rendered()}
    return MessageContent(
        category=category,
        fill_unsubscribe_url=bool(content.fill_unsubscribe_url),
        **rendered,
    )


def edited_content(content: InlineContent, old: MessageContent, channel: Channel) -> MessageContent:
    """Validate edited `content`, and build the content that replaces `old` in a message.

    `fill_unsubscribe_url` keeps its old value, unless it is given. If `old` has no tag, that value was no
    choice, so a new tag is refused as in a new request.

    Raises:
        Unprocessable: the new content could not be sent.
    """
    if content.fill_unsubscribe_url is None and (old.fill_unsubscribe_url or mentions_tag(old)):
        content = msgspec.structs.replace(content, fill_unsubscribe_url=old.fill_unsubscribe_url)
    faults = list(content_faults(content, {channel: "$.channel"}))
    if faults:
        raise invalid_fields(faults)
    check_unsubscribe_tags(content)
    return content_for(content, old.category, channel)


def check_unsubscribe_tags(content: InlineContent) -> None:
    """Refuse new content whose recipient would get a tag instead of the link to unsubscribe.

    Raises:
        Unprocessable: `unfilled_tag`.
    """
    if faults := list(tag_faults(content)):
        raise Unprocessable(faults[0].message, code="unfilled_tag", errors=faults)


def content_faults(content: InlineContent, channels: Mapping[Channel, str]) -> Iterator[FieldFault]:
    """Yield a validation error for each part of a request's own content that is missing or invalid.

    `channels` maps each channel that needs content to the request field that selected the channel.
    """
    for channel, field in channels.items():
        if content.on(channel) is None:
            message = f"This part is missing: {field} is {channel}"
            yield FieldFault(field=f"$.content.{channel}", message=message)
    for channel in Channel:
        if on_channel := content.on(channel):
            if content.fill_unsubscribe_url:
                on_channel = part_with_link(on_channel, _SHORT_LINK)
            for path, message in on_channel.faults():
                yield FieldFault(field=f"$.content.{channel}{path}", message=message)


def check_content(content: InlineContent, request: NewNotification, channels: Mapping[Channel, str]) -> None:
    """Check that a request with its own text can be sent on all its channels.

    Raises:
        Unprocessable: the text does not fit a channel, or the request also has a template or variables.
    """
    faults = list(content_faults(content, channels))
    if request.variables:
        faults.insert(0, UNUSED_VARIABLES)
    if request.template_id is not None:
        message = "Give either `template_id` or `content`, not both"
        faults.insert(0, FieldFault(field="$.template_id", message=message))
    if faults:
        raise invalid_fields(faults)

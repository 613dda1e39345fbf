"""Refuses a broadcast whose recipients would see a raw tag, or get a broken link to unsubscribe."""

import re
from typing import Final

import msgspec

from tidings.contracts.notifications import NewNotification
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.unsubscribe_tag import KEEP_TAGS, TAG
from tidings.gateway.sending.broadcasts.warnings import LINK_TAG, without_hidden_links
from tidings.kit.errors import FieldFault, Unprocessable, invalid_field
from tidings.rendering.lint.merge_tags import find_merge_tags
from tidings.rendering.lint.source import collect_sources

MAX_QUOTED: Final = 5
_ANY_TAG: Final = re.compile(r"\{\{[^{}]{1,200}\}\}|\{%[^{}]{1,200}%\}")
_PREFIXED_LINK: Final = re.compile(rf"(?i:(https?://(?:www\.)?|mailto:)){LINK_TAG.pattern}")


def check_tags(request: NewNotification, template: CompiledTemplate | None) -> None:
    """Check the tags in the notification of a broadcast. Reading a long template takes a while.

    Raises:
        Unprocessable: `unfilled_tag` or `broken_unsubscribe_link`.
    """
    channel = request.channels[0]
    if template is not None:
        for source in collect_sources(template, channel):
            _check_link("$.template_id", source)
    elif request.content is not None and request.content.fill_unsubscribe_url:
        for name, value in msgspec.to_builtins(request.content.on(channel)).items():
            field = f"$.content.{channel}.{name}"
            text = value if isinstance(value, str) else msgspec.json.encode(value).decode()
            _check_filled(field, text.replace(TAG, ""))
            _check_link(field, text)


def _check_filled(field: str, text: str) -> None:
    """Refuse placeholders, also those in the syntax of other services."""
    if tags := [*dict.fromkeys([*_ANY_TAG.findall(text), *(tag for tag, _, _ in find_merge_tags(text))])]:
        message = (
            f"Recipients would see {', '.join(f'`{one}`' for one in tags[:MAX_QUOTED])} unchanged, because "
            f"only `{TAG}` is filled in without a template. Use a template, or remove the other tags. "
            f"To send all tags as they are, {KEEP_TAGS}"
        )
        fault = FieldFault(field=field, message=message, remedies=(KEEP_TAGS,))
        raise Unprocessable(message, code="unfilled_tag", errors=[fault])


def _check_link(field: str, text: str) -> None:
    if found := _PREFIXED_LINK.search(without_hidden_links(text)):
        message = f"The link `{found[0]}` does not work, because the tag is a whole URL. Remove `{found[1]}`"
        raise invalid_field(field, message, code="broken_unsubscribe_link")

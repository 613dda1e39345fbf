"""Options for the content of a notification without a template."""

from collections.abc import Collection
from pathlib import Path
from typing import Any, Final

import click

from tidings.contracts.codes import Channel
from tidings.contracts.contents import INLINE, SHORT, InlineContent
from tidings.contracts.email import InlineEmail

INLINE_OPTIONS: Final = [
    click.option(
        "--subject",
        metavar="TEXT",
        help="Subject of an email without a template. Add --text, --html or both.",
    ),
    click.option(
        "--text", metavar="TEXT", help="Plain text of that email, or the whole text of a text message."
    ),
    click.option(
        "--html",
        type=click.Path(exists=True, dir_okay=False, path_type=Path),
        metavar="FILE",
        help="File with the HTML of that email.",
    ),
    click.option(
        "--title",
        metavar="TEXT",
        help="Title of a message without a template, on the channels that have one.",
    ),
    click.option("--body", metavar="TEXT", help="Text below that title."),
    click.option(
        "--category",
        metavar="ID",
        help="Category of that content. Users always get security and transactional, and can turn off "
        "general and marketing.",
    ),
]
OF_INLINE: Final = ("subject", "text", "html", "title", "body")


def inline_content(
    channels: Collection[Channel],
    *,
    subject: str | None,
    text: str | None,
    html: Path | None,
    title: str | None,
    body: str | None,
) -> InlineContent | None:
    """The content in the options for these channels, or None if there is none."""
    titled = [channel for channel in SHORT if _has_field(channel, "title")]
    plain = [channel for channel in SHORT if channel in channels and not _has_field(channel, "title")]
    if subject is None and (html is not None or (text is not None and not plain)):
        raise click.UsageError("An email also needs a --subject.")
    if title is None and body is not None:
        raise click.UsageError("--body also needs a --title.")
    given: dict[str, Any] = {}
    if subject is not None:
        source = None if html is None else html.read_text(encoding="utf-8")
        given["email"] = InlineEmail(subject=subject, text=text, html=source)
    if title is not None:
        short = [channel for channel in titled if channel in channels]
        given |= {channel: INLINE[channel](title=title, body=body or "") for channel in short}
    if text is not None:
        given |= {channel: INLINE[channel](text=text) for channel in plain}
    return InlineContent(**given) if given else None


def _has_field(channel: Channel, field: str) -> bool:
    return field in INLINE[channel].__struct_fields__

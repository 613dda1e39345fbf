"""The link to unsubscribe in content without a template."""

import msgspec
import pytest

from tidings.contracts.base import UnfitText
from tidings.contracts.codes import Channel
from tidings.contracts.contents import INLINE, InlineContent, MessageContent
from tidings.contracts.unsubscribe_tag import TAG, has_tag, link_length_warnings, tag_faults, with_link
from tidings.gateway.sending.accept.inline_content import content_faults, content_for, edited_content
from tidings.kit.errors import Unprocessable

URL = "https://example.com/a&b/unsubscribe/" + "x" * 150


def asking(channel: Channel, **fields: object) -> InlineContent:
    return msgspec.convert({channel.value: fields, "fill_unsubscribe_url": True}, InlineContent)


def sent(channel: Channel, **fields: object) -> MessageContent:
    content = asking(channel, **fields)
    assert not list(content_faults(content, {channel: "$.channel"}))
    return with_link(content_for(content, None, channel), channel, URL)


@pytest.mark.parametrize("channel", Channel)
def test_tag_is_filled_in_on_every_channel(channel: Channel) -> None:
    """The link replaces each exact tag, and nothing else."""
    text = f"{TAG} {{{{unsubscribe_url}}}}"
    content = InlineContent(**{channel: INLINE[channel].saying(text)}, fill_unsubscribe_url=True)
    filled = with_link(content_for(content, None, channel), channel, URL)
    assert has_tag(content, channel)
    assert filled.on(channel) == INLINE[channel].saying(text.replace(TAG, URL)).rendered()


def test_link_is_escaped_only_in_html() -> None:
    """An ampersand in the address of the installation is an entity in HTML."""
    email = sent(Channel.EMAIL, subject="News", html=f'<a href="{TAG}">', text=TAG).email
    assert (email.html, email.text) == (f'<a href="{URL.replace("&", "&amp;")}">', URL)


@pytest.mark.parametrize("channel", [Channel.PUSH, Channel.INBOX])
def test_tag_can_be_the_link_of_a_button(channel: Channel) -> None:
    """The tag counts as a valid link if it is filled in."""
    content = sent(channel, title="News", actions=[{"id": "stop", "title": "Stop", "link": TAG}])
    assert content.on(channel).actions[0].link == URL


def test_parts_of_a_text_message_include_the_link() -> None:
    """The link counts towards the parts, and towards their limit."""
    assert sent(Channel.SMS, text=TAG).sms.parts == 2
    with pytest.raises(UnfitText, match="The limit is 1"):
        sent(Channel.SMS, text=TAG, manner={"max_parts": 1})


@pytest.mark.parametrize(("given", "fills"), [(None, True), (False, False)])
def test_edited_content_keeps_filling_in_the_tag(*, given: bool | None, fills: bool) -> None:
    """New content for a dead letter changes `fill_unsubscribe_url` only if it has the field."""
    old = asking(Channel.SMS, text=TAG)
    new = msgspec.structs.replace(old, fill_unsubscribe_url=given)
    edited = edited_content(new, content_for(old, None, Channel.SMS), Channel.SMS)
    assert edited.fill_unsubscribe_url is fills


def test_edit_can_keep_a_raw_tag_but_not_add_one() -> None:
    """Content that was accepted with the tag can still be edited. A new tag needs a choice."""
    plain, tagged = (InlineContent(sms=INLINE[Channel.SMS].saying(text)) for text in ("News", TAG))
    assert edited_content(tagged, content_for(tagged, None, Channel.SMS), Channel.SMS).sms.text == TAG
    with pytest.raises(Unprocessable, match="would see"):
        edited_content(tagged, content_for(plain, None, Channel.SMS), Channel.SMS)


@pytest.mark.parametrize(
    "tag",
    [
        "{{{ unsubscribe_url }}}",
        "{{ unsubscribe_url }}}",
        "{unsubscribe_url}",
        "{{ UNSUBSCRIBE_URL }}",
        "{{ unsubscribeUrl }}",
        "{{ unsubscribe-url }}",
        "{{ unsubscribe_url | safe }}",
        "{{&nbsp;unsubscribe_url&nbsp;}}",
        "&#123;&#123; unsubscribe_url &#125;&#125;",
        "&#x7B;&#x7B; unsubscribe_url &#x7D;&#x7D;",
        "%7B%7B+unsubscribe_url+%7D%7D",
        "%7b%7b%20unsubscribe%5Furl%20%7d%7d",
    ],
)
def test_error_quotes_a_misspelt_tag(tag: str) -> None:
    """The error quotes only the tag, also beside a correct one."""
    (fault,) = tag_faults(asking(Channel.EMAIL, subject="News", html=f'{TAG} <a href="{tag}">'))
    assert fault.message.split("`")[1] == tag


def test_name_without_braces_is_not_a_tag() -> None:
    """A link of your own can contain the name."""
    text = f"https://example.com/?unsubscribe_url=1 {TAG}{TAG}"
    assert not list(tag_faults(asking(Channel.EMAIL, subject="News", text=text)))


@pytest.mark.parametrize(("parts", "warns"), [(1, True), (2, False)])
def test_warning_if_the_link_may_not_fit(*, parts: int, warns: bool) -> None:
    """A text message that fits only without the link gets a warning."""
    content = asking(Channel.SMS, text=f"{'x' * 100} {TAG}", manner={"max_parts": parts})
    found = [(one.code, one.field) for one in link_length_warnings(content)]
    assert found == [("unsubscribe_url_may_not_fit", "$.content.sms.text")] * warns

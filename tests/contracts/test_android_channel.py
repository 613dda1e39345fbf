"""`manner.android_channel` survives every change of form, and is left out while it is unused."""

import msgspec
import pytest

from tidings.console.templates.fields import content_of, fields_of
from tidings.contracts.codes import Channel
from tidings.contracts.contents import MessageContent
from tidings.contracts.push import InlinePush, PushContent
from tidings.contracts.templates import TemplateContent
from tidings.contracts.unsubscribe_tag import with_link

PLAIN = {"sound": "default", "urgency": "normal", "silent": False, "shorten": False}
MANNERS = pytest.mark.parametrize("manner", [PLAIN, PLAIN | {"android_channel": "codes"}])


@MANNERS
def test_android_channel_of_content(manner):
    """The message has the manner of its request, also after the unsubscribe link was filled in."""
    push = msgspec.convert({"title": "Hi", "manner": manner}, InlinePush).rendered()
    content = MessageContent(category="general", push=push, fill_unsubscribe_url=True)
    assert msgspec.to_builtins(with_link(content, Channel.PUSH, "https://e.example").push.manner) == manner


@MANNERS
def test_android_channel_of_a_template(manner):
    """The rendered push notification has the manner of its source."""
    source = msgspec.convert({"title": "Hi", "manner": manner}, PushContent)
    texts = source.fields()
    assert msgspec.to_builtins(source.compiled(texts).filled(texts).manner) == manner


@MANNERS
def test_console_keeps_the_android_channel(manner):
    """Opening a template in the editor and saving it changes nothing."""
    content = msgspec.convert(
        {"content": {"en": {"push": {"title": "Hi", "manner": manner}}}}, TemplateContent
    )
    assert content_of(fields_of(content)) == content


@pytest.mark.parametrize("wrong", ["", " ", " a", "a ", "a\nb", "a\rb", "a\n", "a" * 101, "a\0", 7, None])
def test_invalid_android_channel(wrong):
    """The error names the field."""
    with pytest.raises(msgspec.ValidationError, match=r"\$\.manner\.android_channel"):
        msgspec.convert({"title": "Hi", "manner": {"android_channel": wrong}}, InlinePush)


@pytest.mark.parametrize("name", ["a", "Order updates", "Grüße", "a" * 100])
def test_valid_android_channel(name):
    """An app can choose any id, also with spaces inside."""
    push = msgspec.convert({"title": "Hi", "manner": {"android_channel": name}}, InlinePush)
    assert push.manner.android_channel == name

"""The set-up of each channel in a run: its servers, its providers, its addresses and its notifications."""

from typing import Any

import msgspec

from tidings.client.sdk import Tidings
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.templates import NewTemplate
from tidings.contracts.users import NewDestination, NewPushToken, User
from tidings.lab.prove.relays import EVENT_MARK, EVENTS_SUBJECT

USUAL_CHANNELS = (Channel.SMS, *[Channel.EMAIL] * 4)
"""The channels of single notifications, unless others are chosen."""
SERVERS = {
    "first mail server": Channel.EMAIL,
    "second mail server": Channel.EMAIL,
    "SMS gateway": Channel.SMS,
    "push service": Channel.PUSH,
    "chat server": Channel.CHAT,
}
PROTOCOLS = {Channel.EMAIL: "smtp", Channel.SMS: "sms", Channel.PUSH: "expo", Channel.CHAT: "webhook"}
"""The conversations that the `SERVERS` of each channel have."""
PROVIDERS = {
    Channel.EMAIL: """
kind = "smtp"
host = "{host}"
port = {port}
tls = "none"
data_seconds = {seconds}
""",
    Channel.SMS: """
kind = "http"
url = "http://{host}:{port}/send"
seconds = {seconds}
json = {{id = "{{{{id}}}}", to = "{{{{to}}}}", text = "{{{{text}}}}"}}
accepted = {{status = 202, pattern = "^"}}
""",
    Channel.PUSH: """
kind = "expo"
url = "http://{host}:{port}"
seconds = {seconds}
""",
}
"""The table for each of the `SERVERS` in the providers file of its channel."""
SETTINGS = {
    Channel.CHAT: {
        "TIDINGS_CHAT_HOSTS": "{host}:{port}",
        "TIDINGS_CHAT_SECONDS": "{seconds}",
    }
}
"""The variables for each of the `SERVERS` that needs no providers file."""
LIMITS = {"TIDINGS_INBOX_MAX_MESSAGES": "100000", "TIDINGS_SMS_NUMBER_PER_HOUR": "1000000"}
"""The users of a run get more messages than the default limits allow."""
WORKERS = {
    "email": "sends emails to the mail servers",
    "sms": "sends text messages to the SMS gateway",
    "push": "sends push notifications to the push service",
    "inbox": "stores messages in the inboxes of users",
    "chat": "posts chat messages to the chat server",
}
EVENT_TEMPLATE, DIGEST_TEMPLATE = "proof-event", "proof-digest"
EVENT_CONTENTS = {
    EVENT_TEMPLATE: LocalContent(
        email=EmailContent(subject=EVENTS_SUBJECT + "1", text=EVENT_MARK + "{{ number }}")
    ),
    DIGEST_TEMPLATE: LocalContent(
        email=EmailContent(
            subject=EVENTS_SUBJECT + "{{ count }}",
            text="{% for one in events %}" + EVENT_MARK + "{{ one.variables.number }}\n{% endfor %}",
        )
    ),
}
"""The templates of a run with digests. The mail servers read the events from them."""
GIVE_UP_TEMPLATE = msgspec.convert(
    {
        "id": "proof-give-up",
        "when_ambiguous": "give_up",
        "category": "general",
        "content": {
            "en": {
                "email": {"subject": "Your payment", "text": "We have received your payment."},
                "sms": {"text": "We have received your payment.", "manner": {"when_ambiguous": "give_up"}},
                "push": {"title": "We have received your payment"},
                "chat": {"title": "We have received your payment"},
            }
        },
    },
    NewTemplate,
)
"""The template of messages that must not arrive twice, in a run with network faults."""
NEWS_TEMPLATE = msgspec.convert(
    {
        "id": "proof-news",
        "category": "marketing",
        "content": {
            "en": {
                "email": {"subject": "Our news", "text": "We have news."},
                "sms": {"text": "We have news.", "manner": {"when_ambiguous": "retry"}},
                "push": {"title": "We have news"},
                "inbox": {"title": "We have news"},
                "chat": {"title": "We have news"},
            }
        },
    },
    NewTemplate,
)
"""The template of a run with a broadcast."""


def fields_of(channel: Channel, number: int) -> dict[str, Any]:
    """The fields of a notification on a channel, without its recipient."""
    if channel is Channel.SMS:
        # By default, a text message is not sent again if it may have arrived, so some would be missing.
        content = {"text": f"Your order {number} is here", "manner": {"when_ambiguous": "retry"}}
        return {"channel": channel, "category": "general", "content": {channel: content}}
    if channel is Channel.CHAT:
        return {
            "channel": channel,
            "category": "general",
            "content": {channel: {"title": f"Your order {number} is here"}},
        }
    variables = {"name": "Ada", "link": f"https://example.com/{number}"}
    return {"channel": channel, "template_id": "welcome", "variables": variables}


def mailbox_of(user: User, channel: Channel) -> str:
    """The name under which the receiving end counts a user's messages."""
    names = {Channel.PUSH: f"ExponentPushToken[{user.id}]", Channel.CHAT: f"/hooks/{user.id}"}
    return names.get(channel) or CHANNELS[channel].address_of(user) or str(user.id)


async def register_address(tidings: Tidings, user: User, channel: Channel, server_url: str) -> None:
    """Give a user their address on a channel, unless it is stored with the user."""
    mailbox = mailbox_of(user, channel)
    if channel is Channel.PUSH:
        await tidings.users.add_device(user.id, NewPushToken(provider="expo", token=mailbox))
    elif channel is Channel.CHAT:
        destination = NewDestination(provider="webhook", address=server_url + mailbox)
        await tidings.users.add_destination(user.id, destination)

"""The links with which a recipient unsubscribes, mutes a topic or changes their preferences."""

from collections.abc import Collection
from uuid import UUID

from tidings.client.internal.links import mute_path, preferences_path, unsubscribe_path
from tidings.contracts.codes import Channel
from tidings.contracts.digests import BRAND
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.senders import DEFAULT_SENDER, is_brand
from tidings.contracts.templates import MUTE_URL
from tidings.contracts.users import Category


class RecipientLinks:
    """Creates signed links to unsubscribe, mute or change preferences, below the gateway's public address."""

    def __init__(self, public_url: str, secret: str) -> None:
        self._public_url = public_url.rstrip("/")
        self._secret = secret

    def build_links(
        self,
        user_id: UUID,
        category: Category,
        sender: str,
        message: DeliveryMessage,
        address: str | None,
        *,
        named: Collection[str],
        address_only: bool = False,
    ) -> dict[str, str]:
        """Build a message's signed unsubscribe, preferences and mute links, by template variable name.

        `unsubscribe_url` is always built. `named` contains the names of the other links that are wanted:
        `preferences_url`, or `mute_url` for a message with a topic. If recipients cannot turn off the
        category, `unsubscribe_url` and `preferences_url` both lead to the preferences, and there is no
        `mute_url`. With `address_only`, both only unsubscribe the address, and there is no `mute_url`.
        """
        brand = None if sender == DEFAULT_SENDER and category.sender is None else sender
        secret = self._secret
        channel = message.channel
        topic = message.topic
        if address_only:
            path = unsubscribe_path(
                secret,
                user_id,
                None if category.required else category.id,
                brand,
                channel=channel,
                address=address,
                notification_id=message.notification_id,
                address_only=True,
            )
            return dict.fromkeys(("unsubscribe_url", "preferences_url"), self._public_url + path)
        links = {}
        if "preferences_url" in named or category.required:
            # Only emails have room for the category, because text messages are paid by their length.
            shown = category.id if channel is Channel.EMAIL and not category.required else None
            path = preferences_path(secret, user_id, brand, channel=channel, address=address, category=shown)
            links["unsubscribe_url"] = self._public_url + path
            links["preferences_url"] = self._public_url + path
        if category.required:
            return links
        path = unsubscribe_path(
            secret,
            user_id,
            category.id,
            brand,
            channel=channel,
            address=address,
            topic=topic if _is_from_workspace(message) else None,
            notification_id=message.notification_id,
        )
        links["unsubscribe_url"] = self._public_url + path
        if topic is not None and MUTE_URL in named:
            path = mute_path(secret, user_id, topic, brand, channel=channel, address=address)
            links[MUTE_URL] = self._public_url + path
        return links


def _is_from_workspace(message: DeliveryMessage) -> bool:
    """Whether the recipient sees a workspace as the sender. A topic alone, such as `carts/17`, names none."""
    if is_brand(message.variables.get(BRAND)):
        return True
    email = message.email
    # With `from_name_for`, the name is that of the application's own From line, as SMTP and Django pass it.
    return email is not None and bool(email.from_address or (email.from_name and not email.from_name_for))

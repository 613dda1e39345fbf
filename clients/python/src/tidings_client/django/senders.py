"""Selects the sender of a message by its `from_email`."""

import logging
import re
from email.utils import getaddresses
from time import monotonic
from typing import Final, cast

from django.conf import settings

from tidings_client.django.addresses import is_public, masked
from tidings_client.errors import Refused
from tidings_client.options import EmailOptions, NewNotification
from tidings_client.sync import Tidings

# These entries of `metadata` exist until the notification is sent.
FROM: Final = "tidings_client.from"
GETS_REPLIES: Final = "tidings_client.from_gets_replies"
KEY_FOR_EACH: Final = "tidings_client.key_for_each"
MAILER: Final = "tidings_client.mailer"
RECOGNISED: Final = "tidings_client.recognised"
"""The category is `security` because of a link, and not because the application has chosen it."""

KEPT_SECONDS: Final = 60.0
MAX_KEPT: Final = 1_000
"""A limit, because forms may use the addresses of visitors as `from_email`."""

_TAG_NAME: Final = re.compile(r"unsubscribe.{0,5}url", re.IGNORECASE)
"""The name in `{{ unsubscribe_url }}`, in every spelling that the gateway takes for that tag."""

_log = logging.getLogger("tidings_client")


def with_from(notification: NewNotification, from_email: str) -> NewNotification:
    """Note the address in `from_email`. It gets the replies, unless the message names other addresses."""
    options: EmailOptions = {**notification.get("email", EmailOptions())}
    if "from" in options:  # The option has priority, also over `DEFAULT_FROM_EMAIL`.
        return notification
    noted = dict(notification.get("metadata", {}))
    addresses = addresses_in(from_email)
    if len(addresses) == 1 and "@" in addresses[0]:
        noted[FROM] = addresses[0]
    replies = [
        address for address in addresses if is_public(address) and address not in _list_site_addresses()
    ]
    if replies and "reply_to" not in options:
        options["reply_to"] = one_or_all(replies)
        noted[GETS_REPLIES] = "yes"
    return notification | {"email": options, "metadata": noted}


def as_sent(notification: NewNotification) -> NewNotification:
    """The notification without the notes, and without empty lists of shown addresses.

    Its text is sent as it is, even if it quotes a tag, unless the option `content` says otherwise.
    """
    plain = notification.copy()
    content = plain.get("content") or {}
    texts = (str(plain.get(name)) for name in ("subject", "text", "html"))
    # Other emails omit the field, as stored fingerprints do.
    if content.get("fill_unsubscribe_url") is None and any(map(_TAG_NAME.search, texts)):
        plain["content"] = {**content, "fill_unsubscribe_url": False}
    options = plain.get("email", EmailOptions()).items()
    kept = {name: value for name, value in options if value or not name.startswith("shown_")}
    plain["email"] = cast("EmailOptions", kept)
    notes = {FROM, GETS_REPLIES, KEY_FOR_EACH, MAILER, RECOGNISED}
    own = {name: text for name, text in plain.pop("metadata", {}).items() if name not in notes}
    return plain | {"metadata": own} if own else plain


def addresses_in(header: str) -> list[str]:
    """The addresses in a header. An unreadable header stays as it is."""
    found = [address for _, address in getaddresses([header]) if address]
    return found or list(filter(None, [header.strip()]))


def one_or_all(addresses: list[str]) -> str | list[str]:
    """Addresses for replies. A single one is not in a list, because stored fingerprints have it so."""
    return addresses[0] if len(addresses) == 1 else addresses


class SenderSelection:
    """Finds senders by their address. It asks the gateway about each address at most once a minute."""

    def __init__(self) -> None:
        self._known: dict[tuple[Tidings, str], tuple[float, str | None]] = {}
        self._logged: set[str] = set()

    def apply(self, notification: NewNotification, tidings: Tidings) -> NewNotification:
        """Select the sender with the address that `with_from` noted, if there is one.

        Raises:
            TidingsError: the gateway is not responding, or rejects the API key.
        """
        noted = notification.get("metadata", {})
        address, gets_replies = noted.get(FROM), noted.get(GETS_REPLIES)
        options: EmailOptions = {**notification.get("email", EmailOptions())}
        sender = self._find_sender(address, tidings) if address else None
        if sender is not None:
            options["sender"] = sender
            if gets_replies:
                del options["reply_to"]
        elif address and not (notification.get("sender") or address.endswith("@localhost")):
            self._log_once(address)  # Django's own defaults are at localhost, so they are not a mistake
        return as_sent(notification | {"email": options})

    def forget(self) -> None:
        """Ask the gateway again about each address."""
        self._known.clear()

    def _find_sender(self, address: str, tidings: Tidings) -> str | None:
        at = monotonic()
        known = self._known.get((tidings, address))
        if known is not None and at - known[0] < KEPT_SECONDS:
            return known[1]
        try:
            found = tidings.find_senders(address)
        except Refused as refused:
            if refused.problem.status in {0, 401}:
                raise  # no gateway or no valid key: sending would fail too
            found = []  # the gateway does not accept the address, for example
        if len(self._known) >= MAX_KEPT:
            self._known.clear()
        sender = found[0].id if found else None
        self._known[tidings, address] = (at, sender)
        return sender

    def _log_once(self, address: str) -> None:
        if address in self._logged or len(self._logged) >= MAX_KEPT:
            return
        self._logged.add(address)
        # The site's own address is usually the default sender, whose address the API does not show.
        _log.log(
            logging.INFO if address in _list_site_addresses() else logging.WARNING,
            "Tidings has no stored sender with the address %s, so it chooses the sender of these emails. To "
            "send from this address, add it as a sender, unless it is TIDINGS_EMAIL_SENDER in Tidings",
            masked(address),
        )


selection = SenderSelection()
"""Shared by all email backends of the process."""


def _list_site_addresses() -> list[str]:
    """The addresses of the site itself. Replies to them go to the sender of the email."""
    return addresses_in(f"{settings.DEFAULT_FROM_EMAIL}, {settings.SERVER_EMAIL}")

"""Lists messages in pages, as Twilio's clients read them.

https://www.twilio.com/docs/messaging/api/message-resource#retrieve-a-list-of-messages
"""

import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import urlencode

from tidings.lab.simulator.providers.twilio.errors import twilio_error
from tidings.lab.simulator.providers.twilio.messages import (
    ACCOUNT_SID,
    VERSION,
    TwilioMessage,
    TwilioMessages,
)

_MAX_PAGE: Final = 1000
_STATE: Final = {"PageSize": "50", "Page": "0", "PageToken": ""}
"""The parameters that select a page, with their defaults. All others are filters."""
_TOKEN: Final = re.compile(r"(PA\d{32})?")


def page_of(messages: TwilioMessages, query: Mapping[str, str]) -> dict[str, Any]:
    """The page that a request asks for, newest first.

    Raises:
        ApiError: a number or the token of the page is not valid.
    """
    size, number, token = (query.get(name, default) for name, default in _STATE.items())
    if not (size.isdecimal() and int(size) and number.isdecimal() and _TOKEN.fullmatch(token)):
        raise twilio_error(20001)
    filters = {name: value for name, value in query.items() if name not in _STATE}
    limit, index = min(int(size), _MAX_PAGE), int(number)
    page = messages.page(
        limit=limit,
        before=int(token.removeprefix("PA")) if token else None,
        only=lambda message: _fits(message, filters),
    )

    def uri(**more: str | int) -> str:
        state = urlencode({**filters, "PageSize": limit, **more})
        return f"/{VERSION}/Accounts/{ACCOUNT_SID}/Messages.json?{state}"

    cursor = page.next_cursor
    return {
        "end": index * limit + max(len(page.entries) - 1, 0),
        "first_page_uri": uri(Page=0),
        "messages": [message.resource() for _, message in page.entries],
        "next_page_uri": uri(Page=index + 1, PageToken=f"PA{cursor:032}") if cursor else None,
        "page": index,
        "page_size": limit,
        "previous_page_uri": None,
        "start": index * limit,
        "uri": uri(Page=index),
    }


def _fits(message: TwilioMessage, filters: Mapping[str, str]) -> bool:
    sent = f"{message.created_at:%Y-%m-%dT%H:%M:%SZ}"
    on, before, after = (filters.get(f"DateSent{sign}", "") for sign in ("", "<", ">"))
    # Times and days are compared as far as they are given.
    return (
        filters.get("To", message.to) == message.to
        and filters.get("From", message.sender) == message.sender
        and sent.startswith(on[:10])
        and (not before or sent[: len(before)] <= before)
        and sent >= after
    )

"""Reads the messages that have reached the simulator, in one form for all channels."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

import aiohttp

_LINK = re.compile(r"""https?://[^\s"'<>]*[^\s"'<>.,;:)\]]""")
_LISTS = {"email": "inbox", "sms": "sms", "push": "push", "chat": "chat"}


@dataclass(frozen=True)
class Arrival:
    """A message at one place: an envelope recipient, a phone number, a device's token or a chat URL.

    `text` begins with the subject or title. `raw` is the message as the simulator lists it.
    """

    channel: str
    place: str
    text: str
    links: tuple[str, ...]
    at: datetime
    subject: str
    raw: dict[str, Any] = field(repr=False, compare=False)


async def take_arrivals(http: aiohttp.ClientSession, simulator: str, seen: dict[str, int]) -> list[Arrival]:
    """The messages after those in `seen`, oldest first. `seen` gets the last id of each channel."""
    arrivals = []
    for channel, path in _LISTS.items():
        messages = await _newer_than(http, f"{simulator}/api/{path}", seen.get(channel, 0))
        for message in reversed(messages):
            seen[channel] = message["id"]
            arrivals += _read(channel, message, simulator)
    return sorted(arrivals, key=lambda arrival: arrival.at)


async def _newer_than(http: aiohttp.ClientSession, url: str, last_id: int) -> list[dict[str, Any]]:
    # Ids have no gaps, so the newest one shows how many messages to ask for. Reading an email is expensive.
    found, query = [], {"limit": 1}
    while query["limit"] > 0:
        async with http.get(url, params=query, raise_for_status=True) as response:
            page = await response.json()
        messages = [one for one in page.get("messages", page.get("pushes")) if one["id"] > last_id]
        if not messages:
            assert not found, f"{url} has deleted messages that were not read"
            break
        found += messages
        oldest = messages[-1]["id"]
        query = {"limit": min(oldest - last_id - 1, 1000), "cursor": oldest}
    return found


def _read(channel: str, message: dict[str, Any], simulator: str) -> Iterator[Arrival]:
    subject, text, rest = "", message.get("text") or "", ""
    match channel:
        case "email":
            places, subject, rest = message["to"], message["subject"], message["html"] or ""
        case "sms":
            places = [message["to"]]
        case "chat":
            places = [simulator + message["address"]]
        case "push":
            shown = message["message"].get("notification", {})
            places, subject, text = [message["token"]], shown.get("title", ""), shown.get("body", "")
            rest = str(message["message"])
    text = "\n".join(filter(None, [subject, text]))
    links = tuple(dict.fromkeys(_LINK.findall(f"{text} {rest.replace('&amp;', '&')}")))
    at = datetime.fromisoformat(message["received_at"])
    return (Arrival(channel, place, text, links, at, subject, message) for place in places)

"""Phones as web pages: the text messages of a number, with their parts, and a field for replies."""

import re
from collections.abc import Iterator
from datetime import datetime
from typing import Final

import msgspec
from litestar import Response, get
from litestar.di import NamedDependency
from litestar.params import FromPath, FromQuery

from tidings.lab.simulator.pages.render import InboxPages
from tidings.lab.simulator.phones.messages import ReplyJournal, SmsJournal, TextMessages, digits, is_number
from tidings.lab.simulator.phones.parts import SmsParts, parts_of

MAX_SHOWN: Final = 100
"""The number of phones, and of messages on one phone, that a page shows."""

_LINK: Final = re.compile(r"https?://[^\s<>\"]*[^\s<>\".,;:!?'()\[\]]")


class Bubble(msgspec.Struct, frozen=True, kw_only=True):
    """A message on a phone. Without a `sender`, it is a reply from the phone.

    `pieces` are the parts of the text between links, and the links. `arrived` is how it was received.
    """

    id: str
    at: datetime
    sender: str | None
    pieces: list[tuple[str, bool]]
    arrived: SmsParts | None = None

    @property
    def is_split(self) -> bool:
        """Whether an old phone would show something else."""
        whole = "".join(piece for piece, _ in self.pieces)
        return self.arrived is not None and [part.alone for part in self.arrived.parts] != [whole]


@get(["/phones", "/phones/{sms_id:int}"])
async def phone_page(
    *,
    pages: NamedDependency[InboxPages],
    messages: TextMessages,
    replies: NamedDependency[ReplyJournal],
    sms_id: FromPath[int | None] = None,
    list_only: FromQuery[bool] = False,
    thread_only: FromQuery[bool] = False,
) -> Response[str]:
    """The list of phones, and the one with this message. The last two parameters refresh the page."""
    chosen = messages.get(sms_id) if sms_id else None
    number = digits(chosen.to) if chosen else None
    frame: dict[str, object] = {
        "total": len(messages),
        "dropped": messages.dropped,
        "selected": sms_id,
        "number": number,
        "phones": [
            {"id": key, "number": digits(sms.to), "text": sms.text, "received_at": sms.received_at}
            for key, sms in messages.newest_of_each_phone(MAX_SHOWN)
        ],
    }
    if list_only:
        return pages.render("phone_list.html", frame)
    if number:
        frame |= _build_thread(messages, replies, number)
    page = "thread.html" if thread_only else "phones.html"
    return pages.render(page, frame, found=bool(chosen or not sms_id))


def _build_thread(messages: SmsJournal, replies: ReplyJournal, number: str) -> dict[str, object]:
    received = messages.page(limit=MAX_SHOWN, only=lambda sms: digits(sms.to) == number).entries
    sent = replies.page(limit=MAX_SHOWN, only=lambda reply: digits(reply.phone) == number).entries
    bubbles = [
        Bubble(
            id=f"message-{key}",
            at=sms.received_at,
            sender=sms.sender,
            pieces=list(_split_at_links(sms.text)),
            arrived=parts_of(sms.text, key),
        )
        for key, sms in received
    ]
    bubbles += [
        Bubble(id=f"answer-{key}", at=reply.sent_at, sender=None, pieces=[(reply.text, False)])
        for key, reply in sent
    ]
    return {
        "bubbles": sorted(bubbles, key=lambda bubble: bubble.at)[-MAX_SHOWN:],
        # A dictionary keeps the order, in which the last sender is the first.
        "senders": list(dict.fromkeys(sms.sender for _, sms in received if is_number(sms.sender))),
    }


def _split_at_links(text: str) -> Iterator[tuple[str, bool]]:
    """The text in pieces, and whether each is a link."""
    end = 0
    for link in _LINK.finditer(text):
        yield text[end : link.start()], False
        yield link[0], True
        end = link.end()
    yield text[end:], False

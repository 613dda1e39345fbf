"""Telegram's Bot API (https://core.telegram.org/bots/api#sendmessage).

The texts of its errors are only in the source of its server: https://github.com/tdlib/telegram-bot-api
"""

import re
from collections.abc import Awaitable, Callable
from dataclasses import replace
from http import HTTPStatus

import msgspec
from msgspec import structs

from tidings.chat.providers.http import (
    ChatRequest,
    JsonChatProvider,
    OutboundChat,
    Verdict,
    gone,
    is_success,
    rejection,
)
from tidings.chat.providers.texts import BARE_URL, Draft, encoded, utf16_units
from tidings.chat.targets import OpenDestination, Pace
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import ProbeResult
from tidings.delivery.outcome import Evidence, Refused
from tidings.delivery.providers.http import JSON, AcceptedMessage, ApiReply, RejectedMessage
from tidings.delivery.providers.statuses import owner_of_status
from tidings.kit.security.outbound import Outbound

Moved = Callable[[OutboundChat, str], Awaitable[bool]]
"""Stores a destination's new address, and never raises. Returns whether the user already had that address."""

TEXT_UNITS = 4_096
TITLE_UNITS, BUTTON_CHARS, BUTTON_URL_CHARS = 500, 64, 2_048
"""Telegram documents no such limits. They leave room for the body, and keep the buttons small."""
MAX_MENTIONS = 45
"""Telegram ignores the entities of a message after the first 100. A name in the title needs two."""
_MENTION = re.compile(rf"{BARE_URL}|(?P<mention>(?<![a-zA-Z0-9_])@[a-zA-Z0-9_]+)")
_NAME_IN_LINK = re.compile(r"(?<![a-zA-Z0-9])@")
_GONE = re.compile(r"Forbidden: (?:bot was (?:blocked|kicked)|user is deactivated|.* chat was deleted)")
"""Not "chat not found" or "bot is not a member", which the token of another bot gets for every chat."""
_NO_ACCESS = re.compile(r"chat not found|rights|CHAT_WRITE_FORBIDDEN|CHAT_RESTRICTED|TOPIC_CLOSED")
_BAD_BUTTON = re.compile(r"BUTTON_URL_INVALID|button URL|reply markup is too long")


class _Parameters(msgspec.Struct, frozen=True):
    retry_after: float | None = None
    migrate_to_chat_id: int | None = None


class _Result(msgspec.Struct, frozen=True):
    message_id: int | None = None


class _Response(msgspec.Struct):
    ok: bool
    description: str = ""
    result: _Result = _Result()
    parameters: _Parameters = _Parameters()


class TelegramProvider(JsonChatProvider):
    """Sends plain text with entities, so nothing has to be escaped. A destination is the id of a chat."""

    name = "telegram"
    needs_https = False  # its URL is a setting, not a user's address
    documented = frozenset(
        {
            "bot is not a member",
            "bot was blocked",
            "bot was kicked",
            "chat not found",
            "chat was deleted",
            "not enough rights",
            "Unauthorized",
            "user is deactivated",
        }
    )

    def __init__(self, outbound: Outbound, seconds: float, *, token: str, url: str, moved: Moved) -> None:
        super().__init__(outbound, seconds)
        self._bot = f"{url.rstrip('/')}/bot{token}"
        self._moved = moved

    def paces(self, target: OpenDestination) -> list[Pace]:
        """One a second, and 20 a minute in a group (https://core.telegram.org/bots/faq)."""
        return [Pace(1, 1), Pace(20, 60)] if target.address.startswith(("-", "@")) else [Pace(1, 1)]

    async def probe(self) -> ProbeResult | Refused:
        """Ask for the name of the bot."""
        reply = await self._send_request(ChatRequest(f"{self._bot}/getMe", JSON, b"{}"))
        if isinstance(reply, Refused):
            return reply
        verdict = self._interpret_reply(reply, self._bot)
        if isinstance(verdict, AcceptedMessage):
            return ProbeResult("The token is valid")
        return self._build_refusal(reply, verdict, self._bot)

    def _build_url(self, _target: OpenDestination) -> str:
        return f"{self._bot}/sendMessage"

    def _build_payload(self, draft: Draft, outbound: OutboundChat) -> object:
        buttons = [one for one in draft.actions if draft.opens(one.link, BUTTON_URL_CHARS)]
        others = [*draft.untitled_link(), *(one for one in draft.actions if one not in buttons)]
        links = "\n".join(draft.link_lines(others, _link_line))
        title = draft.fit("title", draft.title.strip(), TITLE_UNITS, utf16_units)

        def text(body: str) -> str:
            return "\n\n".join(filter(None, (title, body, links)))

        room = TEXT_UNITS - utf16_units(text("")) - len("\n\n")
        whole = text(draft.fit_with_facts(draft.body.strip(), room, utf16_units))
        keyboard = [
            [{"text": draft.fit("title of a button", one.title, BUTTON_CHARS), "url": one.link}]
            for one in buttons
        ]
        return {
            "chat_id": outbound.target.address,
            "text": whole,
            "entities": _build_entities(whole, title),
            # A preview would open the link, which may only work once.
            "link_preview_options": {"is_disabled": True},
            **({"reply_markup": {"inline_keyboard": keyboard}} if keyboard else {}),
        }

    async def _new_address(self, reply: ApiReply, outbound: OutboundChat) -> OutboundChat | None:
        """A group gets a new id when it becomes a supergroup."""
        response = reply.decoded(_Response)
        if response is None or response.ok or response.parameters.migrate_to_chat_id is None:
            return None
        address = str(response.parameters.migrate_to_chat_id)
        if await self._moved(outbound, address):
            return None  # the message goes to that destination anyway
        return replace(outbound, target=structs.replace(outbound.target, address=address))

    def _rejects_button(self, reply: ApiReply) -> bool:
        return reply.status == HTTPStatus.BAD_REQUEST and bool(_BAD_BUTTON.search(reply.text))

    def _refuse_without_response(self, owner: ErrorOwner, detail: str) -> Refused:
        """All destinations have the same server, which the operator has chosen."""
        if owner is ErrorOwner.RECIPIENT:
            return Refused(self.name, ErrorOwner.CREDENTIAL, detail)
        evidence = Evidence.PROVIDER if owner is ErrorOwner.OUTAGE else Evidence.RECIPIENT
        return Refused(self.name, owner, detail, evidence=evidence)

    def _interpret_reply(self, reply: ApiReply, _url: str) -> Verdict:
        if (response := reply.decoded(_Response)) is None:
            return None
        if response.ok and is_success(reply):
            return AcceptedMessage(str(response.result.message_id or ""))
        words = response.description
        if reply.status in {HTTPStatus.UNAUTHORIZED, HTTPStatus.NOT_FOUND}:  # the token is a part of the path
            return RejectedMessage(ErrorOwner.CREDENTIAL, words)
        if _GONE.match(words):
            return gone(words)
        has_moved = response.parameters.migrate_to_chat_id is not None
        if has_moved or reply.status == HTTPStatus.FORBIDDEN or _NO_ACCESS.search(words):
            return rejection(ErrorOwner.RECIPIENT, words)
        return rejection(owner_of_status(reply.status), words, response.parameters.retry_after)


def _link_line(label: str, url: str) -> str:
    """Telegram finds the end of a link itself, and an `@name` in it would become code."""
    return label + _NAME_IN_LINK.sub("%40", encoded(url, "()*"))


def _build_entities(text: str, title: str) -> list[object]:
    """Makes the title bold, and each `@name` code: anywhere else, Telegram would notify that user."""
    names = [found.span() for found in _MENTION.finditer(text) if found["mention"]]
    if len(names) > MAX_MENTIONS:
        names[MAX_MENTIONS:] = [(names[MAX_MENTIONS][0], names[-1][1])]
    # Code cannot be a part of another entity, so only the text between the names is bold.
    edges = [0, *(min(edge, len(title)) for name in names for edge in name), len(title)]
    bold = zip(edges[::2], edges[1::2], strict=True)
    spans = [*(("bold", *one) for one in bold), *(("code", *one) for one in names)]
    return [
        {"type": kind, "offset": utf16_units(text[:start]), "length": utf16_units(text[start:end])}
        for kind, start, end in spans
        if end > start
    ]

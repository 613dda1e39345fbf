"""Discord's webhooks (https://docs.discord.com/developers/resources/webhook#execute-webhook)."""

import re
from http import HTTPStatus

import msgspec

from tidings.chat.providers.http import JsonChatProvider, OutboundChat, Verdict, gone, is_success, rejection
from tidings.chat.providers.texts import BARE_URL, URL, Draft
from tidings.chat.targets import OpenDestination, Pace
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.providers.http import AcceptedMessage, ApiReply

TITLE_CHARS = 256
DESCRIPTION_CHARS = 4_096
NAME_CHARS, VALUE_CHARS = 256, 1_024
EMBED_CHARS = 6_000
"""The title, the description, and the names and values of the fields together."""
INLINE_CHARS = 40
"""Fields whose texts are this short stand side by side."""
BUTTON_CHARS = 80
TITLE_URL_CHARS = 2_048
BUTTON_URL_CHARS = 512
_ACTION_ROW = 1
_BUTTON = 2
_LINK_STYLE = 5
_GONE = frozenset({(HTTPStatus.NOT_FOUND, 10015), (HTTPStatus.UNAUTHORIZED, 50027)})
"""Unknown webhook, and invalid webhook token. Discord restricts senders that keep using them."""
_INVALID_FORM = 50035
_VERSION = re.compile(r"/api(?:/v[0-9]+)?/webhooks/")
"""Without a version, Discord responds as v6: with other errors, and with delays in milliseconds."""
_OWN_PARAMETER = re.compile(r"(?:wait|with_components)=")
_MARKDOWN = re.compile(
    rf"(?P<bare>{BARE_URL})|(?P<url>{URL})"  # in a URL, Discord reads no markup and shows backslashes
    r"|[\\`*_~|<>\[\]]|@(?=everyone|here)|(?<!\w):(?=[\w+-]+:)"
    r"|^[^\S\n]*(?:[#-]|[0-9]+\.(?=\s))",  # headings, small print and lists
    re.MULTILINE,
)


class _Error(msgspec.Struct):
    message: str
    code: int = 0
    retry_after: float | None = None


class DiscordProvider(JsonChatProvider):
    """Posts an embed, whose title opens the link, and link buttons."""

    name = "discord"
    documented = frozenset(
        {"Unknown Webhook", "Invalid Webhook Token", "Unknown Channel", "Invalid Form Body"}
    )

    def paces(self, _target: OpenDestination) -> list[Pace]:
        """As Discord's staff describe them (https://github.com/discord/discord-api-docs/issues/367)."""
        return [Pace(5, 2), Pace(30, 60)]

    def _build_url(self, target: OpenDestination) -> str:
        # Without `wait`, a message that is not saved gives no error. Without `with_components`, the buttons
        # of a webhook that no application owns are ignored.
        path, _, query = target.address.partition("#")[0].partition("?")
        path = _VERSION.sub("/api/v10/webhooks/", path, count=1)
        kept = [one for one in query.split("&") if one and not _OWN_PARAMETER.match(one)]
        return f"{path}?{'&'.join([*kept, 'wait=true', 'with_components=true'])}"

    def _build_payload(self, draft: Draft, _outbound: OutboundChat) -> object:
        title = draft.escaped("title", draft.title, TITLE_CHARS, _escape_markdown)
        embed: dict[str, object] = {"title": title}
        if draft.link and draft.opens(draft.link, TITLE_URL_CHARS):
            embed["url"] = draft.link
        buttons = [one for one in draft.actions if draft.opens(one.link, BUTTON_URL_CHARS)]
        others = [] if "url" in embed else draft.untitled_link()
        others += [one for one in draft.actions if one not in buttons]
        lines = draft.link_lines(others, lambda label, url: f"{_escape_markdown(label)}<{url}>")
        for_links = sum(len(line) + 1 for line in lines)
        room = EMBED_CHARS - len(title) - for_links
        facts = draft.fit_facts(
            draft.body, room, _count_escaped, longest_name=NAME_CHARS, longest_value=VALUE_CHARS
        )
        if facts:
            embed["fields"] = [_build_field(name, value) for name, value in facts]
        room -= sum(_count_escaped(name) + _count_escaped(value) for name, value in facts)
        room = min(room, DESCRIPTION_CHARS - for_links)
        if description := "\n".join(
            [draft.escaped("body", draft.body, room, _escape_markdown), *lines]
        ).strip():
            embed["description"] = description
        row = [
            {
                "type": _BUTTON,
                "style": _LINK_STYLE,
                "label": draft.fit("title of a button", one.title, BUTTON_CHARS),
                "url": one.link,
            }
            for one in buttons
        ]
        components = [{"type": _ACTION_ROW, "components": row}] if row else []
        return {"embeds": [embed], "components": components, "allowed_mentions": {"parse": []}}

    def _rejects_button(self, reply: ApiReply) -> bool:
        error = reply.decoded(_Error)
        return error is not None and error.code == _INVALID_FORM and b'"url"' in reply.body

    def _interpret_reply(self, reply: ApiReply, _url: str) -> Verdict:
        if is_success(reply):
            ref = reply.field("id")
            return AcceptedMessage(ref) if ref or reply.status == HTTPStatus.NO_CONTENT else None
        if (error := reply.decoded(_Error)) is None:
            return None
        if (reply.status, error.code) in _GONE:
            return gone(f"{error.message} ({error.code})")
        if reply.status == HTTPStatus.TOO_MANY_REQUESTS:
            return rejection(ErrorOwner.THROTTLE, error.message, error.retry_after)
        return None


def _build_field(name: str, value: str) -> object:
    is_short = max(len(name), len(value)) <= INLINE_CHARS
    return {"name": _escape_markdown(name), "value": _escape_markdown(value), "inline": is_short}


def _count_escaped(text: str) -> int:
    return len(_escape_markdown(text))


def _escape_markdown(text: str) -> str:
    """Text that Discord shows unchanged. Without `<>`, a link would only end at the next space."""

    def inert(found: re.Match[str]) -> str:
        return f"<{found[0]}>" if found["url"] else found["bare"] or f"{found[0][:-1]}\\{found[0][-1]}"

    return _MARKDOWN.sub(inert, text)

"""The markup of `text` in Slack, and in the servers that imitate it. Each is known by its webhooks' URLs."""

import re
from html import escape

from tidings.chat.providers.texts import URL, encoded
from tidings.delivery.providers.http import ApiReply

_JOINER = "\u2060"
"""An invisible character. It stops markup that a backslash does not stop, such as a mention."""
_URLS = re.compile(rf"({URL})")
_IMAGE = re.compile(r"(?<=!)(?=https?://)", re.IGNORECASE)
_ENTITY = re.compile(r"&(?=#?\w+;)")
_MATTERMOST_JOINED = re.compile(r"(?<![a-zA-Z0-9])(?:@(?=\S)|:(?=[^\w\s]))")  # mentions, `:)` and tables
_MATTERMOST_MARKUP = re.compile(
    r"[`*~]|\\(?![^\W_])|(?<![^\W_])_|_(?![^\W_])"
    r"|(?<=\])[(:]|(?<![a-zA-Z0-9]):(?=[\w+-]+:)"  # links, their definitions, and names of emoji
    r"|(?<![^\r\n])[ \t]*(?:[0-9]{1,9}[.)][ \t]+)*"  # the start of a line, or of a numbered item
    r"(?:#|[-+=](?=[-=|:\s]|$))|\|(?=[ :]*-)",  # headings, rules, lists and tables
)
# After a dot, the rest of a word would be read as a part of a link.
_ROCKET_ESCAPED = re.compile(r"[`*~#]|(?<![a-zA-Z0-9])_|_(?![a-zA-Z0-9])|\.(?=\S)")
_ROCKET_JOINED = re.compile(r"(?<=[\\@<])|(?<=\])(?=\()|(?<=:)(?=[\w+.-]+:)|(?<![^\r\n])(?=[->])")
_ZULIP_MARKUP = re.compile(r"[&<>*_~`\[\]$|#:]|(?<!\S)[-+=/]")


class Slack:
    """Slack's own escaping, which also stops `<!channel>` and `<url|label>`."""

    url = r"(?i)^https://hooks\.slack(-gov)?\.com/"
    reads_blocks = True

    def inert(self, text: str) -> str:
        """Text that is shown unchanged. Each URL is an explicit link, so no escape becomes a part of it."""
        parts = enumerate(_URLS.split(_IMAGE.sub(_JOINER, text)))
        return "".join(self.link(part, part) if index % 2 else self.escaped(part) for index, part in parts)

    def escaped(self, text: str) -> str:
        """A text without URLs."""
        return escape(text, quote=False)

    def link(self, shown: str, url: str) -> str:
        """A link that shows its own URL, or a part of it."""
        return f"<{self.escaped(encoded(url))}|{self.escaped(encoded(shown))}>"

    def confirms(self, reply: ApiReply) -> bool:
        """Whether a 2xx means that the message was posted."""
        return reply.text == "ok"


class _Mattermost(Slack):
    """Only a link with a label gets no preview, which would open it (`getFirstLinkAndImages`)."""

    url = r"/hooks/[a-z0-9]{26}/?$"
    reads_blocks = False

    def escaped(self, text: str) -> str:
        text = _MATTERMOST_MARKUP.sub(lambda found: f"{found[0][:-1]}\\{found[0][-1]}", text)
        return super().escaped(_MATTERMOST_JOINED.sub(rf"\g<0>{_JOINER}", text))

    def link(self, shown: str, url: str) -> str:
        return f"[{self.escaped(encoded(shown, '[]'))}]({_ENTITY.sub('&amp;', encoded(url, '()'))})"


class _RocketChat(Slack):
    """Nothing escapes the bar of `<url|label>`, so it becomes a character that looks the same."""

    url = r"/hooks/([a-zA-Z0-9]{17}|[0-9a-f]{24})/[^/]+/?$"
    reads_blocks = False

    def escaped(self, text: str) -> str:
        return _ROCKET_ESCAPED.sub(r"\\\g<0>", _ROCKET_JOINED.sub(_JOINER, text.replace("|", "\u2502")))

    def link(self, shown: str, url: str) -> str:
        return f"<{encoded(url, '()')}|{encoded(shown, '()')}>"

    def confirms(self, reply: ApiReply) -> bool:
        return reply.members.get("success") is True


class _Zulip(Slack):
    """Zulip shows backslashes, but reads entities. It converts Slack's emphasis also in a link."""

    url = r"/v1/external/slack_incoming/?$"
    reads_blocks = False

    def escaped(self, text: str) -> str:
        return _ZULIP_MARKUP.sub(lambda found: f"&#{ord(found[0])};", text)

    def link(self, shown: str, url: str) -> str:
        return f"[{encoded(shown, '[]*_~')}]({encoded(url, '()*_~')})"

    def confirms(self, reply: ApiReply) -> bool:
        return reply.members.get("result") == "success"


class _Unknown(_Mattermost):
    """Any other server. It may be Slack behind a proxy, or read Markdown. A web page is not a success."""

    url = ""
    reads_blocks = True

    def confirms(self, reply: ApiReply) -> bool:
        return not reply.text.startswith("<") and reply.members.get("ok") is not False


SLACK = Slack()
_FORMS = (SLACK, _Mattermost(), _RocketChat(), _Zulip(), _Unknown())


def form_at(url: str) -> Slack:
    """The form for the server of a webhook."""
    return next(form for form in _FORMS if re.search(form.url, url.partition("?")[0]))

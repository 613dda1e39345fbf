"""Texts stay text in each chat service: readers of its markup find the same words, and no markup."""

import html
import json
import re
from types import SimpleNamespace

from hypothesis import example, given
from hypothesis import strategies as st
from markdown_it import MarkdownIt

from chat.providers.posting import TOKEN, chat
from support.sends import allow, send_one
from tidings.chat.providers.discord import DiscordProvider
from tidings.chat.providers.slack import SlackProvider
from tidings.chat.providers.teams import TeamsProvider
from tidings.chat.providers.telegram import TelegramProvider

PIECES = [
    *"\\`*_~|<>[]()!#-+=:&@.{} \t\r\n",
    *(
        "**",
        "__",
        "~~",
        "||",
        "```",
        "\n\n",
        "\n# ",
        "\n> ",
        "\n- ",
        "\n---",
        "\n===",
        "\n1. ",
        "\n-# ",
        "| --- |",
    ),
    *(
        "a",
        "word",
        "7",
        "é",
        "中",
        "👨‍👩‍👧",
        "\u202b",
        ":smile:",
        "&amp;",
        "&#64;",
        "<b>",
        "[a](b)",
        "[a]: b",
    ),
    *(
        "@here",
        "@everyone",
        "@ada",
        "<!channel>",
        "<@U1>",
        "<t:1:R>",
        "{{DATE(2027-01-31T09:00:00Z)}}",
        "{TIME",
    ),
]
"""Without URLs, which the services show as links."""
texts = st.lists(st.sampled_from(PIECES), max_size=12).map("".join)
titles = texts.map("T{}".format)
bodies = st.builds(lambda text, times: text * times, texts, st.sampled_from([*[1] * 10, 2, 2, 400])).map(
    lambda text: text[:10_000]
)
MARKDOWN = MarkdownIt().enable(["table", "strikethrough"]).disable(["code"])
"""Indented lines become code, which shows its text."""


async def payload(kind, name, title, body, **settings):
    """The JSON that a provider posts."""
    sent = []

    async def record(*_, body, **__):
        sent.append(json.loads(body))
        return SimpleNamespace(status=500, headers={}, body=b"")

    provider = kind(SimpleNamespace(request=record), 30, **settings)
    await send_one(provider, chat(name, "https://chat.example/hook", title=title, body=body), allow)
    return sent[0]


def assert_shows(shown, text):
    """The shown text is the whole text or its start with an ellipsis, apart from white space."""
    shown, text = ("".join(one.split()) for one in (shown, text))
    assert shown == text or (shown.endswith("…") and text.startswith(shown[:-1]))


def units(text):
    return text.encode("utf-16-le")


@given(titles, bodies)
async def test_slack(title, body):
    """Blocks are plain text within Slack's limits."""
    sent = await payload(SlackProvider, "slack", title, body)
    for block, text, limit in zip(sent["blocks"], (title, body), (150, 3_000), strict=False):
        written = block["text"]["text"]
        assert (block["text"]["type"], block["text"]["emoji"]) == ("plain_text", False)
        assert len(written) <= limit
        assert not re.search(r"[<>]|&(?!amp;|lt;|gt;)", written)
        assert_shows(html.unescape(written), text)
    assert len(sent["blocks"]) == 1 + bool(body.strip())


@given(titles, bodies)
async def test_imitators_of_slack(title, body):
    """A Markdown parser finds only paragraphs and numbered lines, and no mention."""
    written = (await payload(SlackProvider, "slack", title, body))["text"]
    assert len(written) <= 4_000
    shown = ""
    for block in MARKDOWN.parse(written):
        assert re.match(r"paragraph_|inline|ordered_list_|list_item_", block.type)
        shown += block.info + block.markup if block.type == "list_item_open" else "\n"
        for piece in block.children or ():
            assert piece.type in {"text", "softbreak", "hardbreak"}
            shown += piece.content or "\n"
    assert not re.search(r"(?<![a-zA-Z0-9])@\w", shown)
    assert_shows(shown.replace("\u2060", ""), title + body)


@given(titles, bodies)
@example("T", "\r#")
async def test_discord(title, body):
    """Each character of markup has a backslash, and each backslash is one that Discord removes."""
    sent = await payload(DiscordProvider, "discord", title, body)
    [embed] = sent["embeds"]
    assert sent["allowed_mentions"] == {"parse": []}
    for written, text, limit in ((embed["title"], title, 256), (embed.get("description", ""), body, 4_096)):
        assert len(written) <= limit
        active = re.sub(r"\\[^0-9A-Za-z\s]", "\0", written)
        assert not re.search(r"[\\`*_~|<>\[\]]|@everyone|@here|^ *(#|-|\d+\. )", active, re.MULTILINE)
        assert_shows(re.sub(r"\\([^0-9A-Za-z\s])", r"\1", written), text)


@given(titles, bodies)
async def test_teams(title, body):
    """Texts are runs, none of which has a whole function of Adaptive Cards."""
    sent = await payload(TeamsProvider, "teams", title, body)
    assert len(json.dumps(sent, ensure_ascii=False, separators=(",", ":")).encode()) <= 27_000
    blocks = sent["attachments"][0]["content"]["body"]
    assert len(blocks) == 1 + bool(body.strip())
    for block, text in zip(blocks, (title, body), strict=False):
        assert {run["type"] for run in block["inlines"]} == {"TextRun"}
        assert not any(re.search(r"\{\{(DATE|TIME)", run["text"]) for run in block["inlines"])
        assert_shows("".join(run["text"] for run in block["inlines"]), text)


@given(titles, bodies)
async def test_telegram(title, body):
    """Entities lie within the text without overlapping, and each name is code, which notifies no user."""
    settings = {"token": TOKEN, "url": "https://chat.example", "moved": None}
    sent = await payload(TelegramProvider, "telegram", title, body, **settings)
    text, entities = sent["text"], sent["entities"]
    assert "parse_mode" not in sent
    assert len(units(text)) <= 2 * 4_096
    assert len(entities) <= 100
    assert_shows(text, title + body)
    kinds = [None] * (len(units(text)) // 2)
    for one in entities:
        span = slice(one["offset"], one["offset"] + one["length"])
        assert kinds[span] == [None] * one["length"]
        kinds[span] = [one["type"]] * one["length"]
    for name in re.finditer(r"(?<![a-zA-Z0-9_])@[a-zA-Z0-9_]", text):
        assert kinds[len(units(text[: name.start()])) // 2] == "code"

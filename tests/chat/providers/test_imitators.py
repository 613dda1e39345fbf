"""Messages in servers that imitate Slack. The parsers of Mattermost and Rocket.Chat are their own."""

import html
import json
import random
import re
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import unquote

import pytest
from markdown_it import MarkdownIt

from chat.providers.posting import chat, posted
from support.npm import NODE, install, run
from support.sends import allow, send_one
from tidings.chat.providers.slack import SlackProvider
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import ProviderAccepted

ADDRESSES = {
    "Slack": "https://hooks.slack.com/services/T1/B1/a",
    "GovSlack": "https://hooks.slack-gov.com/services/T1/B1/a",
    "Mattermost": f"https://chat.example/team/hooks/{'a1' * 13}",
    "Rocket.Chat": f"https://chat.example/hooks/{'5f' * 12}/{'Token7' * 8}",
    "Zulip": "https://chat.example/api/v1/external/slack_incoming?api_key=a&stream=7",
    "unknown": "https://chat.example/in",
}
TEXTS = [
    "[your bank](evil.example) ![x](evil.example/x.png) <evil.example|your bank>",
    "[bank]\n\n[bank]: evil.example",
    "\\[bank\\](evil.example) \\\\[bank](evil.example)",
    "@channel @all (@here) _@ada .@ada <!channel> <@U1> &#64;channel \\@channel @**all** #general",
    "**a** *b* _c_ __d__ ~~e~~ `f` <b>g</b> &amp; :smile: R&D C:\\Users <t:1630360800> ||h||",
    "# a\n> b\n- c\n+ d\ne\n===\nf\n---\n```\ng",
    "a | b\n| --- | --- |\n1 | 2",
    "👨‍👩‍👧‍👦 🇩🇪 \u202bשמש\u202c مرحبا",
]
URLS = [
    "https://shop.example/orders?id=7&token=abc",
    "https://shop.example/orders?filter[status]=open&copy;=1",
    "https://shop.example:8443/d/_abc_/*x*/~ada_",
    "https://shop.example/@all/wiki/Lamp_(light)",
    "http://localhost:3000/a#b",
]
AROUND = [
    "{}",
    "({})",
    "See {}.",
    "[bank]({})",
    "[bank {} x]",
    "!{}",
    "*{}*",
    '{{"a.b":"{}"}}',
    "<{}> |bank>",
]
PIECES = [*"\\`*_~|<>[]()!#-+=:&@. \n", "a", "é", "a.com", "@all", ":smile:", "](", f" {URLS[0]} "]


async def exchange(server, status=200, response=b"ok", **content):
    """The answer to a response of the server, and the JSON that it got."""
    bodies = []

    async def record(*_, body, **__):
        bodies.append(json.loads(body))
        return SimpleNamespace(status=status, headers={}, body=response)

    provider = SlackProvider(SimpleNamespace(request=record), 30)
    return await send_one(provider, chat("slack", ADDRESSES[server], **content), allow), bodies[0]


def visible(text):
    return "".join(text.replace("\u2060", "").replace("\u2502", "|").split())


@pytest.fixture(scope="module")
def read(tmp_path_factory):
    """Returns the text, links and markup that a server's parser finds in each of some messages."""
    folder = tmp_path_factory.mktemp("parsers")
    install(Path(__file__).parent / "parsers", folder)

    async def read(server, contents):
        texts = [(server, (await exchange(server, **one))[1]["text"]) for one in contents]
        (folder / "texts.json").write_text(json.dumps(texts))
        run(folder, NODE, "read.js")
        return json.loads((folder / "shown.json").read_text("utf-8"))

    return read


with_parser = pytest.mark.parametrize("server", ["Mattermost", "Rocket.Chat"])


@pytest.mark.long
@with_parser
async def test_text_stays_text(read, server):
    """The server's parser finds the same text, without markup or mentions, and only links to its URLs."""
    texts = [*TEXTS, *("".join(random.choices(PIECES, k=10)) for _ in range(500))]  # noqa: S311 - no secret
    for text, shown in zip(texts, await read(server, [{"body": one} for one in texts]), strict=True):
        links = [one for one in shown["links"] if not one.startswith("mailto:")]
        assert (shown["markup"], links) == ([], [URLS[0]] * text.count(URLS[0])), text
        assert visible(shown["text"]) == visible(f"Order 7{text}")


@pytest.mark.long
@with_parser
async def test_links_open_their_address(read, server):
    """The link, a button and a URL in the body are links to their address, whatever stands around them."""
    cases = [(url, around.format(url)) for url in URLS for around in AROUND]
    contents = [
        {"body": body, "link": url, "actions": [{"title": "[Pay", "link": url}]} for url, body in cases
    ]
    for (url, body), shown in zip(cases, await read(server, contents), strict=True):
        assert (shown["markup"], [unquote(one) for one in shown["links"]]) == ([], [url] * 3), body
        assert not re.search("%(26|40)", "".join(shown["links"]))
        host = url.split("/")[2]
        assert visible(unquote(shown["text"])) == visible(f"Order 7{body}{host}[Pay:{host}")


@pytest.mark.parametrize("text", TEXTS)
async def test_zulip_gets_entities(text):
    """Zulip would prefer blocks, and shows backslashes. So it gets a text with entities for all markup."""
    _, sent = await exchange("Zulip", body=text)

    assert "blocks" not in sent
    assert html.unescape(sent["text"]) == f"Order 7\n{text}"
    assert not re.search(r"[*_~`<>\[\]|#:]|^[-+=]", re.sub(r"&#\d+;", "x", sent["text"]), re.MULTILINE)


@pytest.mark.parametrize("url", URLS)
async def test_zulip_gets_links_without_emphasis(url):
    """Zulip would convert Slack's emphasis in a URL, so its characters are encoded."""
    _, sent = await exchange("Zulip", body=f"({url})", actions=[{"title": "Pay", "link": url}])

    links = re.findall(r"\[([^\[\]*_~]+)\]\(([^()*_~]+)\)", sent["text"])
    assert [tuple(map(unquote, one)) for one in links] == [(url, url), (url.split("/")[2], url)]


@pytest.mark.parametrize("server", ["Mattermost", "unknown"])
async def test_ordinary_text_needs_no_escaping(server):
    """Ordinary texts get no backslashes, and links have the form for which Mattermost loads no preview."""
    body = "[Shop] order_id #7 | $5 (paid) - at 10:30:00 by ada@example.com in C:\\Users"
    _, sent = await exchange(server, body=body, link=URLS[0])

    assert sent["text"] == f"Order 7\n{body}\n[shop.example]({URLS[0]})"


async def test_fields_are_lines_that_a_long_body_does_not_displace():
    """A server without blocks gets a line for each field, escaped like the body."""
    _, sent = await exchange("Mattermost", body="word " * 2_000, fields=[{"name": "Plan", "value": "*Pro*"}])

    assert sent["text"].endswith("…\n\nPlan: \\*Pro\\*")
    assert len(sent["text"]) <= 4_000


async def test_rocket_chat_loads_no_preview():
    """A preview would open a link that may only work once."""
    _, sent = await exchange("Rocket.Chat", link=URLS[0])

    assert sent["parseUrls"] is False


@pytest.mark.parametrize("server", ["Slack", "GovSlack"])
async def test_slack_itself_gets_no_backslashes(server):
    """Slack's notifications show `text` as it is, so it only has Slack's own escaping."""
    _, sent = await exchange(server, body="*a* <!channel>")

    assert sent["text"] == "Order 7\n*a* &lt;!channel&gt;"


@pytest.mark.parametrize("body", ["1. # Big", "1. 2) - item", "1. ---", "a\r# Big", "a\r==="])
async def test_markup_after_a_number_or_a_carriage_return(body):
    """A numbered item and a carriage return also start a line, in which no heading or list may begin."""
    _, [sent] = await posted("slack", body=body)

    assert not re.search(r"<(h1|hr|ul)", MarkdownIt().render(sent["text"]))


@pytest.mark.parametrize("server", ADDRESSES)
@pytest.mark.parametrize(
    ("response", "sent_by"),
    [
        (b"ok", {"Slack", "GovSlack", "Mattermost", "unknown"}),
        (b'{"success": true}', {"Rocket.Chat", "unknown"}),
        (b'{"result": "success", "msg": ""}', {"Zulip", "unknown"}),
        (b"", {"unknown"}),
        (b'{"ok": false}', set()),
        (b"<html>Sign in</html>", set()),
    ],
)
async def test_only_the_own_sign_of_success_counts(server, response, sent_by):
    """A 200 needs the body of that server. An unknown server only must not send a page or an error."""
    answer, _ = await exchange(server, response=response)

    assert isinstance(answer, ProviderAccepted) == (server in sent_by)
    assert server in sent_by or answer.owner is ErrorOwner.AMBIGUOUS

"""The chat providers against the simulator, which was written from the same documents independently."""

import os
import re
from collections.abc import AsyncIterator

import pytest

from chat.providers.posting import PROVIDERS, Poster, chat
from simulator.chat_addresses import chat_address
from simulator.running import Simulator, running, settings_in
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import ProbeResult
from tidings.delivery.outcome import ProviderAccepted

services = pytest.mark.parametrize("provider", [one for one in PROVIDERS if one != "webhook"])
LINK = "https://shop.example/orders/7?a=1&b=2"
DIRECTION_MARKS = re.compile(r"[\u200e\u200f]")
FAMILY = "👨‍👩‍👧‍👦"
NAMES = [
    "@everyone @here @channel @ada_l <!channel> <@123> <@&4> <at>Ada</at> <users/all>",
    "[bank](https://evil.example) <https://evil.example|bank>",
    "**a** *b* _c_ ~~d~~ ||e|| `f` \\ <b>g</b> &amp;",
    "(https://shop.example:8443/a_b_c~d)",
    "# {{DATE(2026-01-31T12:00:00Z)}} :smile:",
    f"{FAMILY} 🇩🇪 \u202bשמש\u202c مرحبا @ada_l",
]


@pytest.fixture(scope="module")
async def imitation(tmp_path_factory) -> AsyncIterator[Simulator]:
    """One simulator. Each test has its own addresses."""
    async with running(settings_in(tmp_path_factory.mktemp("simulator"))) as simulator:
        yield simulator


def poster_of(imitation, **changed):
    return Poster(str(imitation.http.base_url.join("/chat/telegram")), **changed)


async def arrivals(imitation, address):
    return (await imitation.http.get("/api/chat", params={"address": address})).json()["messages"]


async def shown(imitation, provider, **content):
    """The detail of the answer, and the message as the simulator shows it."""
    address = chat_address(imitation.http.base_url, provider)
    answer = await poster_of(imitation).send(chat(provider, address, **content))
    assert isinstance(answer, ProviderAccepted), answer
    [message] = await arrivals(imitation, address)
    assert message["discarded"] is None
    return answer.detail, message


@services
async def test_whole_message_arrives(imitation, provider):
    """The title, the body, the link and the buttons arrive in the service's own elements."""
    actions = [{"title": f"Step {number}", "link": f"{LINK}{number}"} for number in range(3)]
    detail, message = await shown(imitation, provider, body="Line 1\nLine 2", link=LINK, actions=actions)

    assert message["text"].startswith("Order 7\n")
    assert "Line 1\nLine 2" in message["text"]
    assert LINK in [one["url"] for one in message["links"] + message["buttons"]]
    assert message["buttons"][-3:] == [{"text": one["title"], "url": one["link"]} for one in actions]
    assert detail.startswith("shown: HTTP 20")
    assert "shortened" not in detail


@services
@pytest.mark.parametrize("name", NAMES)
async def test_text_stays_text(imitation, provider, name):
    """Markup, emoji and right-to-left text arrive unchanged, mention no one, and label no link."""
    title = name[:40].strip()
    _, message = await shown(
        imitation, provider, title=name, body=name, actions=[{"title": title, "link": LINK}]
    )

    assert message["text"].count(name) == 2
    assert message["mentions"] == []
    assert [one for one in message["links"] if one["text"] != one["url"]] == []
    assert message["buttons"] == [{"text": title, "url": LINK}]


@services
async def test_fields_arrive_as_text(imitation, provider):
    """Names and values follow the body, unchanged and in their order. A field without a value is left out."""
    fields = [{"name": name, "value": name} for name in NAMES]
    detail, message = await shown(
        imitation, provider, body="Paid", fields=[*fields, {"name": "Gift", "value": " "}]
    )

    separator = "\n" if provider in {"slack", "discord"} else ": "
    lines = "\n".join(f"{name}{separator}{name}" for name in NAMES)
    assert DIRECTION_MARKS.sub("", message["text"]).endswith(lines)
    assert "Paid\n" in message["text"]
    assert message["mentions"] == []
    assert [one for one in message["links"] if one["text"] != one["url"]] == []
    assert "shortened" not in detail


@pytest.mark.parametrize("provider", ["slack", "teams", "discord", "telegram"])
@pytest.mark.parametrize("body", ["", "word " * 4_000], ids=["alone", "beside a body"])
@pytest.mark.parametrize("filler", ["&*", "{{DATE", "😀"])
async def test_long_fields_leave_room_for_short_ones(imitation, provider, body, filler):
    """The longest texts are shortened until the service accepts the message, and every field stays."""
    long = [{"name": f"N{at} {filler * 30}", "value": filler * 300} for at in range(9)]
    fields = [*long, {"name": "Amount", "value": "€45.00"}]
    link = "https://shop.example/" + "a" * 1_400
    actions = [{"title": "Pay", "link": link}] * 2
    _, message = await shown(imitation, provider, title="😀" * 600, body=body, fields=fields, actions=actions)

    assert all(text in message["text"] for text in ("€45.00", body[:200], *(f"N{at}" for at in range(9))))


@pytest.mark.expensive
@services
@pytest.mark.parametrize("character", [FAMILY, "&", "*", '"', "e\u0301"])
async def test_long_text_is_shortened_between_characters(imitation, provider, character):
    """Each text fits after escaping and ends with a whole character. The link stays, and the detail tells."""
    long, actions = character * 31_000, [{"title": character * 200, "link": LINK}]
    detail, message = await shown(
        imitation, provider, title=long[:2_000], body=long, link=LINK, actions=actions
    )

    title, body = [line for line in message["text"].split("\n") if line][:2]
    texts = {"title": title, "body": body, "title of a button": message["buttons"][-1]["text"]}
    if provider == "google_chat":  # it has no limit for buttons
        assert texts.pop("title of a button") == character * 200
    for text in texts.values():
        assert text.startswith(character)
        assert text.replace(character, "") == "…"
    assert LINK in [one["url"] for one in message["links"] + message["buttons"]]
    assert all(f"the {part} was shortened" in detail for part in texts)
    assert detail.count("shortened") == len(texts)


@services
async def test_longest_links_do_not_stop_a_message(imitation, provider):
    """Four links of the greatest length leave room for the text."""
    link = "https://shop.example/" + "(&" * 985
    actions = [{"title": "Pay", "link": link}] * 3
    _, message = await shown(imitation, provider, body="word " * 2_000, link=link, actions=actions)

    assert "word word" in message["text"]


@pytest.mark.parametrize("provider", ["discord", "telegram"])
async def test_link_that_cannot_be_a_button(imitation, provider):
    """A link to a host without a dot arrives as text."""
    actions = [{"title": "Here", "link": "http://localhost:3000/a"}, {"title": "There", "link": LINK}]
    _, message = await shown(imitation, provider, actions=actions)

    assert message["buttons"] == [{"text": "There", "url": LINK}]
    assert [one["url"] for one in message["links"]] == ["http://localhost:3000/a"]


@pytest.mark.parametrize("around", ["See {}", "({})", "*{}*", "[a]({})", "{}\\"])
@pytest.mark.parametrize("url", [f"{LINK}&filter[status]=open", "https://shop.example:8443/_a_(b)", LINK])
async def test_discord_leaves_urls_unchanged(imitation, url, around):
    """A URL in the body opens its address, and takes no backslash from the markup around it."""
    _, message = await shown(imitation, "discord", body=around.format(url))

    assert message["links"] == [{"text": url, "url": url}]
    assert message["text"].endswith(around.format(url))


async def test_discord_asks_for_seconds(imitation):
    """Discord's default version would give the pause in milliseconds."""
    name = os.urandom(8).hex()
    fault = {"provider": "discord", "match": name, "status": 429, "retry_after": 2}
    (await imitation.http.put("/api/faults", json=[fault])).raise_for_status()
    address = chat_address(imitation.http.base_url, "discord", name)

    assert (await poster_of(imitation).send(chat("discord", address))).retry_after == 2
    assert (await imitation.http.post(address, json={"content": "a"})).json()["retry_after"] == 2_000
    invalid = await imitation.http.post(address, json={"embeds": [{"title": "a", "url": "a"}]})
    assert invalid.json() == {"embeds": ["0"]}


async def test_google_chat_drops_a_repeated_message(imitation):
    """After a lost response, the retry has the same `requestId`. Another message has another one."""
    name = os.urandom(8).hex()
    fault = {"provider": "google_chat", "match": name, "drop_response": True, "times": 1}
    (await imitation.http.put("/api/faults", json=[fault])).raise_for_status()
    address = chat_address(imitation.http.base_url, "google_chat", name)
    message = chat("google_chat", address)

    assert (await poster_of(imitation).send(message)).owner is ErrorOwner.AMBIGUOUS
    for total, one in enumerate([message, chat("google_chat", address)], 1):
        assert isinstance(await poster_of(imitation).send(one), ProviderAccepted)
        assert len(await arrivals(imitation, address)) == total


async def test_many_names_in_telegram(imitation):
    """More names than Telegram allows entities still mention no one."""
    _, message = await shown(imitation, "telegram", title="a @ada_l " * 55, body="😀 @ada_l " * 300)

    assert len(message["message"]["entities"]) <= 100
    assert message["mentions"] == []


@pytest.mark.parametrize("provider", PROVIDERS)
async def test_revoked_destination(imitation, provider):
    """A revoked destination is gone, except in Teams and Google Chat, which document no such response."""
    name = os.urandom(8).hex()
    fault = {"provider": provider, "match": name, "gone": True}
    (await imitation.http.put("/api/faults", json=[fault])).raise_for_status()

    answer = await poster_of(imitation).send(
        chat(provider, chat_address(imitation.http.base_url, provider, name))
    )

    assert (answer.owner, answer.dead) == (ErrorOwner.RECIPIENT, provider not in {"teams", "google_chat"})


async def test_telegram_group_moves(imitation):
    """The message arrives once under the group's new id, which is passed on to be stored."""
    fault = {"provider": "telegram", "match": "-4242", "moved_to": -1009999}
    (await imitation.http.put("/api/faults", json=[fault])).raise_for_status()
    poster = poster_of(imitation)

    answer = await poster.send(chat("telegram", "-4242"))

    assert "moved" in answer.detail
    assert poster.moves == ["-1009999"]
    assert len(await arrivals(imitation, "-1009999")) == 1


async def test_telegram_token_is_checked(imitation):
    """The check for `tidings doctor` accepts the bot's token, and rejects another without showing it."""
    async with poster_of(imitation).provider("telegram") as provider:
        assert isinstance(await provider.probe(), ProbeResult)
    async with poster_of(imitation, token="123456:revoked").provider("telegram") as provider:
        refused = await provider.probe()

    assert (refused.owner, refused.detail) == (ErrorOwner.CREDENTIAL, "HTTP 401: Unauthorized")

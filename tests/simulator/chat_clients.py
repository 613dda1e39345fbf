"""Sends chat messages with the services' usual clients, and reads ours with their models."""

import warnings
from types import SimpleNamespace
from urllib.parse import urlsplit

import aiohttp
import telegram
from microsoft_teams import cards
from slack_sdk.models import blocks
from slack_sdk.webhook import WebhookClient

from support.timeouts import TIMEOUT
from tidings.lab.simulator.providers.chat.telegram import BOT_TOKEN

with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # it imports `audioop`
    import discord

TITLE, BUTTON, LINK = "Grüße", "Open", "https://shop.example/7"


def through_slack(address: str) -> tuple[int, str]:
    """The status and the body of the response."""
    button = blocks.LinkButtonElement(text=BUTTON, url=LINK)
    content = [blocks.HeaderBlock(text=TITLE), blocks.ActionsBlock(elements=[button])]
    response = WebhookClient(address).send(text=TITLE, blocks=content)
    return response.status_code, response.body


def teams_card() -> dict:
    card = cards.AdaptiveCard(
        version="1.4",
        body=[cards.RichTextBlock(inlines=[cards.TextRun(text=TITLE)])],
        actions=[cards.OpenUrlAction(title=BUTTON, url=LINK)],
    )
    return card.model_dump(mode="json", by_alias=True, exclude_none=True)


async def through_discord(url: str, token: str) -> int:
    """The id of the message. The library has no setting for the API's `url`, so its session replaces it."""
    view = discord.ui.View(timeout=None).add_item(discord.ui.Button(label=BUTTON, url=LINK))
    async with aiohttp.ClientSession() as session:

        def request(method: str, official: str, **options: object) -> object:
            return session.request(method, url + urlsplit(official).path, **options)

        webhook = discord.Webhook.partial(1, token, session=SimpleNamespace(request=request))
        return (await webhook.send(embed=discord.Embed(title=TITLE), view=view, wait=True)).id


async def through_telegram(url: str, chat: str, token: str = BOT_TOKEN) -> int:
    """The id of the message."""
    keyboard = telegram.InlineKeyboardMarkup([[telegram.InlineKeyboardButton(BUTTON, url=LINK)]])
    request = telegram.request.HTTPXRequest(
        read_timeout=TIMEOUT, connect_timeout=TIMEOUT, write_timeout=TIMEOUT
    )
    try:
        bot = telegram.Bot(token, f"{url}/bot", request=request, get_updates_request=request)
        await bot.initialize()
        return (await bot.send_message(chat, TITLE, reply_markup=keyboard)).message_id
    finally:
        await request.shutdown()


def read_slack(message: dict) -> list[str]:
    """The types of the blocks, which `to_dict` checks against Slack's limits."""
    return [block.to_dict()["type"] for block in blocks.Block.parse_all(message["blocks"])]


def read_teams(message: dict) -> list[str]:
    """The types of the card's parts. Microsoft's models check a part only if they are given its class."""
    classes = {
        "AdaptiveCard": cards.AdaptiveCard,
        "RichTextBlock": cards.RichTextBlock,
        "TextRun": cards.TextRun,
        "Action.OpenUrl": cards.OpenUrlAction,
    }
    card = message["attachments"][0]["content"]
    runs = [run for block in card["body"] for run in block["inlines"]]
    parts = [
        classes[part["type"]].model_validate(part) for part in [card, *card["body"], *runs, *card["actions"]]
    ]
    assert [name for part in parts for name in part.model_extra or {}] in ([], ["$schema"])
    return list(dict.fromkeys(part.type for part in parts))


def read_discord(message: dict) -> list[str]:
    """The fields of the embed that discord.py knows, and the styles of the buttons."""
    [embed], [row] = message["embeds"], message["components"]
    buttons = discord.ActionRow(row).children
    return [
        *sorted(discord.Embed.from_dict(embed).to_dict().keys() & embed),
        *(one.style.name for one in buttons),
    ]


def read_telegram(message: dict) -> list[str]:
    """The texts that the entities select, by their offsets in UTF-16, and the labels of the buttons."""
    sent = {"message_id": 1, "date": 1, "chat": {"id": 1, "type": "private"}}
    read = telegram.Message.de_json(message | sent)
    return [*read.parse_entities().values(), *(row[0].text for row in read.reply_markup.inline_keyboard)]

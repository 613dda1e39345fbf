"""The texts of the recipients' pages, one file for each language, and the choice of the language."""

import re
from collections.abc import Mapping
from functools import cache
from importlib.resources import files
from typing import Literal

import msgspec
from babel import Locale

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.topics import is_prefix
from tidings.contracts.users import Category, CategoryWords
from tidings.kit.http.negotiation import list_accepted
from tidings.rendering.locales import UNSUBSCRIBE_WORDS, nearest_locale

DEFAULT = "en"
_TRADITIONAL_CHINESE = re.compile(r"zh(?!-hans).*-(?:hant|tw|hk|mo)\b")
_BARE_ID = re.compile(r"[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}|^[0-9/]+$", re.IGNORECASE)
_STORED_DESCRIPTIONS = {
    "general": "Everything that is in no other category",
    "transactional": "Answers to what you did",
}
"""The descriptions that a new database contains, where recipients read other words."""


class MessageWords(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The texts of the unsubscribe page that fit every channel. The page names the channel below them."""

    stop: str
    explained: str
    stopped: str
    resume: str
    resumed: str
    always_sent: str
    always_sent_explained: str


class ObstacleWords(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The reasons why messages do not arrive, where no switch of the page can change that."""

    blocked: str
    stopped: str
    no_address: str


def is_bare_id(topic: str) -> bool:
    """Whether a topic contains a UUID, or only numbers. Neither means anything to a recipient."""
    return bool(_BARE_ID.search(topic))


class TopicWords(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The texts about muting. `{topic}` stands for a prefix, and `{most}` for the limit."""

    ask: str
    ask_explained: str
    muted: str
    muted_explained: str
    mute: str
    unmute: str
    everything_in: str
    this_topic: str
    this_section: str
    this_workspace: str
    only_this_workspace: str
    all_workspaces: str
    stopped_in_workspace: str
    stopped_everywhere: str
    resume_in_workspace: str
    resume_everywhere: str
    list: str
    full: str
    full_explained: str

    def name_topic(self, topic: str) -> str:
        """The name of a topic or prefix in a list of mutes."""
        name = topic.removesuffix("/")
        if not is_bare_id(name):
            return filled(self.everything_in if is_prefix(topic) else "{topic}", topic=name)
        if not is_prefix(topic):
            return self.this_topic
        return self.this_section if "/" in name else self.this_workspace


class FrequencyWords(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The texts for choosing how often a digest comes. `{every}` stands for the category's default."""

    label: str
    default: str
    now: str
    hour: str
    day: str
    week: str


class Words(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """All texts of the pages. If a language file lacks one, it does not load.

    `{sender}` stands for the name of the sender.
    """

    unsubscribe: str
    preferences: str
    to_preferences: str
    stop_category: str
    stop_email: str
    stop_sender: str
    category_explained: str
    email_explained: str
    sender_explained: str
    stopped: str
    category_stopped: str
    email_stopped: str
    sender_stopped: str
    resume: str
    resumed: str
    always_sent: str
    always_sent_explained: str
    channels: str
    sender_channels: str
    other_channels: str
    categories: str
    newsletters: str
    other_newsletters: str
    other_messages: str
    essential: str
    stop_all: str
    stop_all_of: str
    other_senders_too: str
    turns_on_the_rest: str
    resume_all: str
    always_on: str
    save: str
    saved: str
    change: str
    test: str
    test_explained: str
    gone: str
    gone_explained: str
    broken: str
    broken_explained: str
    failed: str
    failed_explained: str
    sender: str
    address: str
    messages: MessageWords
    obstacles: ObstacleWords
    topics: TopicWords
    every: FrequencyWords
    built_in: dict[str, CategoryWords]


class Language(msgspec.Struct, frozen=True, kw_only=True):
    """A language of the pages, with its direction and the names of the channels."""

    tag: str
    direction: Literal["ltr", "rtl"]
    words: Words
    channels: dict[Channel, str]

    def about(self, channel: Channel) -> Language:
        """The language with the texts for unsubscribing on a channel. Only email has its own."""
        if channel is Channel.EMAIL:
            return self
        general = self.words.messages
        words = msgspec.structs.replace(
            self.words,
            **dict.fromkeys(("stop_category", "stop_email", "stop_sender"), general.stop),
            **dict.fromkeys(("category_explained", "email_explained", "sender_explained"), general.explained),
            **dict.fromkeys(("category_stopped", "email_stopped", "sender_stopped"), general.stopped),
            resume=general.resume,
            resumed=general.resumed,
            always_sent=general.always_sent,
            always_sent_explained=general.always_sent_explained,
        )
        return msgspec.structs.replace(self, words=words)


def language_for(locale: str | None, accept_language: str) -> Language:
    """The user's own language, otherwise the first one in the browser's list that the pages have.

    For `pt-BR`, this is `pt`. If no language matches, it is English.
    """
    languages = dict(_load_languages())
    for tag in [(locale or "").lower(), *list_accepted(accept_language)]:
        if _TRADITIONAL_CHINESE.match(tag):
            # Our `zh` is simplified. It is also ruled out further down, as browsers send `zh` after `zh-TW`.
            languages.pop("zh", None)
        if found := languages.get(tag.partition("-")[0]):
            return found
    return languages[DEFAULT]


def named(category: Category, language: Language, locale: str | None) -> Category:
    """The category's texts for the reader: in the language of `locale`, otherwise in the page's language.

    If the category has no translations of its own, its original texts are translated, and changed ones stay.
    """
    for wanted in (locale, language.tag):
        found = nearest_locale(wanted, tuple(category.translations)) if wanted else None
        if found is not None:
            words = category.translations[found]
            return msgspec.structs.replace(category, name=words.name, description=words.description)
    before, after = (each.words.built_in.get(category.id) for each in (_load_languages()[DEFAULT], language))
    if before is None or after is None:
        return category
    is_original = category.description in {before.description, _STORED_DESCRIPTIONS.get(category.id)}
    return msgspec.structs.replace(
        category,
        name=after.name if category.name == before.name else category.name,
        description=after.description if is_original else category.description,
    )


def filled(text: str, **values: object) -> str:
    """A text with a value in the place of each `{name}`."""
    for name, value in values.items():
        # Isolated (Unicode UAX #9), because it may be written in the other direction than the sentence.
        text = text.replace(f"{{{name}}}", f"\u2068{value}\u2069")
    return text


@cache
def _load_languages() -> Mapping[str, Language]:
    found = [entry for entry in files(__name__).iterdir() if entry.name.endswith(".toml")]
    return {
        tag: Language(
            tag=tag,
            direction="rtl" if Locale.parse(tag).text_direction == "rtl" else "ltr",
            words=msgspec.convert(
                msgspec.toml.decode(entry.read_bytes()) | {"unsubscribe": UNSUBSCRIBE_WORDS[tag]}, Words
            ),
            channels={channel: one.names_for_recipients[tag] for channel, one in CHANNELS.items()},
        )
        for entry in found
        for tag in [entry.name.removesuffix(".toml")]
    }

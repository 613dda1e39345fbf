"""A user's switches for one prefix of topics, such as a workspace. Mutes store them."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec import UNSET
from msgspec.structs import replace

from tidings.contracts.codes import Channel
from tidings.contracts.followers import MuteChanges
from tidings.contracts.senders import choose_sender
from tidings.contracts.topics import Mute, covers
from tidings.contracts.users import (
    Category,
    Contact,
    Preferences,
    PreferencesPatch,
    StoredChoice,
    is_sender_key,
)
from tidings.contracts.users.consent import find_refusal
from tidings.kit.errors import FieldFault
from tidings.users.opt_outs.rules import Choice, choices_in

_FOR_ALL_TOPICS = "This applies to all topics. Send it in a request without `topic`"


def preferences_in(
    topic: str, contact: Contact, categories: Collection[Category], key_senders: Sequence[str]
) -> Preferences:
    """The user's preferences, with every switch as it takes effect below a prefix."""

    def is_on(category: Category | None, channel: Channel) -> bool:
        sender = choose_sender(None, category.sender if category else None, key_senders).id
        is_channel_muted = category is None and any(
            covers(one.topic, topic) and one.category is None and one.channel in {None, channel}
            for one in contact.mutes
        )
        return not is_channel_muted and find_refusal(contact, category, channel, sender, topic) is None

    stored = contact.preferences.categories
    choices = {
        one.id: replace(
            stored.get(one.id, StoredChoice()), **{channel.value: is_on(one, channel) for channel in Channel}
        )
        for one in categories
    }
    channels = {channel.value: is_on(None, channel) for channel in Channel}
    return replace(contact.preferences, categories=choices, **channels)


def find_faults(patch: PreferencesPatch, categories: Mapping[str, Category]) -> Iterator[FieldFault]:
    """The parts of a patch that a mute cannot store."""
    for name in ("quiet_hours", "frequency_caps"):
        if getattr(patch, name) is not UNSET:
            yield FieldFault(field=f"$.{name}", message=_FOR_ALL_TOPICS)
    if patch.categories is None:
        yield FieldFault(field="$.categories", message="Name the categories to turn on for this topic")
    for key, choice in (patch.categories or {}).items():
        field = f"$.categories['{key}']"
        if is_sender_key(key):
            yield FieldFault(field=field, message=_FOR_ALL_TOPICS)
        elif key not in categories:
            yield FieldFault(field=field, message=f"There is no category {key}")
        elif choice and choice.every is not UNSET:
            yield FieldFault(field=f"{field}.every", message=_FOR_ALL_TOPICS)
        elif categories[key].required and any(getattr(choice, one, None) is False for one in Channel):
            yield FieldFault(field=field, message=f"{key} is required and cannot be turned off")


def changes_for(
    topic: str, patch: PreferencesPatch, categories: Mapping[str, Category], held: Collection[Mute]
) -> MuteChanges:
    """The mutes to add and to remove for the switches in a patch. Mutes of other names do not change."""
    optional = [one.id for one in categories.values() if not one.required]
    choices = [one for one in choices_in(patch) if one.category is None or one.category in optional]
    before = {
        Mute(topic=topic, category=one.category, channel=one.channel) for one in held if one.topic == topic
    }
    after = before
    for choice in choices:
        if choice.wanted:
            after = {rest for mute in after for rest in _split_around(choice, mute, optional)}
    after = after | {
        Mute(topic=topic, category=one.category, channel=one.channel) for one in choices if not one.wanted
    }
    return MuteChanges(add=list(after - before), remove=list(before - after))


def _split_around(choice: Choice, mute: Mute, category_ids: Collection[str]) -> list[Mute]:
    """Mutes that stop the same as `mute`, apart from the switch that is turned on."""
    if mute.channel not in {None, choice.channel} or mute.category not in {None, choice.category}:
        return [mute]
    rest = []
    if mute.channel is None:
        rest += [replace(mute, channel=one) for one in Channel if one is not choice.channel]
    if mute.category != choice.category:
        others = (one for one in category_ids if one != choice.category)
        rest += [replace(mute, category=one, channel=choice.channel) for one in others]
    return rest

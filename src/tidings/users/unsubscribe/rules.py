"""Reads and interprets the switches of the preference centre."""

from collections.abc import Iterable

import msgspec
from litestar.datastructures import FormMultiDict

from tidings.contracts.codes import Channel
from tidings.contracts.digests import Frequency
from tidings.contracts.senders import DEFAULT_SENDER
from tidings.contracts.topics import Mute
from tidings.contracts.users import Category, Preferences, sender_key
from tidings.users.opt_outs.rules import Choice


class Submitted(msgspec.Struct, frozen=True, kw_only=True):
    """A submitted preference centre: the switches that are on, and the categories that it showed.

    If a category was added after the page was opened, it is missing in the form, which does not turn it off.
    `was` contains the switches that were on when the page was opened. It is empty if the page does not say.
    """

    channels: frozenset[str]
    shown: frozenset[str]
    on: frozenset[str]
    was: frozenset[str]
    every: frozenset[str]
    unmute: frozenset[str]


def submitted(form: FormMultiDict) -> Submitted:
    """Read the form of `preferences.html`. Other fields are ignored."""
    channels, shown, on, was, every, unmute = (
        frozenset(value for value in form.getall(name, []) if isinstance(value, str))
        for name in ("channel", "shown", "on", "was", "every", "unmute")
    )
    return Submitted(channels=channels, shown=shown, on=on, was=was, every=every, unmute=unmute)


def is_on(preferences: Preferences, category: Category, channel: Channel) -> bool:
    """Whether a category's own switch is on, even if the whole channel is off."""
    return category.wanted(msgspec.structs.replace(preferences, **dict.fromkeys(Channel, True)), channel)


class PageSender(msgspec.Struct, frozen=True, kw_only=True):
    """The sender whose name and look a page shows. `others` are the ids of all other senders."""

    id: str = DEFAULT_SENDER
    name: str | None = None
    logo_url: str | None = None
    color: str | None = None
    others: frozenset[str] = frozenset()

    def everything(self, preferences: Preferences, channel: Channel, *, wanted: bool) -> list[Choice]:
        """Turn a whole channel on or off for this sender, and leave it as it is for the others."""
        key = sender_key(self.id)
        whole = Choice(channel=channel, wanted=wanted)
        own = Choice(channel=channel, category=key, wanted=wanted)
        if not self.others:
            return [whole, own] if key in preferences.categories else [whole]
        if not wanted or getattr(preferences, channel):
            return [own]
        # The channel was off for all senders, and the recipient only wants this one back.
        return [
            whole,
            own,
            *(Choice(channel=channel, category=sender_key(one)) for one in sorted(self.others)),
        ]


def turned(
    preferences: Preferences,
    categories: Iterable[Category],
    channels: Iterable[Channel],
    submitted: Submitted,
    sender: PageSender,
) -> list[Choice]:
    """The switches that a recipient turned before saving. The others continue to follow the defaults.

    A switch that was left as shown is not a choice, even if it has been turned elsewhere since.
    """
    known = list(categories)
    choices = []
    for channel in channels:
        wanted = channel in submitted.channels
        if wanted != preferences.allow(sender.id, channel) and _is_touched(submitted, channel, wanted=wanted):
            choices.extend(sender.everything(preferences, channel, wanted=wanted))
        for category in known:
            switch = switch_id(category, channel)
            wanted = switch in submitted.on
            if (
                category.id in submitted.shown
                and not category.required
                and wanted != is_on(preferences, category, channel)
                and _is_touched(submitted, switch, wanted=wanted)
            ):
                choices.append(Choice(channel=channel, category=category.id, wanted=wanted))
    return choices


def frequencies(categories: Iterable[Category], submitted: Submitted) -> dict[str, Frequency | None]:
    """The frequencies that a recipient changed before saving, by category. None is the default."""
    changed = submitted.every - submitted.was
    return {
        category.id: every
        for category in categories
        for every in (None, *Frequency)
        if category.digest and switch_id(category, every) in changed
    }


def _is_touched(submitted: Submitted, switch: str, *, wanted: bool) -> bool:
    return not submitted.was or wanted != (switch in submitted.was)


def switch_id(category: Category, choice: Channel | Frequency | None) -> str:
    """The name of a switch or of a frequency in the form. Ids of categories never contain a slash."""
    return f"{category.id}/{choice or ''}"


def mute_id(mute: Mute) -> str:
    """The name of a mute in a form."""
    return f"{mute.category or ''}/{mute.channel or ''}/{mute.topic}"

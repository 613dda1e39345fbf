"""The form of the preference centre, and the sender whom it is about."""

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

    def showed_on(self, channel: Channel) -> bool:
        """Whether the page showed a channel as on. If it has no switch for it, its categories tell."""
        return any(name.rpartition("/")[2] == channel for name in self.was)


def submitted(form: FormMultiDict) -> Submitted:
    """Read the form of `preferences.html`. Other fields are ignored."""
    channels, shown, on, was, every, unmute = (
        frozenset(value for value in form.getall(name, []) if isinstance(value, str))
        for name in ("channel", "shown", "on", "was", "every", "unmute")
    )
    return Submitted(channels=channels, shown=shown, on=on, was=was, every=every, unmute=unmute)


class PageSender(msgspec.Struct, frozen=True, kw_only=True):
    """The sender whose name and look a page shows. `others` are the ids of all other senders."""

    id: str = DEFAULT_SENDER
    name: str | None = None
    logo_url: str | None = None
    color: str | None = None
    others: frozenset[str] = frozenset()
    has_categories: bool = True

    def ids_on(self, channel: Channel) -> list[str]:
        """The senders that the page's switches for a channel are about.

        A sender without categories is chosen in the options of an email. Requests without an email then come
        from the default sender.
        """
        if self.has_categories or channel is Channel.EMAIL or self.id == DEFAULT_SENDER:
            return [self.id]
        return [self.id, DEFAULT_SENDER]

    def everything(self, preferences: Preferences, channel: Channel, *, wanted: bool) -> list[Choice]:
        """Turn a whole channel on or off for this sender, and leave it as it is for the others."""
        ids = self.ids_on(channel)
        own = [Choice(channel=channel, category=sender_key(one), wanted=wanted) for one in ids]
        if not self.others:
            stored = [one for one in own if one.category in preferences.categories]
            return [Choice(channel=channel, wanted=wanted), *stored]
        if not wanted or getattr(preferences, channel):
            return own
        # The channel was off for all senders, and the recipient only wants this one back.
        return [Choice(channel=channel, wanted=True, except_for=self.other_keys(channel)), *own]

    def other_keys(self, channel: Channel) -> tuple[str, ...]:
        """The keys in preferences of the senders that the switches for a channel are not about."""
        return tuple(map(sender_key, sorted(self.others.difference(self.ids_on(channel)))))


def frequencies(categories: Iterable[Category], submitted: Submitted) -> dict[str, Frequency | None]:
    """The frequencies that a recipient changed before saving, by category. None is the default."""
    changed = submitted.every - submitted.was
    return {
        category.id: every
        for category in categories
        for every in (None, *Frequency)
        if category.digest and switch_id(category, every) in changed
    }


def switch_id(category: Category, choice: Channel | Frequency | None) -> str:
    """The name of a switch or of a frequency in the form. Ids of categories never contain a slash."""
    return f"{category.id}/{choice or ''}"


def mute_id(mute: Mute) -> str:
    """The name of a mute in a form."""
    return f"{mute.category or ''}/{mute.channel or ''}/{mute.topic}"

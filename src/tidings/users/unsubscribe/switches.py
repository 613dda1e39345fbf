"""The switches of the preference centre: how they are shown, and the choices that turning them means."""

from collections.abc import Collection, Sequence

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.users import Category, Contact, Preferences
from tidings.contracts.users.consent import Obstacle, find_obstacle, find_refusal
from tidings.users.opt_outs.opt_ins import opt_in_to, unsubscribed_channels
from tidings.users.opt_outs.rules import Choice
from tidings.users.unsubscribe.rules import PageSender, Submitted, switch_id


class Switches(msgspec.Struct, frozen=True, kw_only=True):
    """A visitor's switches. Without a category, a switch is that of the whole channel.

    `contact` decides what arrives. `preferences` are those that a link to `address` can change.
    """

    contact: Contact
    preferences: Preferences
    address: str | None
    sender: PageSender

    def is_on(self, category: Category | None, channel: Channel) -> bool:
        """Whether nothing stops these notifications."""
        return self._find_refusal(self.contact, category, channel) is None

    def is_chosen(self, category: Category | None, channel: Channel) -> bool:
        """Whether the visitor's own choices allow these notifications."""
        alone = Contact(user_id=self.contact.user_id, preferences=self.preferences)
        return self._find_refusal(alone, category, channel) is None

    def is_locked(self, category: Category | None, channel: Channel) -> bool:
        """Whether an obstacle stops these notifications that the visitor cannot end."""
        obstacle = self._find_refusal(self.contact, category, channel)
        if obstacle is None or channel in unsubscribed_channels(self.contact, self.address):
            return False
        return obstacle.is_suppression or self.is_chosen(category, channel)

    def obstacle_on(self, channel: Channel) -> Obstacle | None:
        """The obstacle to a whole channel."""
        return find_obstacle(self.contact, None, channel, self.sender.id)

    def read_choices(
        self, sent: Submitted, channel: Channel, shown: Sequence[Category], known: Collection[Category]
    ) -> list[Choice]:
        """The choices in a saved form. A switch that was left as shown is not a choice.

        Turning on a channel alone brings back all its categories. If the visitor also turns on categories,
        or only those, the others stay off, as the page showed them.
        """
        optional = [one for one in shown if one.id in sent.shown and not one.required]
        turned = {one.id: self._read_switch(sent, one, channel) for one in optional}
        whole = self._read_switch(sent, None, channel)
        choices = [Choice(channel=channel, category=one) for one, to in turned.items() if to is False]
        if whole is False and self.sender.others:
            rest = [one for one in shown if not one.required and turned.get(one.id) is not False]
            return choices + self._leave_sender(channel, rest)
        wanted = [one for one, to in turned.items() if to]
        # An outdated page, which still showed the channel as on, must not end a later opt-out.
        if wanted and whole is not False and not sent.showed_on(channel):
            return choices + self._opt_in(wanted, channel, known)
        if whole is not None:
            choices += self.sender.everything(self.preferences, channel, wanted=whole)
        return choices + [Choice(channel=channel, category=one, wanted=True) for one in wanted]

    def _leave_sender(self, channel: Channel, rest: Sequence[Category]) -> list[Choice]:
        """Turn off one of several senders. The `rest` of its page must not come from another one either."""
        whole = self.sender.everything(self.preferences, channel, wanted=False)
        along_with = tuple(one.id for one in rest if one.wanted(self.preferences, channel))
        return [
            *(msgspec.structs.replace(one, along_with=along_with) for one in whole),
            *(Choice(channel=channel, category=one.id) for one in rest),
        ]

    def _opt_in(self, wanted: Collection[str], channel: Channel, known: Collection[Category]) -> list[Choice]:
        """Turn on categories. If the whole channel was off, other senders stay off too."""
        own = self.sender.ids_on(channel)
        others = self.sender.other_keys(channel)
        choices = [
            one for sender in own for one in opt_in_to(wanted, channel, self.preferences, known, sender)
        ]
        return [
            one if one.category else msgspec.structs.replace(one, except_for=one.except_for + others)
            for one in dict.fromkeys(choices)
        ]

    def _read_switch(self, sent: Submitted, category: Category | None, channel: Channel) -> bool | None:
        """The position to which the visitor turned a switch; None if it is as the page showed it."""
        name = switch_id(category, channel) if category else channel
        is_on = name in (sent.on if category else sent.channels)
        was_on = name in sent.was if sent.was else self.is_on(category, channel)
        return None if is_on == was_on else is_on

    def _find_refusal(self, contact: Contact, category: Category | None, channel: Channel) -> Obstacle | None:
        found = [find_refusal(contact, category, channel, sender) for sender in self.sender.ids_on(channel)]
        return found[0] if all(found) else None

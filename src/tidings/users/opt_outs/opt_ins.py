"""Opt-ins: the switches to turn so that a recipient gets the chosen categories, and no others."""

from collections.abc import Collection

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.users import Category, Contact, Preferences, SuppressionReason, sender_key
from tidings.users.opt_outs.rules import Choice, chosen


def opt_in_to(
    wanted: Collection[str],
    channel: Channel,
    held: Preferences,
    categories: Collection[Category],
    usual_sender: str,
) -> list[Choice]:
    """Turn on the `wanted` categories. If their channel or sender was off, its other categories stay off.

    `usual_sender` sends the categories that have no sender of their own.
    """
    choices = [Choice(channel=channel, category=one, wanted=True) for one in wanted]
    if not getattr(held, channel):
        choices.append(Choice(channel=channel, wanted=True, except_for=_other_ids(categories, wanted)))
    return choices + turn_on_senders(wanted, channel, held, categories, usual_sender)


def turn_on_senders(
    wanted: Collection[str],
    channel: Channel,
    held: Preferences,
    categories: Collection[Category],
    usual_sender: str,
) -> list[Choice]:
    """Turn on the senders of the `wanted` categories, for these categories alone."""
    choices = []
    senders = {one.sender or usual_sender for one in categories if one.id in wanted and not one.required}
    for sender in sorted(senders):
        if is_sender_off(held, sender, channel):
            others = _other_ids([one for one in categories if (one.sender or usual_sender) == sender], wanted)
            choices.append(
                Choice(channel=channel, category=sender_key(sender), wanted=True, except_for=others)
            )
    return choices


def is_sender_off(preferences: Preferences, sender: str, channel: Channel) -> bool:
    """Whether the sender's own switch is off, whatever that of the whole channel is."""
    return getattr(preferences.categories.get(sender_key(sender)), channel, None) is False


def channels_to(contact: Contact, address: str | None) -> list[Channel]:
    """The channels on which the user's notifications go to this address."""
    kinds = [kind for kind, own in contact.addresses.items() if kind.key(own) == kind.key(address or "")]
    return [channel for channel, one in CHANNELS.items() if one.address in kinds]


def unsubscribed_channels(contact: Contact, address: str | None) -> list[Channel]:
    """Those of these channels that a suppression stops which the owner of the address can end."""
    channels = channels_to(contact, address)
    return [one for one in channels if contact.suppression_on(one) is SuppressionReason.UNSUBSCRIBE]


def preferences_at(contact: Contact, address: str | None, own: Preferences) -> Preferences:
    """The preferences that the owner of an address can change; the user's `own` if the user has another.

    They include the opt-outs of an unconfirmed address, and an unsubscription as a channel that is off.
    """
    if not channels_to(contact, address):
        return own
    return chosen(
        contact.preferences, [Choice(channel=one) for one in unsubscribed_channels(contact, address)]
    )


def _other_ids(categories: Collection[Category], wanted: Collection[str]) -> tuple[str, ...]:
    return tuple(one.id for one in categories if not one.required and one.id not in wanted)

"""Decides whether users can get a notification, with the same rules as the channels when they send it."""

from typing import Literal

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.users import Category, Contact, SuppressionReason

Fate = Literal["reachable", "no_address", "suppressed", "opted_out"]


def fate_of(contact: Contact, category: Category, sender: str, channel: Channel) -> Fate:
    """Whether a notification of this category and sender can reach a user, or the first reason why not."""
    if not CHANNELS[channel].reaches(contact):
        return "no_address"
    listed = contact.suppression_on(channel)
    if listed and not (category.required and listed is SuppressionReason.UNSUBSCRIBE):
        return "suppressed"
    allowed = contact.preferences.allow(sender, channel) and category.wanted(contact.preferences, channel)
    return "reachable" if category.required or allowed else "opted_out"

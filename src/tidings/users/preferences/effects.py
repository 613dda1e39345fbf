"""The effect of the switches that a request turns on: the opt-outs that they end, and remaining obstacles."""

from collections.abc import Iterator, Mapping

from tidings.contracts.codes import Channel
from tidings.contracts.senders import choose_sender
from tidings.contracts.users import (
    Category,
    Contact,
    NewPreferences,
    Preferences,
    PreferencesPatch,
    is_sender_key,
    sender_key,
)
from tidings.contracts.users.consent import Obstacle, find_refusal
from tidings.contracts.warnings import RequestWarning
from tidings.kit.security.auth import Principal
from tidings.users.opt_outs.opt_ins import is_sender_off, turn_on_senders
from tidings.users.opt_outs.rules import Choice, choices_in, chosen


def usual_sender_of(caller: Principal) -> str:
    """The sender of a caller's notifications in categories that have no sender."""
    return choose_sender(None, None, caller.senders).id


def implied_choices(
    patch: PreferencesPatch, categories: Mapping[str, Category], usual_sender: str, held: Preferences
) -> list[Choice]:
    """The senders that a recipient turns on together with a channel or a category.

    The preference centre stores its switch for a channel as one for its sender, which an application's
    settings page does not show. A sender that the patch names stays as the patch says.
    """
    choices = []
    for channel in Channel:
        if getattr(patch, channel) is True and is_sender_off(held, usual_sender, channel):
            choices.append(Choice(channel=channel, category=sender_key(usual_sender), wanted=True))
        wanted = _keys_turned_on(patch, channel)
        choices += turn_on_senders(wanted, channel, chosen(held, choices), categories.values(), usual_sender)
    named = {one.switch for one in choices_in(patch)}
    return [one for one in choices if one.switch not in named]


def check_switches(
    sent: NewPreferences | PreferencesPatch,
    contact: Contact,
    categories: Mapping[str, Category],
    usual_sender: str,
    topic: str | None = None,
) -> Iterator[RequestWarning]:
    """A warning for each switch that a request turns on, and whose notifications are still stopped."""
    for channel in Channel:
        if getattr(sent, channel) is False:
            continue
        switches: list[tuple[str, Category | None, str]] = []
        if getattr(sent, channel) is True:
            switches.append((f"$.{channel}", None, usual_sender))
        for key in _keys_turned_on(sent, channel):
            field = f"$.categories['{key}'].{channel}"
            if is_sender_key(key):
                switches.append((field, None, key.removeprefix(sender_key(""))))
            elif key in categories:
                switches.append((field, categories[key], categories[key].sender or usual_sender))
        for field, category, sender in switches:
            if obstacle := find_refusal(contact, category, channel, sender, topic):
                yield warn_of_obstacle(field, obstacle)


def warn_of_obstacle(field: str, obstacle: Obstacle) -> RequestWarning:
    """The warning that a field of a request has no effect."""
    message = f"These notifications still do not arrive. {obstacle.message}"
    return RequestWarning(code="switch_without_effect", field=field, message=message)


def _keys_turned_on(sent: NewPreferences | PreferencesPatch, channel: Channel) -> list[str]:
    return [key for key, choice in (sent.categories or {}).items() if getattr(choice, channel, None) is True]

"""Rules for preferences, tested with generated ones."""

import msgspec
from hypothesis import given
from hypothesis import strategies as st

from tidings.contracts.codes import Channel
from tidings.contracts.users import (
    Category,
    NewPreferences,
    Preferences,
    StoredCap,
    StoredChoice,
    StoredQuietHours,
    Weekday,
)
from tidings.users.opt_outs.rules import switched
from tidings.users.preferences.rules import faults_of

KNOWN = ("news", "offers.daily", "security")
TIMES = st.builds("{:02}:{:02}".format, st.integers(0, 23), st.integers(0, 59))
CHANNELS = st.sampled_from(Channel)
CHOICES = st.builds(StoredChoice, email=st.none() | st.booleans(), push=st.none() | st.booleans())
CATEGORIES = st.builds(
    Category,
    id=st.sampled_from(KNOWN),
    name=st.just("A category"),
    required=st.booleans(),
    email=st.booleans(),
    push=st.booleans(),
)
PREFERENCES = st.builds(
    Preferences,
    email=st.booleans(),
    push=st.booleans(),
    categories=st.dictionaries(st.sampled_from([*KNOWN, "unknown"]), CHOICES),
    quiet_hours=st.lists(
        st.builds(
            StoredQuietHours,
            days=st.lists(st.sampled_from(Weekday), min_size=1, max_size=7).map(tuple),
            start=TIMES,
            end=TIMES,
            channels=st.lists(CHANNELS, min_size=1).map(tuple),
        ),
        max_size=3,
    ),
    frequency_caps=st.lists(
        st.builds(
            StoredCap,
            most=st.integers(0, 1_000),
            per=st.sampled_from(["hour", "day", "week"]),
            channel=st.none() | CHANNELS,
        ),
        max_size=3,
    ),
)


@given(preferences=PREFERENCES)
def test_preferences_survive_encoding(preferences: Preferences) -> None:
    """Preferences are the same after encoding and decoding, as either type."""
    written = msgspec.json.encode(preferences)
    assert msgspec.json.decode(written, type=Preferences) == preferences
    assert msgspec.json.encode(msgspec.json.decode(written, type=NewPreferences)) == written


@given(held=PREFERENCES, categories=st.lists(CATEGORIES))
def test_stored_preferences_are_always_valid(held: Preferences, categories: list[Category]) -> None:
    """Stored preferences can be written back, whatever has changed in categories and rules."""
    assert faults_of(held, held=held, categories={one.id: one for one in categories}) == []


@given(new=PREFERENCES, categories=st.lists(CATEGORIES, unique_by=lambda one: one.id))
def test_accepted_preferences_are_valid(new: Preferences, categories: list[Category]) -> None:
    """Each new choice is for an existing category, and no required one is off."""
    known = {one.id: one for one in categories}
    fields = {fault.field for fault in faults_of(new, held=Preferences(), categories=known)}
    for name, choice in new.categories.items():
        path = f"$.categories['{name}']"
        assert (path in fields) == (name not in known)
        for channel in Channel:
            refused = name in known and known[name].required and getattr(choice, channel) is False
            assert (f"{path}.{channel}" in fields) == refused


@given(preferences=PREFERENCES, category=CATEGORIES, channel=CHANNELS)
def test_order_of_preferences(preferences: Preferences, category: Category, channel: Channel) -> None:
    """Required categories come first, then the channel's switch, the user's choice and the default."""
    choice = getattr(preferences.categories.get(category.id), channel, None)
    by_choice = getattr(category, channel) if choice is None else choice
    expected = category.required or (getattr(preferences, channel) and by_choice)
    assert category.wanted(preferences, channel) is expected


@given(preferences=PREFERENCES, category=CATEGORIES, channel=CHANNELS, wanted=st.booleans())
def test_switch_changes_one_category(
    preferences: Preferences, category: Category, channel: Channel, *, wanted: bool
) -> None:
    """It affects this category on this channel, and nothing else."""
    after = switched(preferences, category.id, channel, wanted=wanted)
    channel_on = getattr(preferences, channel)
    assert category.wanted(after, channel) is (category.required or (wanted and channel_on))
    for name in (*KNOWN, "unknown"):
        for other in Channel:
            if (name, other) != (category.id, channel):
                ordinary = Category(id=name, name="A category")
                assert ordinary.wanted(after, other) == ordinary.wanted(preferences, other)
    assert switched(after, category.id, channel, wanted=wanted) == after


@given(preferences=PREFERENCES, category=CATEGORIES, channel=CHANNELS)
def test_channel_that_is_off(preferences: Preferences, category: Category, channel: Channel) -> None:
    """Only required categories are sent, and the choices are kept for later."""
    off = switched(preferences, None, channel, wanted=False)
    assert category.wanted(off, channel) is category.required
    assert off.categories == preferences.categories

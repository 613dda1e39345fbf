"""Validates preferences and merges changes into them."""

from collections.abc import Iterator, Mapping

import msgspec
from msgspec import structs

from tidings.contracts.codes import Channel
from tidings.contracts.digests import Frequency
from tidings.contracts.users import (
    Category,
    NewPreferences,
    Preferences,
    PreferencesPatch,
    StoredChoice,
    is_sender_key,
    never_end,
)
from tidings.kit.errors import FieldFault
from tidings.users.people.rules import merged

NAMED_CATEGORIES = 20
"""How many of the known categories an error lists."""


def faults_of(
    new: NewPreferences, *, held: NewPreferences, categories: Mapping[str, Category]
) -> list[FieldFault]:
    """Errors in preferences that would replace those `held`.

    Unchanged choices are never an error, even if their category was deleted or became required, or if such
    quiet hours are no longer allowed. Clients can therefore write back the preferences that they read, and an
    opt-out remains if a category is deleted and created again.
    """
    return [*_category_faults(new, held, categories), *_quiet_hours_faults(new, held)]


def adds_quiet_hours(new: NewPreferences, held: NewPreferences) -> bool:
    """Whether `new` has quiet hours that are not `held` already, in whichever order."""
    return not _quiet_periods(new) <= _quiet_periods(held)


def patched(held: Preferences, patch: PreferencesPatch) -> NewPreferences:
    """Preferences after applying a merge patch. They can have more categories than a request may name."""
    changed = merged(msgspec.to_builtins(held), msgspec.to_builtins(patch))
    return msgspec.convert(changed, Preferences)


def with_frequencies(held: Preferences, frequencies: Mapping[str, Frequency | None]) -> Preferences:
    """Preferences after choosing how often the digests of these categories come."""
    changed = {
        category: structs.replace(held.categories.get(category, StoredChoice()), every=every)
        for category, every in frequencies.items()
    }
    return structs.replace(held, categories=held.categories | changed)


def _category_faults(
    new: NewPreferences, held: NewPreferences, categories: Mapping[str, Category]
) -> Iterator[FieldFault]:
    for category_id, choice in new.categories.items():
        before = held.categories.get(category_id)
        if before is not None and structs.asdict(choice) == structs.asdict(before):
            continue
        field = f"$.categories['{category_id}']"
        category = categories.get(category_id)
        if category is None:
            yield FieldFault(field=field, message=_describe_unknown_key(category_id, categories))
            continue
        has_new_every = choice.every not in {None, before and before.every}
        if has_new_every and (category.required or is_sender_key(category_id)):
            message = "Senders and required categories have no digests"
            yield FieldFault(field=f"{field}.every", message=message)
        if category.required:
            for channel in Channel:
                if getattr(choice, channel) is False:
                    message = f"{category.name} ({category_id}) is required and cannot be turned off"
                    yield FieldFault(field=f"{field}.{channel}", message=message)


def _quiet_hours_faults(new: NewPreferences, held: NewPreferences) -> Iterator[FieldFault]:
    if not adds_quiet_hours(new, held):
        return
    hours = new.quiet_hours
    silent = [channel for channel in Channel if never_end(one for one in hours if one.apply_to(channel))]
    if silent:
        message = (
            f"These quiet hours leave no time in the week for {' and '.join(silent)}. To send nothing "
            "at all, turn the channel off"
        )
        yield FieldFault(field="$.quiet_hours", message=message)


def _quiet_periods(preferences: NewPreferences) -> set[tuple[str, ...]]:
    return {
        (one.start, one.end, day, channel)
        for one in preferences.quiet_hours
        for day in one.days
        for channel in one.channels
    }


def _describe_unknown_key(key: str, categories: Mapping[str, Category]) -> str:
    kind = "sender" if is_sender_key(key) else "category"
    ids = sorted(one for one in categories if is_sender_key(one) == is_sender_key(key))
    more = len(ids) - NAMED_CATEGORIES
    listed = ", ".join(ids[:NAMED_CATEGORIES]) + (f" and {more} more (GET /categories)" if more > 0 else "")
    return f"This {kind} does not exist. Use one of: {listed or 'none yet'}"

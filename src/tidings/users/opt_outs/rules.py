"""Opt-outs: their effect on the preferences that callers see, and the keys of their digests."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import datetime
from hashlib import sha256
from typing import Any

import msgspec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.decoding import convert
from tidings.contracts.definitions import AddressKind
from tidings.contracts.users import (
    ChannelChoicePatch,
    OptOut,
    Preferences,
    PreferencesPatch,
    PushToken,
    StoredChoice,
)
from tidings.kit.errors import Forbidden
from tidings.kit.security.auth import Principal

BLOCK_BYTES = 64
"""The block size of SHA-256, to which HMAC pads its key (RFC 2104)."""

DIGEST = """
    sha256(substr({pads}, 65)
        || sha256(substr({pads}, 1, 64) || convert_to(lower({address} collate "C"), 'UTF8')))
"""
"""HMAC-SHA256 of an address, calculated in PostgreSQL, so that a look-up of contacts stays one statement.

Only ASCII letters are converted to lower case, because `lower` treats others according to the database's
locale.
"""


class Choice(msgspec.Struct, frozen=True, kw_only=True):
    """A switch that a recipient turned, for a category or, without one, for the whole channel.

    An opt-in to a channel or a sender leaves the categories in `except_for` off.
    """

    channel: Channel
    category: str | None = None
    wanted: bool = False
    except_for: tuple[str, ...] = ()

    @property
    def switch(self) -> tuple[Channel, str | None]:
        """The channel and the category."""
        return self.channel, self.category


class _Row(msgspec.Struct, frozen=True):
    subject: str
    channel: Channel
    category: str | None
    said_at: datetime


def switched(
    preferences: Preferences, category: str | None, channel: Channel, *, wanted: bool | None
) -> Preferences:
    """The preferences after turning a category on one channel, or without a category the whole channel."""
    if category is None:
        return msgspec.structs.replace(preferences, **{channel: wanted})
    choice = preferences.categories.get(category, StoredChoice())
    turned = msgspec.structs.replace(choice, **{channel: wanted})
    return msgspec.structs.replace(preferences, categories={**preferences.categories, category: turned})


def chosen(preferences: Preferences, choices: Iterable[Choice]) -> Preferences:
    """The preferences after turning these switches."""
    for choice in choices:
        preferences = switched(preferences, choice.category, choice.channel, wanted=choice.wanted)
        for category in choice.except_for:
            preferences = switched(preferences, category, choice.channel, wanted=False)
    return preferences


def restore_switches(
    preferences: Preferences, earlier: Preferences, choices: Iterable[Choice]
) -> Preferences:
    """The preferences in which those switches of `choices` that are off have their `earlier` position."""
    for one in choices:
        if _position_of(one, preferences) is False:
            preferences = switched(preferences, one.category, one.channel, wanted=_position_of(one, earlier))
    return preferences


def _position_of(choice: Choice, preferences: Preferences) -> bool | None:
    part = preferences.categories.get(choice.category) if choice.category else preferences
    return getattr(part, choice.channel, None)


def staying_with(kind: AddressKind, choices: Iterable[Choice]) -> list[Choice]:
    """The choices that apply to all users who share an address of this kind.

    Colleagues may share a phone, so an opt-out from emails does not apply to everyone with the same number.
    """
    return [one for one in choices if kind.is_personal or CHANNELS[one.channel].address is kind]


def off_at_addresses(preferences: Preferences, kinds: Collection[str | None]) -> list[Choice]:
    """The switches that are off on the channels for these kinds of address."""
    return [
        Choice(channel=channel, category=category)
        for category, part in [(None, preferences), *preferences.categories.items()]
        for channel in Channel
        if (kind := CHANNELS[channel].single_kind) and kind.name in kinds and getattr(part, channel) is False
    ]


def choices_in(patch: PreferencesPatch) -> list[Choice]:
    """The switches that a patch turns. Null removes a choice, including an opt-out."""
    default = ChannelChoicePatch(**dict.fromkeys(Channel))
    kinds = patch.categories or {}
    parts = [(None, patch), *((category, choice or default) for category, choice in kinds.items())]
    return [
        Choice(channel=channel, category=category, wanted=value is not False)
        for category, part in parts
        for channel in Channel
        if (value := getattr(part, channel)) is not msgspec.UNSET
    ]


def opt_outs(found: Sequence[Mapping[str, Any]], devices: Collection[str]) -> list[OptOut]:
    """A user's opt-outs, from their rows. `devices`: the digests of the user's push tokens, in hex.

    An opt-out from a device only counts if all devices of the user have it. The device may have belonged to
    another user, whose other devices have no opt-out.
    """
    rows = convert(found, list[_Row])
    by_device = Counter((row.channel, row.category) for row in rows if row.subject in devices)
    own = [(row.channel, row.category) for row in rows if row.subject not in devices]
    everywhere = [switch for switch, count in by_device.items() if count == len(devices)]
    since: dict[tuple[Channel, str | None], datetime] = {}
    for row in rows:
        switch = (row.channel, row.category)
        since[switch] = min(row.said_at, since.get(switch, row.said_at))
    return [
        OptOut(channel=channel, category=category, since=since[channel, category])
        for channel, category in sorted({*own, *everywhere}, key=str)
    ]


def refusals(found: Sequence[Mapping[str, Any]], devices: Collection[str]) -> list[Choice]:
    """The opt-outs as turned switches."""
    return [Choice(channel=one.channel, category=one.category) for one in opt_outs(found, devices)]


def with_opt_outs(
    preferences: Preferences, refused: Sequence[Mapping[str, Any]], devices: Iterable[PushToken]
) -> Preferences:
    """The preferences of a user with these devices, with everything turned off that they opted out of."""
    return chosen(preferences, refusals(refused, digests_of(devices))) if refused else preferences


def digests_of(devices: Iterable[PushToken]) -> set[str]:
    """The digests that identify devices in opt-outs."""
    return {sha256(device.token.encode()).hexdigest() for device in devices}


def padded_keys(secret: str) -> bytes:
    """The inner and the outer padded key for a service secret, one after the other."""
    # A derived key (RFC 5869), because the secret also signs tokens and links.
    key = HKDF(algorithm=SHA256(), length=32, salt=None, info=b"tidings opt-outs").derive(secret.encode())
    block = key.ljust(BLOCK_BYTES, b"\0")
    return bytes(byte ^ 0x36 for byte in block) + bytes(byte ^ 0x5C for byte in block)


def refuse_test_key(caller: Principal) -> None:
    """Check that the caller can change a recipient's own choices.

    Raises:
        Forbidden: `live_key_required`.
    """
    if caller.sandbox:
        message = (
            "A test key and its tokens cannot choose for a recipient, because the choice would also "
            "apply to live notifications. Use a live key"
        )
        raise Forbidden(message, code="live_key_required")

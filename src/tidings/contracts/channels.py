"""The channels and their kinds of address, and the types with a switch or a setting for each channel."""

from collections.abc import Mapping
from typing import Annotated, Final

import msgspec
from msgspec import UNSET, Meta, UnsetType

from tidings.contracts import chat, email, inbox, push, sms
from tidings.contracts.base import Incoming
from tidings.contracts.codes import Channel
from tidings.contracts.definitions import AddressKind, ChannelDefinition
from tidings.kit.settings import StorageSettings

CHANNELS: Final[Mapping[Channel, ChannelDefinition]] = {
    Channel.EMAIL: email.DEFINITION,
    Channel.PUSH: push.DEFINITION,
    Channel.INBOX: inbox.DEFINITION,
    Channel.SMS: sms.DEFINITION,
    Channel.CHAT: chat.DEFINITION,
}
OPTIONAL_SERVICES: Final = (*(str(channel) for channel in CHANNELS if channel.is_optional), "outbox")
"""The services that TIDINGS_OPTIONAL_SERVICES turns on."""

SINGLE_KINDS: Final = tuple(dict.fromkeys(one.single_kind for one in CHANNELS.values() if one.single_kind))
"""The kinds of address of which a user has at most one. An earlier kind comes first in identifying a user."""
SINGLE_FIELDS: Final = tuple(kind.name for kind in SINGLE_KINDS)
ADDRESS_KINDS: Final = (*SINGLE_KINDS, push.DEVICE, chat.DESTINATION)
"""The kinds of address that the suppression list can contain."""
MISSING_ADDRESS: Final = frozenset(one.address.missing for one in CHANNELS.values() if one.address)
"""The reasons for a failure if a user has no address on the channel."""


def kind_of(text: str) -> AddressKind | None:
    """The kind of address that a typed text is meant as; None if it is not meant as an address."""
    # Email addresses come last, because any text with an `@` matches them.
    return next((kind for kind in reversed(SINGLE_KINDS) if kind.matches(text)), None)


def channels_with(kind: AddressKind) -> list[Channel]:
    """The channels that send to this kind of address."""
    return [channel for channel, one in CHANNELS.items() if one.address is kind]


class WithAddresses:
    """Base of structs with a field for each single kind of address."""

    __slots__ = ()

    @property
    def addresses(self) -> dict[AddressKind, str]:
        """The addresses that are set, in the order of their kinds."""
        return {kind: one for kind in SINGLE_KINDS if (one := getattr(self, kind.name)) is not None}

    @property
    def address(self) -> str | None:
        """The first address that is set."""
        return next(iter(self.addresses.values()), None)


class ChannelSwitches(msgspec.Struct, frozen=True, kw_only=True):
    """One switch for each channel, on by default."""

    email: bool = True
    push: bool = True
    inbox: bool = True
    sms: bool = True
    chat: bool = True


class ChannelChoice(Incoming, frozen=True, kw_only=True):
    """A choice for each channel. `null` selects the default."""

    email: bool | None = None
    push: bool | None = None
    inbox: bool | None = None
    sms: bool | None = None
    chat: bool | None = None


class ChannelChoicePatch(Incoming, frozen=True, kw_only=True):
    """Changes to the choice for each channel.

    Channels that you leave out do not change. `null` selects the default.
    """

    email: bool | UnsetType | None = UNSET
    push: bool | UnsetType | None = UNSET
    inbox: bool | UnsetType | None = UNSET
    sms: bool | UnsetType | None = UNSET
    chat: bool | UnsetType | None = UNSET


def _service_url(service: str, example: str) -> Meta:
    description = f"the {service} service; without it, this channel is neither offered nor accepted"
    return Meta(description=description, examples=[example])


class OptionalChannelSettings(StorageSettings, frozen=True, kw_only=True):
    """Settings of the services that must know which optional channels the installation has."""

    inbox_url: Annotated[str, _service_url("inbox", "http://inbox:8007")] | None = None
    sms_url: Annotated[str, _service_url("SMS", "http://sms:8008")] | None = None
    chat_url: Annotated[str, _service_url("chat", "http://chat:8010")] | None = None

    @property
    def channels(self) -> tuple[Channel, ...]:
        """The channels of this installation."""
        return tuple(one for one in Channel if not one.is_optional or getattr(self, f"{one}_url"))

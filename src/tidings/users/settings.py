from email.utils import parseaddr
from typing import Annotated

from msgspec import Meta

from tidings.contracts.codes import Channel
from tidings.kit.phone_numbers import unknown_country
from tidings.kit.settings import SHARED, CacheUrl, GatewayUrl, Port, SettingsError, StorageSettings


class UsersSettings(StorageSettings, frozen=True, kw_only=True):
    """Settings of the user service."""

    port: Port = 8001
    cache_url: CacheUrl
    gateway_url: GatewayUrl | None = None
    sender: (
        Annotated[
            str,
            Meta(
                description="sender that the pages for recipients show: a name, or the sender of emails",
                examples=["Example Ltd", "Example <hello@example.com>"],
            ),
        ]
        | None
    ) = None
    inbox_url: (
        Annotated[
            str,
            Meta(
                description="the inbox service; without it, recipients cannot choose what they get in the "
                "in-app inbox",
                examples=["http://inbox:8007"],
                extra=SHARED,
            ),
        ]
        | None
    ) = None
    sms_url: (
        Annotated[
            str,
            Meta(
                description="the SMS service; without it, recipients cannot choose what they get as text "
                "messages",
                examples=["http://sms:8008"],
                extra=SHARED,
            ),
        ]
        | None
    ) = None
    phone_country: (
        Annotated[
            str,
            Meta(
                description="country of phone numbers without a country code (ISO 3166-1); if it is not set, "
                "such numbers are rejected",
                examples=["GB"],
            ),
        ]
        | None
    ) = None
    max_devices: Annotated[
        int,
        Meta(
            ge=1,
            le=1_000,
            description="how many devices a user can have; if there are more, those that registered "
            "least recently are removed",
            examples=["500"],
        ),
    ] = 500
    retention_days: Annotated[
        int,
        Meta(
            ge=0,
            le=36_500,
            description="days for which removed devices and replies to text messages are kept; "
            "0: permanently",
            examples=["90"],
        ),
    ] = 90

    def __post_init__(self) -> None:
        """Check the country of phone numbers.

        Raises:
            SettingsError: it does not exist.
        """
        if unknown := unknown_country([self.phone_country] if self.phone_country else []):
            fault = f"TIDINGS_USERS_PHONE_COUNTRY is malformed: {unknown}"
            raise SettingsError(f"The user service cannot start.\n  {fault}")

    @property
    def channels(self) -> tuple[Channel, ...]:
        """The channels of this installation. Optional ones need an address here."""
        return tuple(one for one in Channel if not one.is_optional or getattr(self, f"{one}_url", None))

    @property
    def sender_name(self) -> str | None:
        """The sender's name; without a name, the address."""
        name, address = parseaddr(self.sender or "")
        return (name or address if "@" in address else self.sender) or None

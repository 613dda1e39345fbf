"""The fields that every provider of text messages has, and the choice of the sender that phones show."""

from typing import Annotated

import msgspec
from msgspec import Meta

from tidings.contracts.senders import SmsOrigin, SmsOrigins
from tidings.delivery.providers_file import ProviderConfig
from tidings.kit.formats.phone_numbers import country_of, mainland_of
from tidings.sms.composed_sms import OutboundSms

DEFAULT = "default"
"""The key for all countries without their own."""
AdvertisingSender = Annotated[
    str, Meta(pattern=r"^(\+?[0-9]{3,15}|MG[0-9a-fA-F]{32}|pool-[0-9a-z]+|(?=.*[A-Za-z]).{1,11})$")
]
"""A number, a messaging service of Twilio, a pool of AWS, or a name."""


class SmsProviderFields(ProviderConfig, frozen=True, kw_only=True):
    """The further fields that every SMS provider has."""

    from_: SmsOrigin | SmsOrigins = msgspec.field(default_factory=dict, name="from")
    """The number or name that phones show: `"+15551234567"`, or one for each country, as in `{US =
    "+15551234567", default = "Example"}`.
    """
    marketing_from: SmsOrigin | SmsOrigins = {}
    """Replaces `from` in the category `marketing`. Its senders count as `advertising_from`, unless `from`
    contains them too. Twilio's `messaging_service_sid` does not apply to them.
    """
    advertising_from: list[AdvertisingSender] = []
    """Your numbers, names, AWS pools or Twilio messaging services that never send required categories, so
    that a STOP to one of them does not stop one-time codes. This field selects no sender. To advertise in a
    category other than `marketing`, give the category a named sender, and list the sender's number here. If
    the sender is an AWS phone pool, also list each of its numbers.
    """

    @property
    def origins(self) -> SmsOrigins:
        """The senders by country."""
        return _by_country(self.from_)

    @property
    def marketing_origins(self) -> SmsOrigins:
        """The senders of the category `marketing` by country."""
        return _by_country(self.marketing_from)

    @property
    def origins_by_field(self) -> dict[str, SmsOrigins]:
        """Both tables of senders, by their names in the providers file."""
        return {"from": self.origins, "marketing_from": self.marketing_origins}

    @property
    def marketing_senders(self) -> list[str]:
        """The senders in `marketing_from` that send nothing else."""
        return [one for one in self.marketing_origins.values() if one not in self.origins.values()]

    @property
    def advertising_senders(self) -> list[str]:
        """All senders that never send required categories."""
        return [*self.advertising_from, *self.marketing_senders]

    @property
    def service(self) -> str | None:
        """The provider's id for the group of senders through which all text messages go, if there is one."""
        return None


def origin_of(outbound: OutboundSms, config: SmsProviderFields) -> str | None:
    """The sender that the phone shows: the named sender's, or else the provider's; None if neither has one.

    Within each, the recipient's country comes first, then its mainland, then the default.
    """
    country = country_of(outbound.target) or DEFAULT
    marketing = config.marketing_origins if outbound.content.is_marketing else {}
    for origins in (outbound.content.origins, marketing, config.origins):
        if found := origins.get(country) or origins.get(mainland_of(country)) or origins.get(DEFAULT):
            return found
    return None


def _by_country(senders: str | SmsOrigins) -> SmsOrigins:
    return {DEFAULT: senders} if isinstance(senders, str) else senders

"""Settings of the SMS service."""

import os
from functools import partial
from pathlib import Path
from typing import Annotated

from msgspec import Meta, ValidationError, convert

from tidings.contracts.codes import Channel
from tidings.delivery.providers.plugins.config import load_config
from tidings.delivery.providers_file import (
    Providers,
    name_providers,
    read_file_setting,
    read_providers,
    simulator_concerns,
)
from tidings.delivery.settings import ChannelSettings
from tidings.kit.formats.phone_numbers import unknown_country
from tidings.kit.memory_files import name_file
from tidings.kit.settings import CannotStart, Port, SettingsError, about
from tidings.sms.limits import COUNTRIES_IN_FILE, COUNTRIES_VARIABLE, SmsLimits
from tidings.sms.providers.config import DEFAULT, SmsProviderFields
from tidings.sms.providers.registry import SMS_KINDS

Country = Annotated[str, Meta(pattern=r"^[A-Z]{2}(?!\n)$")]


class SmsSettings(ChannelSettings, frozen=True, kw_only=True):
    """Settings for sending text messages."""

    port: Port = 8008
    providers_file: Annotated[
        str,
        about(
            "TOML file with the providers of text messages, as in docs/sms.md",
            "/etc/tidings/sms-providers.toml",
        ),
    ]

    countries: Annotated[
        tuple[Country, ...],
        about(
            "countries to which text messages are sent without a daily limit (ISO 3166-1); "
            "required in production, unless the providers file has `countries`",
            "GB,IE",
        ),
    ] = ()
    other_countries_per_day: Annotated[
        int,
        about("how many text messages within a day are sent to all other countries together", "100", ge=0),
    ] = 100
    number_per_hour: Annotated[
        int, about("how many text messages a phone number gets within an hour", "5", ge=1)
    ] = 5

    def __post_init__(self) -> None:
        """Check the countries, in the setting and in the providers file.

        Raises:
            SettingsError: one does not exist, both places have a list, or neither has one in production.
        """
        refuse_two_lists(self.countries, self.providers_file)
        in_file = _read_countries(self.providers_file)
        if unknown := unknown_country(self.countries):
            fault = f"TIDINGS_SMS_COUNTRIES is malformed: {unknown}"
        elif self.environment == "production" and not (self.countries or in_file):
            fault = (
                "TIDINGS_SMS_COUNTRIES is not set. List the countries of your users, for example GB,IE, "
                f'or begin {name_file(self.providers_file)} with countries = ["GB", "IE"]'
            )
        else:
            return
        raise CannotStart("SMS", fault)

    def limits(self) -> SmsLimits:
        """The limits for each country and number. Without the setting, the providers file lists countries."""
        countries = self.countries or _read_countries(self.providers_file)
        listed_in = COUNTRIES_VARIABLE if self.countries else COUNTRIES_IN_FILE
        return SmsLimits(countries, self.other_countries_per_day, self.number_per_hour, listed_in)

    def concerns(self) -> dict[str, str]:
        return {**super().concerns(), **simulator_concerns(self.providers())}

    def providers(self) -> Providers:
        """The providers from the providers file.

        Raises:
            SettingsError: the file cannot be read, or is malformed.
        """
        plugins = partial(load_config, Channel.SMS, SmsProviderFields)
        providers = read_providers(
            Path(self.providers_file), SMS_KINDS.config_type, plugins=plugins, settings=["countries"]
        )
        for name, config in providers.configs.items():
            if not isinstance(config, SmsProviderFields):
                continue
            for field, origins in config.origins_by_field.items():
                if unknown := unknown_country(country for country in origins if country != DEFAULT):
                    setting = f"`{field}` in the table `[providers.{name}]`"
                    raise SettingsError(
                        f"{name_providers(self.providers_file)} is malformed: {setting}: {unknown}"
                    )
        return providers


def refuse_two_lists(countries: tuple[str, ...], providers_file: str) -> None:
    """Raise `CannotStart` if the providers file lists countries beside those of the setting."""
    if countries and _read_countries(providers_file):
        fault = f"{COUNTRIES_VARIABLE} and {COUNTRIES_IN_FILE} are both set. Leave one of them out"
        raise CannotStart("SMS", fault)


def _read_countries(providers_file: str) -> tuple[str, ...]:
    if not os.path.isfile(providers_file):  # noqa: PTH113 - that may raise errors
        return ()
    written = read_file_setting(Path(providers_file), "countries") or ()
    try:
        codes = convert(written.split(",") if isinstance(written, str) else written, list[str])
        countries = tuple(code.strip().upper() for code in codes)
        fault = unknown_country(countries)
    except ValidationError:
        fault = 'write a list, for example ["GB", "IE"]'
    if fault:
        raise SettingsError(f"{name_providers(providers_file)} is malformed: `countries`: {fault}")
    return countries

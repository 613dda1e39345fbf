"""Settings of the SMS service, and the senders in its providers file."""

from uuid import uuid4

import pytest

from support.outbound_messages import new_message, parcel_of
from tidings.contracts.codes import Channel
from tidings.contracts.sms import RenderedSms
from tidings.kit.settings import SettingsError, load_settings
from tidings.sms.composed_sms import ComposedSms
from tidings.sms.providers.config import origin_of
from tidings.sms.settings import SmsSettings

REQUIRED = {
    "TIDINGS_SERVICE_SECRET": uuid4().hex,
    "TIDINGS_BROKER_URL": "amqp://mq",
    "TIDINGS_CACHE_URL": "redis://c",
    "TIDINGS_USERS_URL": "http://users",
    "TIDINGS_TEMPLATES_URL": "http://templates",
    "TIDINGS_SMS_COUNTRIES": "GB,IE",
}


@pytest.fixture
def settings_with(tmp_path):
    """The settings with this providers file."""

    def load(file, **environ):
        path = tmp_path / "providers.toml"
        path.write_text(file)
        return load_settings(
            SmsSettings, "sms", {**REQUIRED, "TIDINGS_SMS_PROVIDERS_FILE": str(path), **environ}
        )

    return load


def test_missing_providers_file_names_the_manual():
    """The error leads to the page with an example of the file."""
    with pytest.raises(SettingsError, match=r"PROVIDERS_FILE is not set.*docs/sms\.md"):
        load_settings(SmsSettings, "sms", REQUIRED)


@pytest.mark.parametrize(
    ("countries", "message"),
    [("", "TIDINGS_SMS_COUNTRIES is not set"), ("UK", "UK is not the code of a country. The code of the")],
)
def test_countries_are_required_in_production(settings_with, countries, message):
    """Without valid countries, the service does not start."""
    with pytest.raises(SettingsError, match=message):
        settings_with("", TIDINGS_SMS_COUNTRIES=countries)


@pytest.mark.parametrize("written", ['["GB", "IE"]', '"gb, ie"'])
def test_countries_in_the_providers_file(settings_with, written):
    """The providers file may list the countries, unless the variable does."""
    file = f'countries = {written}\n[providers.own]\nkind = "console"\nfrom = "Shop"'
    settings = settings_with(file, TIDINGS_SMS_COUNTRIES="")
    assert (settings.limits().countries, list(settings.providers().configs)) == (("GB", "IE"), ["own"])
    with pytest.raises(SettingsError, match="TIDINGS_SMS_COUNTRIES and `countries` in the providers file"):
        settings_with(file, TIDINGS_SMS_COUNTRIES="FR")


def test_place_of_the_countries(settings_with):
    """Remedies name the list that is in use."""
    in_file = settings_with('countries = ["GB"]', TIDINGS_SMS_COUNTRIES="")
    assert in_file.limits().listed_in == "`countries` in the providers file"
    assert settings_with("").limits().listed_in == "TIDINGS_SMS_COUNTRIES"


@pytest.mark.parametrize(
    ("file", "message"),
    [
        ('countries = ["UK"]', "`countries`: UK is not the code of a country"),
        ("countries = 44", "`countries`: write a list"),
        ('[providers.own]\nkind = "console"\ncountries = ["GB"]', "move it to the first line"),
    ],
)
def test_wrong_countries_in_the_providers_file(settings_with, file, message):
    """The error names the file's mistake, instead of the variable."""
    with pytest.raises(SettingsError, match=message):
        settings_with(file, TIDINGS_SMS_COUNTRIES="")


def test_countries_are_optional_in_development(settings_with):
    """Text messages to all countries then share the daily limit."""
    limits = settings_with("", TIDINGS_SMS_COUNTRIES="", TIDINGS_ENVIRONMENT="development").limits()
    assert (limits.countries, limits.other_countries_per_day) == ((), 100)


@pytest.mark.parametrize(
    ("named", "configured", "phone", "origin"),
    [
        ({}, '"+15551234567"', "+447900900123", "+15551234567"),
        ({}, '{GB = "Example", default = "+15551234567"}', "+447900900123", "Example"),
        ({}, '{GB = "Example", default = "+15551234567"}', "+12025550123", "+15551234567"),
        ({}, '{GB = "Example"}', "+12025550123", None),
        ({"GB": "Shop"}, '{GB = "Example", US = "+15551234567"}', "+447900900123", "Shop"),
        ({"GB": "Shop"}, '{GB = "Example", US = "+15551234567"}', "+12025550123", "+15551234567"),
        ({"default": "Shop"}, '{GB = "Example"}', "+447900900123", "Shop"),
        ({}, '{default = "Example"}', "+881612345678", "Example"),
    ],
)
def test_sender_by_country(settings_with, named, configured, phone, origin):
    """The named sender comes before the provider's, and the country before the default."""
    file = f'[providers.own]\nkind = "console"\nfrom = {configured}'
    config = settings_with(file).providers().configs["own"]
    content = ComposedSms(RenderedSms(text="Hello"), origins=named)
    assert origin_of(parcel_of(new_message(Channel.SMS), content, phone), config) == origin


@pytest.mark.parametrize(
    ("named", "phone", "origin"),
    [
        ({}, "+12025550123", "+15557654321"),
        ({}, "+447900900123", "Example"),
        ({"US": "1234"}, "+12025550123", "1234"),
    ],
)
def test_sender_of_marketing(settings_with, named, phone, origin):
    """`marketing_from` comes after the named sender, and before `from`. A sender in both also sends codes."""
    senders = 'from = "Example"\nmarketing_from = {US = "+15557654321", IE = "Example"}'
    config = settings_with(f'[providers.own]\nkind = "console"\n{senders}').providers().configs["own"]
    content = ComposedSms(RenderedSms(text="Hello"), origins=named, is_marketing=True)
    assert origin_of(parcel_of(new_message(Channel.SMS), content, phone), config) == origin
    assert config.advertising_senders == ["+15557654321"]


@pytest.mark.parametrize("field", ["from", "marketing_from"])
def test_unknown_country_in_providers_file(settings_with, field):
    """The error names the place."""
    file = f'[providers.own]\nkind = "console"\n{field} = {{UK = "Example"}}'
    with pytest.raises(SettingsError, match=rf"`{field}`.*providers\.own.*UK is not the code of a country"):
        settings_with(file).providers()

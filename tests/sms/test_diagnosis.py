"""Checks of the senders of text messages."""

import json

import pytest

from support.answering import answering, http
from tidings.client.http import ServiceHttp, open_session
from tidings.contracts.codes import Priority
from tidings.delivery.providers_file import providers_in_order
from tidings.kit.diagnosis.incidents import MANY
from tidings.sms.diagnosis import UnlistedCountries, origin_checks, sender_checks
from tidings.sms.providers.console import SmsConsoleConfig


@pytest.mark.parametrize(
    ("origins", "countries", "subjects"),
    [
        ("Example", ["GB"], []),
        ("Example", ["GB", "US"], ["US"]),
        ("Example", ["CA", "US"], ["CA", "US"]),
        ({"US": "+15551234567", "default": "Example"}, ["CA", "US"], ["CA"]),
        ({"GB": "Example"}, ["US"], []),
        ("MG9752274e9e519418a7406176694466fa", ["US"], []),
        ("12345", ["US"], []),
    ],
)
async def test_warning_about_names_as_senders(origins, countries, subjects):
    """There is a warning for each listed country whose networks reject text messages from a name."""
    providers = providers_in_order({"own": SmsConsoleConfig(from_=origins)})
    findings = [one for look in origin_checks(providers, countries) for one in await look.examine()]
    assert [one.detail.split()[2] for one in findings] == subjects


@pytest.mark.parametrize(
    ("countries", "subjects"), [(["GB"], []), (["GB", "US"], ["sender shop"])], ids=["no", "yes"]
)
async def test_warning_about_names_of_named_senders(countries, subjects):
    """Named senders replace the providers' own, so there is the same warning for them."""
    senders = [
        {
            "id": "bank",
            "address": "a@bank.example",
            "name": "Bank",
            "sms": {"US": "+1555", "default": "Bank"},
        },
        {"id": "mail", "address": "a@mail.example", "name": "Only for emails"},
        {"id": "shop", "address": "a@shop.example", "name": "Shop", "sms": {"default": "Shop"}},
    ]
    async with answering(http(200, json.dumps({"senders": senders}))) as users, open_session() as session:
        looks = sender_checks(ServiceHttp(session, users.url, lambda: "token"), countries)
        findings = [one for look in looks for one in await look.examine()]
        users.answer = http(503)
        assert [one for look in looks for one in await look.examine()] == []
    assert [one.subject for one in findings] == subjects


async def test_finding_about_unlisted_countries():
    """Suppressed text messages are a warning that names their countries, and an error with many codes."""
    countries = UnlistedCountries("TIDINGS_SMS_COUNTRIES")
    countries.turned_away(None, Priority.CRITICAL)
    assert await countries.check.examine() == []
    countries.turned_away("FR", Priority.BULK)
    assert [one.severity for one in await countries.check.examine()] == ["warning"]
    for _ in range(MANY):
        countries.turned_away("DE", Priority.CRITICAL)
    (found,) = await countries.check.examine()
    assert (found.severity, f"DE: {MANY} within a day" in found.detail) == ("error", True)
    assert "add DE, FR to TIDINGS_SMS_COUNTRIES" in found.remedy

"""Checks the countries of text messages: some are not allowed, and some deliver none from a name."""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial
from typing import Final

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.codes import Priority
from tidings.contracts.senders import MAX_SENDERS, Senders, fault_of_origin
from tidings.delivery.providers_file import Providers
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.diagnosis.incidents import ENDS, MANY, Incidents
from tidings.sms.providers.aws.provider import AwsSmsConfig
from tidings.sms.providers.config import DEFAULT, SmsProviderFields

# https://docs.aws.amazon.com/sms-voice/latest/userguide/sender-id.html
WITHOUT_NAMES: Final = ("CA", "CN", "US")
_NAME: Final = re.compile(r"(?=.*[A-Za-z])[A-Za-z0-9 ]{1,11}")
"""Ids of number pools are longer."""
MAX_NAMED: Final = 5


class UnlistedCountries:
    """The text messages that this process has suppressed within a day because of their country."""

    def __init__(self, listed_in: str) -> None:
        self._listed_in = listed_in
        self._every = Incidents()
        self._critical = Incidents()
        self.check = DiagnosticCheck(
            Subject(Area.SETTINGS, "SMS countries"), self._examine_countries, quick=True
        )

    def turned_away(self, country: str | None, priority: Priority) -> None:
        """Count a suppressed text message. Satellite phones have no country that could be listed."""
        if country is not None:
            self._every.note(country)
            if priority is Priority.CRITICAL:
                self._critical.note(country)

    async def _examine_countries(self) -> Iterable[Finding]:
        countries = self._every.recent()[:MAX_NAMED]
        if not countries:
            return []
        critical = sum(one.count for one in self._critical.recent())
        each = "; ".join(f"{one.kind}: {one.summary}" for one in countries)
        detail = f"Text messages were not sent, because their country is not listed ({each})"
        if critical:
            detail += f". Critical ones, such as one-time codes: {critical:,}"
        names = ", ".join(one.kind for one in countries)
        remedy = (
            f"If you have users there, add {names} to {self._listed_in} and restart the SMS service. "
            f"Otherwise check your forms for abuse. {ENDS}"
        )
        subject = self.check.subject
        return [(subject.error if critical >= MANY else subject.warning)(detail, remedy)]


def origin_checks(providers: Providers, countries: Collection[str]) -> Sequence[DiagnosticCheck]:
    """A check for each provider that sends to such a country, or whose name cannot be used."""

    async def examine(subject: Subject, config: SmsProviderFields) -> Iterable[Finding]:
        findings: list[Finding] = []
        for field, origins in config.origins_by_field.items():
            setting = f"`{field}` in the providers file"
            faults = [subject.warning(fault, f"Change {setting}") for fault in _faults_in(config, origins)]
            findings += faults or _names_in(origins, countries, subject, setting)
        return findings

    return [
        DiagnosticCheck(subject := Subject(Area.PROVIDERS, name), partial(examine, subject, config))
        for name, config in providers.configs.items()
        if isinstance(config, SmsProviderFields)
        and (
            _without_names(countries)
            or any(_faults_in(config, origins) for origins in config.origins_by_field.values())
        )
    ]


def _faults_in(config: SmsProviderFields, by_country: Mapping[str, str]) -> list[str]:
    origins = by_country.values()
    faults = [f"`{one}`: {fault}" for one in origins if (fault := fault_of_origin(one))]
    if isinstance(config, AwsSmsConfig):
        faults += [f"`{one}`: AWS allows no spaces in a sender" for one in origins if " " in one]
    return faults


def sender_checks(users: ServiceHttp, countries: Collection[str]) -> Sequence[DiagnosticCheck]:
    """A check of the senders in the user service, if text messages are sent to such a country."""

    async def examine() -> Iterable[Finding]:
        try:
            found = await users.read(Senders, "/senders", params={"limit": str(MAX_SENDERS)})
        except RemoteProblem, RemoteUnavailable:
            return []  # the findings about the user service say why
        return [
            finding
            for sender in found.senders
            for finding in _names_in(
                sender.sms, countries, Subject(Area.SETTINGS, f"sender {sender.id}"), "`sms` of the sender"
            )
        ]

    check = DiagnosticCheck(Subject(Area.SETTINGS, "senders of text messages"), examine)
    return [check] if _without_names(countries) else []


def _without_names(countries: Collection[str]) -> Sequence[str]:
    return [country for country in WITHOUT_NAMES if country in countries]


def _names_in(
    origins: Mapping[str, str], countries: Collection[str], subject: Subject, setting: str
) -> Iterable[Finding]:
    """A warning for each country that would get text messages from a name."""
    return [
        subject.warning(
            f"Networks in {country} do not deliver text messages from a name, such as {origin}",
            f"Add one of your numbers for {country} to {setting}",
        )
        for country in _without_names(countries)
        if (origin := origins.get(country) or origins.get(DEFAULT)) and _NAME.fullmatch(origin)
    ]

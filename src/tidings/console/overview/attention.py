"""The list of problems that need attention, each with a link to the right page."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from urllib.parse import urlencode

from tidings.console.dead_letters.causes import DeadLetterCause, causes_of
from tidings.console.dead_letters.words import cause_of
from tidings.console.layout.measures import COMPLAINED
from tidings.console.layout.words import is_written, listed, plural
from tidings.console.overview.spans import PERIODS
from tidings.contracts.broadcasts import PAUSED_SUBJECT
from tidings.contracts.callbacks import ENDPOINT_SUBJECT, CallbackEndpoint, EndpointState
from tidings.contracts.channels import MISSING_ADDRESS
from tidings.contracts.codes import Reason
from tidings.contracts.dead_letters import DeadLetterGroups
from tidings.contracts.providers import ProviderStates
from tidings.contracts.results import Results
from tidings.kit.diagnosis.findings import Area, Diagnosis, Severity
from tidings.kit.postgres.connection_limit import SHORTAGE_SUBJECT

OF_PROVIDER: Final = "A provider has a problem"
_PAGES: Final = {Area.DNS: "/domains"}
_HEADINGS: Final = {
    Area.SERVICES: "A service of Tidings has a problem",
    Area.SETTINGS: "A setting is wrong",
    Area.DATABASE: "The database has a problem",
    Area.BROKER: "The message broker has a problem",
    Area.CACHE: "Redis has a problem",
    Area.CLOCKS: "The clock of a machine is wrong",
    Area.DNS: "An email domain has a problem",
    Area.PROVIDERS: OF_PROVIDER,
}
"""Headings that everyone understands. The finding itself is below, for operators."""
_ORDINARY: Final = {*MISSING_ADDRESS, Reason.RECIPIENT_REFUSED}
"""Reasons that concern single people, not the installation."""
_OF_TEMPLATES: Final = {Reason.RENDER_FAILED, Reason.UNKNOWN_TEMPLATE, Reason.TEMPLATE_LACKS_CHANNEL}
_TECHNICAL: Final = {Area.SERVICES, Area.DATABASE, Area.BROKER, Area.CACHE, Area.PROVIDERS}
"""The areas whose findings can quote the error of a server or a library."""
MAX_NAMED: Final = 2


@dataclass(frozen=True, slots=True)
class AttentionItem:
    """One problem with its link and details. `bad`: it is urgent. `count` is its number of dead letters.

    `provider` names the provider or endpoint that has the problem. `technical` is folded away, because it
    can quote the error of a library or a server.
    """

    words: str
    link: str | None = None
    detail: str = ""
    since: datetime | None = None
    bad: bool = True
    count: int = 0
    provider: str | None = None
    technical: str = ""


UNCHECKED: Final = AttentionItem("A provider could not be checked")
"""This is not listed, but keeps the page from saying that all is well."""


def of_diagnosis(diagnosis: Diagnosis) -> Iterable[AttentionItem]:
    """The doctor's errors and warnings, each with its remedy."""
    for one in diagnosis.findings:
        if one.subject.startswith(PAUSED_SUBJECT):
            link = f"/broadcasts/{one.subject.removeprefix(PAUSED_SUBJECT)}"
            yield AttentionItem("A broadcast is paused", link=link, detail=one.detail, bad=False)
        elif one.subject.startswith(ENDPOINT_SUBJECT):
            yield AttentionItem(
                f"The {one.subject} is failing", detail=one.detail, bad=False, provider=one.subject
            )
        elif one.severity in {Severity.ERROR, Severity.WARNING}:
            is_technical = one.area in _TECHNICAL and one.subject != SHORTAGE_SUBJECT
            text = ". ".join(filter(None, (one.detail, one.remedy)))
            yield AttentionItem(
                _HEADINGS[one.area],
                link=_PAGES.get(one.area),
                detail=one.subject if is_technical else f"{one.subject}: {text}",
                bad=one.severity is Severity.ERROR,
                provider=one.subject if one.area is Area.PROVIDERS else None,
                technical=text if is_technical else "",
            )
        elif one.severity is Severity.UNKNOWN and one.area is Area.PROVIDERS:
            yield UNCHECKED


def in_order(items: Iterable[AttentionItem]) -> list[AttentionItem]:
    """The urgent problems first. A provider is listed once, with the link to its state."""
    every = list(items)
    paused = {one.provider for one in every if one.provider and one.link}
    return sorted(
        (one for one in every if one.link or one.provider not in paused), key=lambda one: not one.bad
    )


def of_providers(states: ProviderStates) -> Iterable[AttentionItem]:
    """Providers that have a problem, each with its last response."""
    for one in (provider for channel in states.channels for provider in channel.providers):
        if one.problem:
            words = f"The {one.channel} provider {one.name} {one.problem}"
            yield AttentionItem(
                words, link="/providers", bad=one.is_urgent, provider=one.name, technical=one.detail or ""
            )


def of_dead_letters(
    found: DeadLetterGroups, typed: Mapping[str, str], *, most: int
) -> Iterable[AttentionItem]:
    """The most common causes first. Missing addresses are one line, and not urgent. Bounces are left out.

    `typed` is the filter that found them. The links have it too, so that they list what was counted.
    """
    causes = causes_of(found.groups, typed, whole=not found.more)
    every = f"/dead-letters?{urlencode(typed)}"
    urgent = [one for one in causes if one.reason not in _ORDINARY]
    for one in urgent[:most]:
        yield AttentionItem(
            plural(one.count, "dead letter") + _templates_of(one),
            link=f"/dead-letters?{one.query}" if one.query else every,
            detail=_explain_cause(one),
            since=one.last_at,
            count=0 if found.more else one.count,
            technical="" if one.reason in _OF_TEMPLATES else one.words,
        )
    if count := sum(one.count for one in causes if one.reason in MISSING_ADDRESS):
        detail = "These users have no address or device for the channel"
        yield AttentionItem(plural(count, "dead letter"), link=every, detail=detail, bad=False)
    if found.more or len(urgent) > most:
        others = 0 if found.more else sum(one.count for one in urgent[most:])
        yield AttentionItem("Dead letters with other causes", link=every, count=others, bad=bool(urgent))


def _templates_of(cause: DeadLetterCause) -> str:
    """The templates to correct, as the end of a heading. Empty if the cause is not in a template."""
    names = sorted({one.template_id for one in cause.groups if one.template_id})
    names = [name for name in names if not is_written(name)]
    if cause.reason not in _OF_TEMPLATES or not names:
        return ""
    if len(names) > MAX_NAMED:
        return f" from {names[0]} and {len(names) - 1} other templates"
    return f" from the template{'s' if names[1:] else ''} {listed(names)}"


def _explain_cause(cause: DeadLetterCause) -> str:
    if cause.reason in _OF_TEMPLATES:
        return ": ".join(filter(None, (cause_of(cause.reason).happened, cause.words)))
    return cause_of(cause.reason).happened


def of_complaints(by_period: Mapping[str, Results]) -> Iterable[AttentionItem]:
    """Spam reports that stand out in Results. If they do in several periods, the first urgent one counts."""
    found = [
        AttentionItem(
            f"{plural(one.counts.complained, 'spam report')} in the last {PERIODS[period].words}",
            link=f"/results?period={period}&measure={COMPLAINED.name}",
            detail=f"That is {reading.value} of the sent emails. Gmail and Yahoo filter or reject emails "
            f"from {one.complaint_limits.critical:.1%}",
            bad=reading.tone == "bad",
        )
        for period, one in by_period.items()
        if (reading := COMPLAINED.read(one, one.complaint_limits)).tone
    ]
    return in_order(found)[:1]


def of_endpoints(endpoints: Iterable[CallbackEndpoint]) -> Iterable[AttentionItem]:
    """Callback endpoints that are failing, or that Tidings has stopped."""
    for one in endpoints:
        health = one.health
        if health.since:
            is_stopped = health.state is EndpointState.STOPPED
            yield AttentionItem(
                f"A callback endpoint {f'was {one.status} by Tidings' if is_stopped else 'is failing'}",
                link="/callbacks",
                detail=f"{one.host}: {health.cause}",
                since=health.since,
                bad=is_stopped,
                provider=ENDPOINT_SUBJECT + one.host,
            )

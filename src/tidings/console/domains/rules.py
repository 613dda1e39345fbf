"""Sorts the findings of a diagnosis for the page."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Final

from tidings.console.layout.words import StateLabel, listed
from tidings.kit.diagnosis.findings import Area, DnsRecord, Finding, Severity

TITLES: Final = {"MX": "Return path"}
PURPOSES: Final = {
    "SPF": "Lists the servers that may send emails for your domain.",
    "DKIM": "Lets receivers check the signature of your emails.",
    "DMARC": "Tells receivers what to do with forged emails from your domain.",
    "MX": "Returns bounced emails to you.",
}
RECORD_MARKS: Final = {
    Severity.ERROR: StateLabel("Missing", "✕", "bad"),
    Severity.WARNING: StateLabel("Could be better", "!", "late"),
    Severity.UNKNOWN: StateLabel("Unknown", "?", "open"),
    Severity.OK: StateLabel("Correct", "✓", "good"),
}
MARKS: Final = {
    Severity.ERROR: StateLabel("Error", "✕", "bad"),
    Severity.WARNING: StateLabel("Warning", "!", "late"),
    Severity.UNKNOWN: StateLabel("Unknown", "?", "open"),
    Severity.OK: StateLabel("OK", "✓", "good"),
}
SILENT: Final = "Could not check: the DNS is not responding."
MAX_NAMED: Final = 3
AREAS: Final = {Area.DNS: "DNS"}


@dataclass(frozen=True, slots=True)
class AreaFindings:
    """The findings in one area, the worst first."""

    name: str
    findings: Sequence[Finding]


def records_in(findings: Sequence[Finding]) -> list[Finding]:
    """The findings about DNS records, in the order in which you set up a domain."""
    order = list(PURPOSES)
    found = [(one.record, one) for one in findings if one.record is not None]
    several = _are_of_several_domains([record for record, _ in found])
    found.sort(key=lambda one: (domain_of(one[0]) if several else "", order.index(one[0].kind)))
    return [finding for _, finding in found]


def titles_of(records: Sequence[Finding]) -> list[str]:
    """The heading of each record. With several domains, it contains the domain."""
    shown = [one.record for one in records if one.record is not None]
    several = _are_of_several_domains(shown)
    titles = [TITLES.get(record.kind, record.kind) for record in shown]
    return [
        f"{title} of {domain_of(record)}" if several else title
        for title, record in zip(titles, shown, strict=True)
    ]


def domain_of(record: DnsRecord) -> str:
    """The domain that a record is for, without the labels that DKIM and DMARC put in front."""
    return record.name.rpartition("._domainkey.")[2].removeprefix("_dmarc.")


def mark_of(finding: Finding) -> StateLabel:
    if finding.severity is Severity.ERROR and finding.record and finding.record.found:
        return StateLabel("Incorrect", "✕", "bad")
    return RECORD_MARKS[finding.severity]


def summarise_domain(findings: Sequence[Finding]) -> str:
    """Whether the domain is set up, in one sentence."""
    records = records_in(findings)
    if not records:
        return _without_records(findings)
    several = _are_of_several_domains([one.record for one in records if one.record])
    if wrong := _name_records(records, Severity.ERROR, several=several):
        whose = "Some domains are" if several else "Your domain is"
        return f"{whose} not set up yet. Fix the DNS records {wrong}."
    if all(one.severity is Severity.UNKNOWN for one in records):
        return SILENT
    if unknown := _name_records(records, Severity.UNKNOWN, several=several):
        return f"Could not check the DNS records {unknown}."
    set_up = "Your domains are set up" if several else "Your domain is set up"
    if better := _name_records(records, Severity.WARNING, several=several):
        return f"{set_up}, but you can improve the records {better}."
    return f"{set_up}. All records are correct."


def areas_of(findings: Sequence[Finding], *, faults: bool) -> list[AreaFindings]:
    """All other findings by area: first the areas with problems, the worst one at the top."""
    chosen = [one for one in findings if one.record is None and (one.severity is not Severity.OK) is faults]
    areas = [
        AreaFindings(AREAS.get(area, area.capitalize()), list(group))
        for area, group in groupby(chosen, key=lambda one: one.area)
    ]
    severities = list(MARKS)
    return sorted(areas, key=lambda one: severities.index(one.findings[0].severity))


def _without_records(findings: Sequence[Finding]) -> str:
    example = next((one.subject for one in findings if one.area is Area.DNS), None)
    if example is None:
        return "Could not check: the email service is not responding."
    return f"You have not set up a domain yet. Emails are sent from the example domain {example}."


def _are_of_several_domains(records: Sequence[DnsRecord]) -> bool:
    """Whether a kind of record appears twice. A single domain can have another one for its return path."""
    return len({record.kind for record in records}) < len(records)


def _name_records(records: Sequence[Finding], severity: Severity, *, several: bool) -> str:
    """The records with this severity: "for SPF and DKIM", or with `several` domains "of example.com"."""
    found = [one.record for one in records if one.record and one.severity is severity]
    if not found:
        return ""
    if not several:
        return f"for {listed('the return path' if one.kind == 'MX' else one.kind for one in found)}"
    names = list(dict.fromkeys(map(domain_of, found)))
    more = len(names) - MAX_NAMED
    return f"of {listed([*names[:MAX_NAMED], f'{more} more'] if more > 0 else names)}"

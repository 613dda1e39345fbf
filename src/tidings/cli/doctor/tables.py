"""Prints a diagnosis."""

from collections import Counter
from itertools import groupby

from tidings.cli.output import Style, out
from tidings.kit.diagnosis.findings import Area, Diagnosis, Finding, Severity

_STYLES: dict[Severity, Style] = {
    Severity.OK: "green",
    Severity.UNKNOWN: "cyan",
    Severity.WARNING: "yellow",
    Severity.ERROR: "red",
}
_CODES = {Severity.OK: 0, Severity.UNKNOWN: 0, Severity.WARNING: 1, Severity.ERROR: 2}
_WIDTH = max(map(len, Severity))


def exit_code(diagnosis: Diagnosis) -> int:
    return _CODES[diagnosis.severity]


def show_diagnosis(diagnosis: Diagnosis) -> None:
    """Print all findings by area, each with its remedy, and their number.

    If services disagree about a subject, each finding names its service.
    """
    times = Counter((one.area, one.subject) for one in diagnosis.findings)
    for area, findings in groupby(diagnosis.findings, key=lambda one: one.area):
        out("DNS" if area is Area.DNS else area.capitalize())
        for one in findings:
            whose = one.processes or (one.services if times[area, one.subject] > 1 else ())
            _show_finding(one, whose=f" ({', '.join(whose)})" if whose else "")
        out("")
    numbers = Counter(one.severity for one in diagnosis.findings)
    out(", ".join(f"{numbers[severity]} {severity}" for severity in reversed(Severity) if numbers[severity]))


def _show_finding(one: Finding, *, whose: str) -> None:
    out(f"  {one.severity:<{_WIDTH}}  {one.subject}{whose}: {one.detail}", style=_STYLES[one.severity])
    if one.remedy:
        out(f"  {'':<{_WIDTH}}  {one.remedy}. See {one.docs}")

"""Checks settings that are only wrong in production."""

from collections.abc import Awaitable, Callable, Iterable, Mapping

from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject

_GRAVE = frozenset({"service_secret", "public_url", "sender", "simulator"})
"""If these are wrong, messages do not arrive, their links do not work, or they can be forged."""


def settings_check(checks: Mapping[str, Callable[[], Awaitable[None]]]) -> DiagnosticCheck:
    """Build the diagnostic check that reports settings which are unfit for production.

    Each of `checks` raises an error if it finds a problem. The last sentence of the error's message is shown
    as the remedy.
    """
    subject = Subject(Area.SETTINGS, "production")

    async def examine() -> Iterable[Finding]:
        found = [
            finding for name, check in checks.items() if (finding := await _run_setting_check(name, check))
        ]
        return found or [subject.ok("No wrong settings found")]

    return DiagnosticCheck(subject, examine, quick=True, asks_server=True)


def fault_and_remedy(message: str) -> tuple[str, str]:
    """The problem with a setting, and what to do. The latter is the last sentence of the error."""
    fault, _, remedy = " ".join(message.split()).rpartition(". ")
    if not fault:
        remedy = "Correct this setting (address, login and name), and start the service again"
    return fault or message, remedy


async def _run_setting_check(name: str, check: Callable[[], Awaitable[None]]) -> Finding | None:
    try:
        await check()
    except ValueError as concern:
        detail, remedy = fault_and_remedy(str(concern))
        subject = Subject(Area.SETTINGS, name)
        return (subject.error if name in _GRAVE else subject.warning)(detail, remedy)
    return None

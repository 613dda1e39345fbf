"""Checks templates for problems."""

import re
from collections.abc import Iterable, Sequence
from typing import Final

from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.templates.catalogue.store import TemplateStore

MAX_NAMED: Final = 10
_SECRET: Final = re.compile(
    r"(?:^|_)(?:otp|passcode|password|magic_link|(?:login|reset|sign_?in|verification)_(?:code|link|token|url))$"
)
_MAYBE_SECRET: Final = re.compile(r"(?:^|_)(?:code|link|pin|token|url)$")
_OPENS_ACCOUNTS: Final = re.compile(r"2fa|activat|code|log-?in|magic|mfa|otp|passw|reset|sign-?in|verif")

_REMEDY: Final = (
    "In the schema, mark these variables with `writeOnly: true`, or with `false` if they are not secret. Then"
    " publish the templates"
)
_EXPIRY_REMEDY: Final = (
    "Run `tidings templates pull`, add a line such as `expires_after: {minutes: valid_minutes}` to each"
    ' template.yaml, and run `tidings templates push`. Or set "Expires after" in the console\'s editor'
)


def secret_variables_check(store: TemplateStore) -> DiagnosticCheck:
    """A check for templates that contain codes or sign-in links, but whose schema marks no secrets."""
    subject = Subject(Area.SETTINGS, "secret variables")

    async def examine() -> Iterable[Finding]:
        unmarked = await store.without_secrets()
        found = [name for name, variables in unmarked.items() if _lets_someone_in(name, variables)]
        if not found:
            return [subject.ok("Templates mark their codes and links as secret")]
        message = f"Everyone who may read notifications can read the codes or links of {_listed(found)}"
        return [subject.warning(message, _REMEDY)]

    return DiagnosticCheck(subject, examine)


def expiry_check(store: TemplateStore) -> DiagnosticCheck:
    """A check for templates that have secret variables, but no expiry."""
    subject = Subject(Area.SETTINGS, "expiry of codes")

    async def examine() -> Iterable[Finding]:
        found = await store.without_expiry()
        if not found:
            return [subject.ok("Templates with secret variables have an expiry")]
        message = f"After a delay, codes or links that no longer work can be sent by {_listed(found)}"
        return [subject.warning(message, _EXPIRY_REMEDY)]

    return DiagnosticCheck(subject, examine)


def _listed(template_ids: Sequence[str]) -> str:
    more = len(template_ids) - MAX_NAMED
    return ", ".join(template_ids[:MAX_NAMED]) + (f" and {more} more" if more > 0 else "")


def _lets_someone_in(template_id: str, variables: Iterable[str]) -> bool:
    opens = _OPENS_ACCOUNTS.search(template_id) is not None
    return any(_SECRET.search(name) or (opens and _MAYBE_SECRET.search(name)) for name in variables)

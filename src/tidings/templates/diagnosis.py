"""Checks templates for problems."""

from collections.abc import Iterable, Sequence
from typing import Final

from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.errors import Unprocessable
from tidings.rendering.lint.secret_names import (
    CLEAR_NAMES,
    CODE_TEMPLATES,
    POSSIBLE_SIGN_IN_TEMPLATES,
    SIGN_IN_TEMPLATES,
)
from tidings.templates.catalogue.store import TemplateStore
from tidings.templates.previews.secrets import unmarked_secrets
from tidings.templates.processes import TemplateProcesses

MAX_NAMED: Final = 10
_SUSPECT_IDS: Final = f"{SIGN_IN_TEMPLATES}|{POSSIBLE_SIGN_IN_TEMPLATES}|{CODE_TEMPLATES}"
_SUSPECT_WORDS: Final = CLEAR_NAMES.replace("_?", "[._]?")
"""Only templates with such an id or word are parsed, because an installation can have thousands."""

_REMEDY: Final = (
    "In the schema, mark these variables with `writeOnly: true`, or with `false` if they are not secret. Then"
    " publish the templates"
)
_EXPIRY_REMEDY: Final = (
    "Run `tidings templates pull`, add a line such as `expires_after: {minutes: valid_minutes}` to each"
    ' template.yaml, and run `tidings templates push`. Or set "Expires after" in the console\'s editor'
)


def secret_variables_check(store: TemplateStore, processes: TemplateProcesses) -> DiagnosticCheck:
    """A check for templates that contain codes or sign-in links which their schema does not mark."""
    subject = Subject(Area.SETTINGS, "secret variables")
    verdicts = dict[tuple[str, int], bool]()  # versions never change

    async def has_unmarked_secrets(template_id: str, version: int) -> bool:
        template = await store.compiled(template_id, version)
        try:
            return template is not None and bool(await processes.run(unmarked_secrets, template))
        except Unprocessable:  # one costly template must not hide the others
            return False

    async def examine() -> Iterable[Finding]:
        suspects = await store.matching(ids=_SUSPECT_IDS, words=_SUSPECT_WORDS)
        for suspect in suspects:
            if suspect not in verdicts:
                verdicts[suspect] = await has_unmarked_secrets(*suspect)
        found = [template_id for template_id, version in suspects if verdicts[template_id, version]]
        if not found:
            return [subject.ok("Templates mark their codes and links as secret")]
        template_ids = _format_template_ids(found)
        message = f"Everyone who may read notifications can read the codes or links of {template_ids}"
        return [subject.warning(message, _REMEDY)]

    return DiagnosticCheck(subject, examine)


def expiry_check(store: TemplateStore) -> DiagnosticCheck:
    """A check for templates that have secret variables, but no expiry."""
    subject = Subject(Area.SETTINGS, "expiry of codes")

    async def examine() -> Iterable[Finding]:
        found = await store.without_expiry()
        if not found:
            return [subject.ok("Templates with secret variables have an expiry")]
        message = (
            f"After a delay, codes or links that no longer work can be sent by {_format_template_ids(found)}"
        )
        return [subject.warning(message, _EXPIRY_REMEDY)]

    return DiagnosticCheck(subject, examine)


def _format_template_ids(template_ids: Sequence[str]) -> str:
    more = len(template_ids) - MAX_NAMED
    return ", ".join(template_ids[:MAX_NAMED]) + (f" and {more} more" if more > 0 else "")

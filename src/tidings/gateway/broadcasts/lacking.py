"""Finds the details of `person` that a template needs, and warns about recipients who lack them."""

from collections.abc import Iterator, Mapping
from typing import Final

from tidings.contracts.audiences import MAX_DETAILS
from tidings.contracts.codes import Channel
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.warnings import RequestWarning
from tidings.rendering.readings import details_used

_NULLABLE: Final = {"name", "locale", "external_id"}
"""Details that are null, and not missing, for users without them."""


def details_in(template: CompiledTemplate, channel: Channel) -> dict[str, bool]:
    """The details that a template reads, and whether it needs each: some field has no fallback for it."""
    forms = [form for local in template.forms.values() if (form := local.on(channel))]
    needs: dict[str, bool] = {}
    for source in (source for form in forms for source in form.fields().values()):
        uses = details_used(source)
        allowed = {
            one.name for one in uses if one.allows_missing or (one.allows_null and one.name in _NULLABLE)
        }
        for use in uses:
            needs[use.name] = needs.get(use.name, False) or use.name not in allowed
    return dict(list(needs.items())[:MAX_DETAILS])


def lack_warnings(
    needs: Mapping[str, bool], lacking: Mapping[str, int], recipients: int
) -> Iterator[RequestWarning]:
    """A warning for each detail that some recipients lack and the template needs, or that all lack."""
    for name, count in lacking.items():
        if needs[name]:
            message = (
                f"{count:,} of {recipients:,} recipients {'has' if count == 1 else 'have'} no value for "
                f"`person.{name}`, so their notifications fail or show a placeholder such as NULL. Write "
                f'`person.{name} | default("…")` in the template'
            )
        elif count == recipients and name not in _NULLABLE:
            message = (
                f"No recipient has a value for `person.{name}`, so all get the default. Check its spelling"
            )
        else:
            continue
        yield RequestWarning(code="missing_value", field="$.notification.template_id", message=message)

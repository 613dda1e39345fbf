"""Finds out who has turned off the channel or the category of a skipped notification."""

from dataclasses import dataclass
from datetime import datetime
from typing import Final

from tidings.console.audit.words import who
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import optional
from tidings.contracts.codes import Step, Verdict
from tidings.contracts.explaining import Explanation
from tidings.contracts.notifications import Notification
from tidings.contracts.scopes import Scope
from tidings.contracts.stored_details import TURNED_OFF, describe_switch
from tidings.kit.audit.entries import AuditEntries

MAX_CHANGES: Final = 200


@dataclass(frozen=True, slots=True)
class SwitchChange:
    """The colleague or API key that has turned off a switch, and when."""

    who: str
    at: datetime


async def find_switch_change(
    context: RequestContext, one: Notification, explained: Explanation
) -> SwitchChange | None:
    """The change that has stopped a notification; None for an opt-out, or if the audit log does not say."""
    stop = next((event for event in one.timeline if (event.detail or "").startswith(TURNED_OFF)), None)
    switch = _name_switch(one, explained)
    if stop is None or switch is None or not context.may(Scope.AUDIT_LOG_READ):
        return None
    changes = context.tidings.audit_log.find("users", action="preferences.changed", subject=one.user_id)
    page = await optional(changes.page(limit=MAX_CHANGES), AuditEntries(entries=[]))
    for entry in page.entries:
        if entry.at <= stop.at and switch in entry.detail.get("turned_off", ()):
            return SwitchChange(who(entry.actor, page.names), entry.at)
    return None


def _name_switch(one: Notification, explained: Explanation) -> str | None:
    """The audit log's name for the switch of a category or of a whole channel."""
    stops = {step.step: step.detail for step in explained.steps if step.verdict is Verdict.STOPPED}
    if category := stops.get(Step.CATEGORY_PREFERENCE):
        return describe_switch(category, one.channel)
    return describe_switch(None, one.channel) if stops.get(Step.CHANNEL_PREFERENCE) == one.channel else None

"""The draft of a broadcast: the values in its form, which has three steps."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta, timezone, tzinfo
from typing import Any, Final

from tidings.console.broadcasts.words import LATE, LATE_EFFECTS
from tidings.console.layout import datetimes
from tidings.console.layout.forms import Form
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import or_none
from tidings.console.sending.draft import NotificationDraft
from tidings.console.sending.draft import draft_of as notification_draft
from tidings.console.variables.typed import JSON, ROOT
from tidings.contracts.audiences import Audience
from tidings.contracts.broadcasts import (
    MOST_PER_SECOND,
    PERSON,
    BroadcastNotification,
    LateRecipients,
    NewBroadcast,
    OncePer,
)
from tidings.contracts.email import EmailOptions
from tidings.contracts.scopes import Scope
from tidings.kit.ids import now

STEPS: Final = ("who", "what", "when", "check")
"""The last one is the confirmation."""
FIELDS: Final = {
    "who": ("audience", "name"),
    "when": ("start", "time", "late", "speed", "personal"),
    "check": ("sure",),
}
"""The fields of each step. All others belong to "what"."""
ALWAYS: Final = ("do", "step", "key")
PASSED: Final = "This time has passed. Choose a later one"
AUDIENCES: Final = 200
"""The number of audiences to choose from. If there are more, people can also type an id."""
FIRST_ZONE: Final = timezone(timedelta(hours=14))
LAST_ZONE: Final = timezone(timedelta(hours=-12))
"""The time zones in which each day begins first and last."""
FILLED_IN: Final = f"{ROOT}.{PERSON}"
"""The variable that Tidings fills in for each recipient."""


@dataclass(frozen=True, slots=True)
class BroadcastDraft:
    """The typed values. `content` is the notification, with the recipient of a test.

    The keys of `faults` are form fields, or the paths of variables.
    """

    form: Form
    content: NotificationDraft
    audiences: Sequence[Audience] = ()
    more_audiences: bool = True
    send_at: datetime | None = None
    send_at_local: datetime | None = None
    faults: Mapping[str, str] = field(default_factory=dict)

    @property
    def missing(self) -> dict[str, str]:
        """The required variables that are still empty."""
        empty = (name.removesuffix(JSON) for name in self.content.missing)
        return {name: "Fill in this field" for name in empty if not _filled_in(name)}

    def late_note(self, own_zone: tzinfo) -> str:
        """A sentence about recipients whose local time has already passed, if there can be any."""
        effect = LATE_EFFECTS.get(self.form.text("late"))
        if not effect or self.send_at_local is None or not _has_passed(self.send_at_local, FIRST_ZONE):
            return ""
        where = "your time zone" if _has_passed(self.send_at_local, own_zone) else "some time zones"
        return f"This time has already passed in {where}. People for whom it has passed {effect}."

    @property
    def per_second(self) -> int | None:
        return self.form.number("speed") or None

    def faults_at(self, step: str) -> dict[str, str]:
        """The errors and missing values at a step."""
        match step:
            case "who":
                return {} if self.form.text("audience").strip() else {"audience": "Choose an audience"}
            case "what":
                if self.content.template is None:
                    return {"template": "Choose a template"}
                return {**self.content.faults, **self.missing}
            case "when":
                return dict(self.faults)
        return {}

    def notification(self) -> BroadcastNotification:
        """The notification that everyone gets."""
        variables = {name: value for name, value in self.content.variables.items() if name != PERSON}
        sender = self.content.sender
        return BroadcastNotification(
            channel=self.content.channel,
            template_id=self.content.template_id,
            variables=variables,
            email=EmailOptions(sender=sender) if sender else None,
        )

    def request(self, *, confirm_required: bool) -> NewBroadcast:
        """The broadcast to send. Its key prevents a second one after two clicks."""
        late = self.form.text("late")
        return NewBroadcast(
            request_id=f"console-{self.content.key}",
            name=self.form.text("name").strip() or None,
            audience=self.form.text("audience").strip(),
            notification=self.notification(),
            send_at=self.send_at,
            send_at_local=self.send_at_local,
            late=LateRecipients(late) if self.send_at_local else None,
            per_second=self.per_second,
            once_per=OncePer.PERSON if self.form.text("personal") else OncePer.ADDRESS,
            confirm_required=confirm_required,
        )


async def draft_of(context: RequestContext, form: Form) -> BroadcastDraft:
    """The values in a form or an address."""
    (audiences, more), content = await asyncio.gather(_audiences(context), notification_draft(context, form))
    members = {name: one for name, one in content.shape.members.items() if name != PERSON}
    content = replace(content, shape=replace(content.shape, members=members))
    draft = BroadcastDraft(form, content, audiences, more)
    return _timed(draft, context)


def _timed(draft: BroadcastDraft, context: RequestContext) -> BroadcastDraft:
    """The draft with its start and speed, or what is wrong with them."""
    form, faults, times = draft.form, dict[str, str](), dict[str, Any]()
    start = form.text("start")
    if start in {"at", "local"}:
        try:
            if start == "at":
                times["send_at"] = datetimes.typed(form.text("time"), context.zone)
            else:
                times["send_at_local"] = datetime.fromisoformat(form.text("time").strip()).replace(
                    tzinfo=None
                )
        except ValueError:
            faults["time"] = "Enter a time such as 2027-01-31T09:00"
        if times.get("send_at") and times["send_at"] < now():
            faults["time"] = PASSED
        if times.get("send_at_local") and _has_passed(times["send_at_local"], LAST_ZONE):
            faults["time"] = PASSED
        if start == "local" and form.text("late") not in LATE:
            faults["late"] = "Choose what to do in this case"
    elif form.text("time"):
        faults["time"] = "Choose above in which time zone this is, or clear this field"
    speed = form.text("speed").strip()
    if speed and not 1 <= (form.number("speed") or 0) <= MOST_PER_SECOND:
        faults["speed"] = f"Enter a whole number from 1 to {MOST_PER_SECOND:,}, or leave the field empty"
    return replace(draft, faults=faults, **times)


def _has_passed(local: datetime, zone: tzinfo) -> bool:
    return local.replace(tzinfo=zone) < now()


def place_of(field: str) -> tuple[str, str]:
    """The step and the form field for the JSONPath in an error of the API."""
    if field.startswith("$.notification"):
        inner = "$" + field.removeprefix("$.notification")
        names = {"$.template_id": "template", "$.email.sender": "sender"}
        return "what", names.get(inner, inner)
    name = field.removeprefix("$.")
    if name in FIELDS["who"]:
        return "who", name
    return "when", {"per_second": "speed", "late": "late"}.get(name, "time")


def belongs_to(name: str, step: str) -> bool:
    """Whether the page of a step shows a field. The other fields are hidden in its form."""
    if name in ALWAYS:
        return True
    owner = next((one for one, names in FIELDS.items() if name in names), "what")
    return owner == step


def _filled_in(name: str) -> bool:
    return name == FILLED_IN or name.startswith((f"{FILLED_IN}.", f"{FILLED_IN}["))


async def _audiences(context: RequestContext) -> tuple[Sequence[Audience], bool]:
    """The audiences to choose from, and whether there are more."""
    if context.may(Scope.USERS_READ):
        page = await or_none(context.tidings.audiences.find().page(limit=AUDIENCES))
        if page is not None:
            return page.audiences, page.next_cursor is not None
    return (), True

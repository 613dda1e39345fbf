"""The values in the form of a new broadcast, which has three steps."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta, timezone, tzinfo
from typing import Any, Final

from tidings.console.broadcasts.content import BroadcastContent, content_field, content_of
from tidings.console.broadcasts.pace import PACE_FIELDS, TypedPace, pace_of
from tidings.console.broadcasts.words import LATE, LATE_EFFECTS
from tidings.console.layout import datetimes
from tidings.console.layout.forms import Form
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import or_none
from tidings.contracts.audiences import Audience
from tidings.contracts.broadcasts import LateRecipients, NewBroadcast, OncePer
from tidings.contracts.scopes import Scope
from tidings.kit.ids import now

STEPS: Final = ("who", "what", "when", "check")
"""The last one is the confirmation."""
FIELDS: Final = {
    "who": ("audience", "name", "include_one_off"),
    "when": ("start", "time", "late", "time_zone", "personal", *PACE_FIELDS.values()),
    "check": ("sure", "seen"),
}
"""The fields of each step. All others belong to "what"."""
ALWAYS: Final = ("do", "step", "key", "draft", "revision", "editor", "is_copy")
PASSED: Final = "This time has passed. Choose a later one"
AUDIENCES: Final = 200
"""The number of audiences to choose from. If there are more, people can also type an id."""
FIRST_ZONE: Final = timezone(timedelta(hours=14))
LAST_ZONE: Final = timezone(timedelta(hours=-12))
"""The time zones in which each day begins first and last."""


@dataclass(frozen=True, slots=True)
class TypedBroadcast:
    """The typed values. `faults` are those of the start, by form field."""

    form: Form
    content: BroadcastContent
    pace: TypedPace
    audiences: Sequence[Audience] = ()
    more_audiences: bool = True
    send_at: datetime | None = None
    send_at_local: datetime | None = None
    faults: Mapping[str, str] = field(default_factory=dict)

    @property
    def key(self) -> str:
        """The request id, which prevents a second broadcast after two clicks."""
        return f"console-{self.content.draft.key}"

    def late_note(self, own_zone: tzinfo) -> str:
        """A sentence about recipients whose local time has already passed, if there can be any."""
        effect = LATE_EFFECTS.get(self.form.text("late"))
        if not effect or self.send_at_local is None or not _has_passed(self.send_at_local, FIRST_ZONE):
            return ""
        where = "your time zone" if _has_passed(self.send_at_local, own_zone) else "some time zones"
        return f"This time has already passed in {where}. Users for whom it has passed {effect}."

    def faults_at(self, step: str) -> dict[str, str]:
        """The errors and missing values at a step."""
        match step:
            case "who":
                return {} if self.form.text("audience").strip() else {"audience": "Choose an audience"}
            case "what":
                return self.content.faults
            case "when":
                return {**self.faults, **self.pace.faults}
        return {}

    def request(self, *, confirm_required: bool) -> NewBroadcast:
        """The broadcast to send."""
        late = self.form.text("late")
        return NewBroadcast(
            request_id=self.key,
            name=self.form.text("name").strip() or self.content.usual_name,
            audience=self.form.text("audience").strip(),
            notification=self.content.notification(),
            send_at=self.send_at,
            send_at_local=self.send_at_local,
            late=LateRecipients(late) if self.send_at_local else None,
            time_zone=(self.form.text("time_zone").strip() or None) if self.send_at_local else None,
            per_second=self.pace.per_second,
            warm_up=self.pace.warm_up,
            once_per=OncePer.PERSON if self.form.text("personal") else OncePer.ADDRESS,
            skip_one_off=not self.form.text("include_one_off"),
            confirm_required=confirm_required,
        )


async def typed_broadcast(context: RequestContext, form: Form) -> TypedBroadcast:
    """The values in a form or an address."""
    (audiences, more), content = await asyncio.gather(_fetch_audiences(context), content_of(context, form))
    return _add_start_time(TypedBroadcast(form, content, pace_of(form), audiences, more), context)


def _add_start_time(typed: TypedBroadcast, context: RequestContext) -> TypedBroadcast:
    """The same values with the start, or what is wrong with it."""
    form = typed.form
    faults = dict[str, str]()
    times = dict[str, Any]()
    start = form.text("start")
    if start in {"at", "local"}:
        try:
            if start == "at":
                times["send_at"] = datetimes.typed(form.text("time"), context.zone)
            else:
                local = datetime.fromisoformat(form.text("time").strip())
                times["send_at_local"] = local.replace(tzinfo=None)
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
    return replace(typed, faults=faults, **times)


def _has_passed(local: datetime, zone: tzinfo) -> bool:
    return local.replace(tzinfo=zone) < now()


def locate_field(field: str) -> tuple[str, str]:
    """The step and the form field for the JSONPath in an error of the API."""
    if field.startswith("$.notification"):
        return "what", content_field(field)
    name = field.removeprefix("$.")
    if name in FIELDS["who"]:
        return "who", name
    other = PACE_FIELDS.get(field, "limit" if name == "warm_up" else "time")
    return "when", name if name in FIELDS["when"] else other


def belongs_to(name: str, step: str) -> bool:
    """Whether the page of a step shows a field. The other fields are hidden in its form."""
    if name in ALWAYS:
        return True
    owner = next((one for one, names in FIELDS.items() if name in names), "what")
    return owner == step


async def _fetch_audiences(context: RequestContext) -> tuple[Sequence[Audience], bool]:
    """The audiences to choose from, and whether there are more."""
    if context.may(Scope.USERS_READ):
        page = await or_none(context.tidings.audiences.find().page(limit=AUDIENCES))
        if page is not None:
            return page.audiences, page.next_cursor is not None
    return (), True

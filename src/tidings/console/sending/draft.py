"""A notification as a person writes it in a form."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Any, Final

from tidings.console.layout import datetimes
from tidings.console.layout.choices import senders_of
from tidings.console.layout.forms import Form
from tidings.console.layout.people import people_known_as
from tidings.console.layout.request_context import RequestContext
from tidings.console.variables.fields import emptied, unfilled
from tidings.console.variables.reading import values_of
from tidings.console.variables.shapes import FieldKind, Shape, shape_of
from tidings.console.variables.typed import Typed, turned, typed_of
from tidings.contracts.base import is_slug
from tidings.contracts.channels import kind_of
from tidings.contracts.codes import Channel
from tidings.contracts.email import EmailOptions
from tidings.contracts.notifications import NewNotification
from tidings.contracts.scopes import Scope
from tidings.contracts.templates import Template, Templates
from tidings.contracts.users import User
from tidings.kit.ids import new_id, now

TEMPLATES: Final = 200
"""How many are offered. Others can be selected by their id."""
THIS_MINUTE: Final = timedelta(minutes=1)
"""Form fields for times have no seconds."""
NOTHING: Final = Shape(FieldKind.GROUP)


@dataclass(frozen=True, slots=True)
class NotificationDraft:
    """The chosen and typed values. `key` prevents a second notification after two clicks.

    `faults` name fields, variables by their paths. `missing` are the required variables that are still
    empty. In `variables`, the template's sample values stand in for them, for the preview and the dry run.
    `chosen` are the template's own channels, if they are used. `channel` is then the one in the preview.
    `unconfirmed` are the accounts that have the typed address without having confirmed it.
    """

    to: str
    people: Sequence[User]
    templates: Templates
    template_id: str
    template: Template | None
    channel: Channel
    at: str
    key: str
    senders: Mapping[str, str]
    sender: str
    unconfirmed: Sequence[User] = ()
    chosen: Sequence[Channel] = ()
    send_at: datetime | None = None
    replace_key: str = ""
    shape: Shape = NOTHING
    typed: Typed = field(default_factory=dict)
    variables: Mapping[str, Any] = field(default_factory=dict)
    faults: Mapping[str, str] = field(default_factory=dict)
    samples: Typed = field(default_factory=dict)
    missing: Mapping[str, str] = field(default_factory=dict)

    @property
    def channels(self) -> list[Channel]:
        """The channels for which the template has content."""
        return _list_channels_with_content(self.template)

    @property
    def person(self) -> User | None:
        """The id of the recipient; None if there is no single match."""
        return self.people[0] if len(self.people) == 1 else None

    @property
    def new_address(self) -> str | None:
        """The typed address or phone number, if it names no user yet. The notification creates the user."""
        kind = kind_of(self.to)
        if self.people or kind is None:
            return None
        try:
            return kind.normal(self.to)
        except ValueError:
            return None

    def request(self) -> NewNotification | None:
        """The notification to send; None while something is missing."""
        if self.template is None or self.faults or not (self.person or self.new_address):
            return None
        return NewNotification(
            request_id=f"console-{self.key}",
            channel=None if self.chosen else self.channel,
            user_id=str(self.person.id) if self.person else None,
            to=self.new_address,
            template_id=self.template.id,
            variables=dict(self.variables),
            send_at=self.send_at,
            replace_key=self.replace_key or None,
            email=EmailOptions(sender=self.sender) if self.sender else None,
        )


async def draft_of(context: RequestContext, form: Form, *, version: int | None = None) -> NotificationDraft:
    """The values in a form or an address. If the template was changed, its variables are empty."""
    to = (form.text("person") or form.text("user")).strip()
    listed, people, senders = await asyncio.gather(
        _fetch_templates(context),
        people_known_as(context.tidings, to),
        senders_of(context),
    )
    template_id = form.text("template").strip()
    authoring = context.tidings.authoring
    found = await authoring.template(template_id, version=version) if is_slug(template_id) else None
    template = found.value if found else None
    channels = _list_channels_with_content(template)
    wanted = form.text("channel")
    is_named = wanted in channels and form.text("made_for") in {"", template_id}
    chosen = [] if is_named else _list_default_channels(template)
    channel = chosen[0] if chosen else Channel(wanted) if wanted in channels else (channels or [*Channel])[0]
    has_sender = Channel.EMAIL in (chosen or [channel])
    send_at, faults = _parse_send_time(form.text("at"), context)
    unconfirmed = [one for one in people if _is_unconfirmed_for(one, to)]
    draft = NotificationDraft(
        to=to,
        people=[one for one in people if one not in unconfirmed],
        unconfirmed=unconfirmed,
        templates=listed,
        template_id=template_id,
        template=template,
        channel=channel,
        at=form.text("at"),
        key=form.text("key") or str(new_id()),
        senders=senders if has_sender else {},
        sender=form.text("sender") if has_sender else "",
        chosen=chosen,
        send_at=send_at,
        replace_key=form.text("replace_key").strip(),
        faults=faults,
    )
    return draft if template is None else _fill_variables(draft, template, form)


def _is_unconfirmed_for(user: User, to: str) -> bool:
    kind = kind_of(to)
    return kind is not None and to != user.external_id and (user.confirmed or {}).get(kind.name) is False


async def _fetch_templates(context: RequestContext) -> Templates:
    """The templates to choose from. A broadcast with its own text needs none."""
    if not context.may(Scope.TEMPLATES_READ):
        return Templates(templates=[])
    return await context.tidings.authoring.find().page(limit=TEMPLATES)


def _fill_variables(draft: NotificationDraft, template: Template, form: Form) -> NotificationDraft:
    shapes = [shape_of(template, channel, template.sample) for channel in draft.chosen or [draft.channel]]
    needed = {name: one for shape in shapes for name, one in shape.members.items() if one.required}
    shape = replace(shapes[0], members={**shapes[0].members, **needed})
    samples = dict(typed_of(shape, template.sample))
    if form.text("made_for") == template.id:
        typed = turned(form.typed(), form.text("do"))
    else:
        typed = emptied(samples)
    missing = dict(unfilled(shape, typed, samples))
    variables, faults = values_of(shape, {**typed, **missing})
    return replace(
        draft,
        shape=shape,
        typed=typed,
        variables=variables,
        faults={**draft.faults, **faults},
        samples=samples,
        missing=missing,
    )


def _list_channels_with_content(template: Template | None) -> list[Channel]:
    languages = template.content.values() if template else ()
    return [channel for channel in Channel if any(getattr(one, channel) for one in languages)]


def _list_default_channels(template: Template | None) -> list[Channel]:
    if template is None:
        return []
    return [*template.channels, *([template.fallback.channel] if template.fallback else [])]


def _parse_send_time(text: str, context: RequestContext) -> tuple[datetime | None, dict[str, str]]:
    if not text:
        return None, {}
    try:
        moment = datetimes.typed(text, context.zone)
    except ValueError:
        return None, {"at": "Enter a time such as 2026-01-31T09:00, or leave the field empty"}
    if moment < now() - THIS_MINUTE:
        return None, {"at": "This time has passed. Choose a later one, or leave the field empty to send now"}
    return moment, {}

"""The variables that workers add when they render: `person`, `actor`, `actors`, `sender` and `mute_url`.

Messages only contain ids, so an erased user is missing from everything that is rendered afterwards.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.readings import READINGS
from tidings.contracts.senders import DEFAULT_SENDER, default_sender_variable, sender_variable
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import Contact
from tidings.delivery.outcome import Retry
from tidings.delivery.preparation.lookups import retry_for_service_outage
from tidings.kit.mail.addresses import NamedAddress
from tidings.rendering.brand import LAYOUT_SENDER, layout_sender, needs_layout_sender
from tidings.rendering.lint.source import iter_forms

Variables = Mapping[str, Any]

_PEOPLE: Final = frozenset({"person", "actor", "actors", "events"})
_BEYOND_CONTACT: Final = re.compile(r"person\b(?!\.(?:name|locale|external_id)\b)")
"""A use of `person` that may need more than the fields that the recipient's contact has."""
_MAX_KNOWN_VERSIONS: Final = 1_000
_SOMEONE: Final = {
    "de": "Jemand",
    "es": "Alguien",
    "fr": "Quelqu’un",  # noqa: RUF001 - the French apostrophe
    "it": "Qualcuno",
    "nl": "Iemand",
    "pt": "Alguém",
}


class ProvidedVariables:
    """Looks up the template variables that Tidings provides: the recipient, the actors and the sender.

    `own` is the installation's sender, if it is known.
    """

    def __init__(self, users: UsersClient, own: NamedAddress | None) -> None:
        self._users = users
        self._name = own.name if own else None
        self._address = own.address if own else None
        self._reads_details: dict[tuple[str, int], bool] = {}

    async def look_up(
        self, template: CompiledTemplate, message: DeliveryMessage, contact: Contact, sender_id: str
    ) -> dict[str, Any] | Retry:
        """Look up the variables about the recipient, the actors and the sender that the template uses.

        If the request has a variable with the same name, that one is not looked up. But the ready-made
        layout still gets its sender.
        """
        wanted = {name for name in template.provided if name not in message.variables}
        if message.is_digest:
            wanted |= {"actors", "events"}
        try:
            added = await self._look_up_people(wanted, template, message, contact) if wanted & _PEOPLE else {}
            if message.is_digest and message.variables.get("count") == len(added["events"]):
                added["actor_count"] = len(added["actors"])  # the stored count may include erased users
            if "sender" in wanted:
                added["sender"] = await self.look_up_sender(sender_id)
            elif needs_layout_sender(template, message.variables):
                added[LAYOUT_SENDER] = layout_sender(await self.look_up_sender(sender_id), message.variables)
        except (RemoteUnavailable, RemoteProblem) as error:
            return retry_for_service_outage("users", error)
        return added

    async def look_up_sender(self, sender_id: str) -> Variables:
        """The template variable `sender`. An unknown id gives the installation's default sender."""
        sender = None if sender_id == DEFAULT_SENDER else await self._users.sender(sender_id)
        if sender is None:
            return default_sender_variable(self._users.default_brand, self._name, self._address)
        return sender_variable(sender)

    async def _look_up_people(
        self, wanted: set[str], template: CompiledTemplate, message: DeliveryMessage, contact: Contact
    ) -> dict[str, Any]:
        """The `wanted` template variables about the recipient and the users who caused the events."""
        events = message.listed_events
        named = [event.get("actor_id") for event in reversed(events)] or [message.actor_id]
        actor_ids = list(dict.fromkeys(one for one in named if isinstance(one, str)))
        user_id = str(contact.user_id)
        user_ids = [user_id] if "person" in wanted and self._needs_details(template) else []
        if wanted & {"actor", "actors"}:
            user_ids += actor_ids
        found = await self._users.people(user_ids) if user_ids else {}
        actors = {
            one: {name: value for name, value in found[one].items() if name != READINGS}
            for one in actor_ids
            if one in found
        }
        # The contact of a dry run has details that are not stored.
        own = {"name": contact.name, "locale": contact.locale, "external_id": contact.external_id}
        addresses = {kind.name: address for kind, address in contact.addresses.items()}
        people = {
            "person": {**found.get(user_id, addresses), **own},
            "actor": next(iter(actors.values()), None),
            "actors": list(actors.values()),
            "events": [{**event, "actor": actors.get(str(event.get("actor_id")))} for event in events],
        }
        return {name: value for name, value in people.items() if name in wanted}

    def _needs_details(self, template: CompiledTemplate) -> bool:
        """Whether `person` needs a call to the user service. Contacts are cached, but details are not."""
        key = (template.id, template.version)
        if key not in self._reads_details:
            if len(self._reads_details) == _MAX_KNOWN_VERSIONS:
                self._reads_details.clear()
            forms = [form for _, _, form in iter_forms(template.forms)]
            sources = [source for form in forms for source in form.fields().values()]
            self._reads_details[key] = any(
                map(_BEYOND_CONTACT.search, [*sources, *template.partials.values()])
            )
        return self._reads_details[key]


def variants_with_defaults(added: Variables, locale: str) -> Iterator[Variables]:
    """Yield the variables with nulls replaced, such as by "Someone", for templates without a `default`.

    A caller cannot prevent these nulls, so they must not cause a dead letter. The fewest changes come
    first, because the template may have defaults for the other nulls.
    """
    someone = _SOMEONE.get(locale.partition("-")[0].lower(), "Someone")

    def fill_actor(actor: Variables | None) -> Variables:
        """Fill the missing fields of the user who caused an event, with "Someone" as the name."""
        known = {name: value for name, value in (actor or {}).items() if value is not None}
        return {"name": someone, "locale": "", "external_id": "", **known}

    people: dict[str, Any] = {}
    others: dict[str, Any] = {}
    for name, value in added.items():
        match name:
            case "actor":
                people[name] = fill_actor(value)
            case "actors":
                people[name] = [fill_actor(one) for one in value or [None]]
            case "events":
                people[name] = [{**event, "actor": fill_actor(event["actor"])} for event in value]
            case _ if name in {"sender", LAYOUT_SENDER}:
                others[name] = {field: one or "" for field, one in value.items()}
            case "mute_url":
                others[name] = value or ""
    variants = [others, people, others | people] if others and people else [others or people]
    for changes in variants:
        if changes:
            yield {**added, **changes}

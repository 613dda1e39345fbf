"""The application of one story. It turns the story's short names into real ones, and calls the API."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from stories import timetable
from stories.model.digests import DIGESTED_CATEGORIES, PER_TOPIC
from stories.model.people import CHANNELS, Place, mailbox_of
from stories.model.promise import BUILT_IN, OFF_BY_DEFAULT, REQUIRED, Arrival

CATEGORIES = ("news", "offers", OFF_BY_DEFAULT, *REQUIRED, *DIGESTED_CATEGORIES)
EVENT_TEXT = "{{ name }} r{{ revision }} vVERSION"
DIGEST_TEXT = "digest vVERSION of {{ count }}{% for event in events %} {{ event.variables.name }}{% endfor %}"
EXPIRING_SCHEMA = {"type": "object", "properties": {"valid_minutes": {"type": "integer"}}}


class UnexpectedResponse(Exception):
    pass


def given(**fields) -> dict:
    """The fields that have a value."""
    return {name: value for name, value in fields.items() if value is not None}


def _minutes(hours: float | None) -> int | None:
    return hours and round(hours * 60)


@dataclass
class Application:
    stage: object
    monday: datetime
    """The real time of the model's hour 0."""
    number: int
    channels: Iterable[str] = CHANNELS
    """The channels on which the story sends. Users get no devices or rooms that it does not need."""
    catalogue: str = "common"
    """The prefix of its templates and categories. A story that changes them has its own."""
    categories: Iterable[str] = CATEGORIES
    places: dict[str, Place] = field(default_factory=dict)
    user_ids: dict[str, str] = field(default_factory=dict)
    created: dict = field(default_factory=dict)
    """The ids of broadcasts, schedules, rows, devices and faults, by the story's names for them."""
    requests: dict[str, tuple] = field(default_factory=dict)
    """The step, path and body of each request that sends something."""
    request_ids: dict[str, list[str]] = field(default_factory=dict)
    links: dict[Arrival, str] = field(default_factory=dict)
    message_ids: dict[Arrival, str] = field(default_factory=dict)
    hiccups: set[str] = field(default_factory=set)
    """The `match` of each fault that the story must meet."""

    @property
    def domain(self) -> str:
        """The domain of the story's addresses, by which an audience finds its users."""
        return f"s{self.number}.example.com"

    async def call(self, method: str, path: str, body=None, *, allow: tuple[int, ...] = (), key=None):
        status, response = await self.stage.api(method, path, body, key=key)
        if status >= 300 and status not in allow:
            raise UnexpectedResponse(f"{method} {path} {body} got {status} {response}")
        return response if status < 300 else None

    def own(self, name: str | None) -> str | None:
        """An id, a topic or a key that no other story has."""
        return name and f"s{self.number}-{name}"

    def just_before(self, act: str | None) -> str | None:
        """The real time that a story means by the name of an act."""
        return act and (self.monday + timedelta(hours=timetable.just_before(act))).isoformat()

    def address(self, place: Place) -> str:
        """The real address of a place. None is a part of another, because faults match parts."""
        if known := next((address for address, other in self.places.items() if other == place), None):
            return known
        address = {
            "email": f"{self.own(place.name)}@{self.domain}",
            "sms": f"+447900{self.number:04}{len(self.places):02}",
            "push": self.stage.push_token(self.own(place.name)),
            "chat": self.stage.chat_url(f"{self.own(place.name)}.room"),
        }[place.channel]
        self.places[address] = place
        return address

    def details(self, places: Iterable[Place], *, confirmed: bool = False) -> dict:
        """The fields of a user for these mailboxes and phone numbers."""
        fields = {"email": "email", "sms": "phone"}
        details = {fields[one.channel]: self.address(one) for one in places if one.channel in fields}
        return details | {"confirmed": True} if details and confirmed else details

    def recipient(self, person: str, places: set[Place], by: str) -> str | dict:
        """The `to` that names a person. Other spellings of an address mean the same user."""
        if by == "address" or mailbox_of(person):
            return f"{person.removesuffix('@').title()} <{self.details(places)['email'].upper()}>"
        if by == "user id":
            return self.user_id(person)
        return {"external_id": self.own(person)} | self.details(places)

    def user_id(self, person: str) -> str:
        """The id in Tidings, or else our own, because an outbox row may have stored the user."""
        return self.user_ids.get(person, self.own(person))

    def forget_ids(self, people: Iterable[str]) -> None:
        for person in people:
            self.user_ids.pop(person, None)

    async def find_users(self, mailbox: Place) -> list[tuple[str, str]]:
        """The name and id of each user who has this address."""
        users = (await self.call("GET", f"/v1/users?email={self.address(mailbox)}"))["users"]
        guest = self.own(f"{mailbox.name}@")
        return [((user.get("external_id") or guest).partition("-")[2], user["id"]) for user in users]

    async def put_audience(self, name: str) -> str:
        """Store a list, or a filter for `everyone` in this story. Returns its id."""
        everyone = {"field": "domain", "is": self.domain} if name == "everyone" else None
        await self.call("PUT", f"/v1/audiences/{self.own(name)}", given(name=name, filter=everyone))
        return self.own(name)

    def user_path(self, person: str) -> str:
        return f"/v1/users/{self.user_id(person)}"

    async def register(self, person: str, place: Place) -> None:
        """Give a user a device or a chat room."""
        path = self.user_path(person) + ("/tokens" if place.channel == "push" else "/destinations")
        device = {"provider": "fcm", "token": self.address(place)}
        room = {"provider": "webhook", "address": self.address(place)}
        added = await self.call("POST", path, device if place.channel == "push" else room)
        self.created[person, place] = f"{path}/{added['id']}"

    async def notifications(self, person: str) -> list[dict]:
        """The records of the person's present user, the oldest first."""
        page = await self.call("GET", f"/v1/notifications?limit=200&user_id={self.user_id(person)}")
        return page["notifications"][::-1]

    async def create_test_key(self) -> str:
        key = {"name": self.own("test"), "mode": "test", "scopes": ["users:write"]}
        return (await self.call("POST", "/v1/api-keys", key))["key"]

    def category(self, name: str | None) -> str | None:
        return f"{self.catalogue}-{name}" if name in DIGESTED_CATEGORIES else name

    def content(
        self,
        name: str,
        category: str,
        revision: int = 0,
        sender: str | None = None,
        valid: float | None = None,
    ) -> dict:
        """The fields of a request that say what to send. With `valid` hours, the template has an expiry."""
        variables = given(name=name, revision=revision, sender=sender, valid_minutes=_minutes(valid))
        return {
            "template_id": f"{self.catalogue}-{category}" + ("-expiring" if valid else ""),
            "variables": variables,
            "metadata": {"name": name},
        }

    async def create_catalogue(self) -> None:
        for name in self.categories:
            digest = {
                "template_id": f"{self.catalogue}-digest",
                "every": f"{timetable.DIGEST_EVERY * 60:.0f}m",
                "per_topic": name == PER_TOPIC,
            }
            if name in DIGESTED_CATEGORIES:
                await self.call(
                    "PUT", f"/v1/categories/{self.category(name)}", {"name": name, "digest": digest}
                )
            elif name not in BUILT_IN and self.catalogue == "common":
                category = dict.fromkeys(CHANNELS, name != OFF_BY_DEFAULT) | {"required": name in REQUIRED}
                await self.call("PUT", f"/v1/categories/{name}", category | {"name": name})
        await self.publish(1, CHANNELS)

    async def publish(
        self, version: int, digest_channels: Iterable[str], digest_valid: float | None = None
    ) -> None:
        for name in self.categories:
            template = _template(self.category(name), EVENT_TEXT, version, CHANNELS)
            await self._publish(name, template)
            expiring = {"expires_after": {"minutes": "valid_minutes"}, "schema": EXPIRING_SCHEMA}
            await self._publish(f"{name}-expiring", template | expiring)
        if set(self.categories) & set(DIGESTED_CATEGORIES):
            template = _template("news", DIGEST_TEXT, version, digest_channels)
            expiry = digest_valid and {"minutes": _minutes(digest_valid)}
            await self._publish("digest", template | {"expires_after": expiry})

    async def _publish(self, name: str, template: dict) -> None:
        await self.call("PUT", f"/v1/templates/{self.catalogue}-{name}", template)


def _template(category: str, text: str, version: int, channels: Iterable[str]) -> dict:
    text = (
        "For {{ person.external_id or person.email|lower }}: " + text.replace("VERSION", str(version)) + "."
    )
    parts = {"email": {"subject": text, "text": text + " {{ unsubscribe_url }}"}, "sms": {"text": text}}
    content = {channel: parts.get(channel, {"title": text}) for channel in channels}
    return {"category": category, "content": {"en": content}}

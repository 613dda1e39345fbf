"""Steps that ask for messages: requests, outbox rows, schedules and broadcasts."""

from dataclasses import dataclass, replace
from datetime import datetime

from stories.application import UnexpectedResponse, given
from stories.model import digests, identity, replacing
from stories.model.broadcasts import Mailing
from stories.model.people import Place, User, mailbox_of, topic_covers
from stories.model.promise import SECURITY, Message, State, is_turned_off
from stories.model.world import KeyedRequest, World, Written
from stories.steps.step import Step
from stories.timetable import ACTS, DEDUPE_WINDOW, FALLBACK_AFTER, HALF_HOUR, PERIODS, just_before


class Send(Step):
    """One request. Without people in `to`, it goes to the followers of the topic."""

    name: str
    to: tuple[str, ...] = ("ada",)
    """People, or addresses such as `ada@`."""
    channel: str = "email"
    category: str = "news"
    topic: str | None = None
    from_name: str | None = None
    actor: str | None = None
    by: str = "id"
    """How `to` names a person: by our `id`, the `user id` of Tidings, the `address`, or `id and address`."""
    mailbox: str | None = None
    """The address beside the id, if it is not the user's confirmed one."""
    also: str | None = None
    fallback: str | None = None
    unless: str | None = "sent"
    """None leaves it out, which means `reached`."""
    at: str | None = None
    """The act for `send_at`, which may have passed."""
    local: bool = False
    """Whether that time is on each user's clock."""
    expires: str | None = None
    valid: float | None = None
    """The hours after which its template lets it expire. They end at half past, as all durations do."""
    critical: bool = False
    copy: str | None = None
    key: str | None = None
    replaces: str | None = None
    """The `replace_key`."""
    written: str | None = None
    """The act for `written_at`."""
    batch: bool = False
    sender: str | None = None
    """A variable with this name, which the templates do not use."""
    starts_work = True

    @property
    def channels(self) -> list[str]:
        return [channel for channel in (self.channel, self.also, self.fallback) if channel]

    def is_possible(self, world):
        users = [world.user(person) for person in self.to if not mailbox_of(person)]
        if not all(user and self._can_name(world, user) for user in users):
            return False
        if any(self._is_refused(world, person) for person in self.to):
            return False
        bare = [
            places for one, places in self.addresses(world).items() if self.by == "address" or mailbox_of(one)
        ]
        is_shared = any(identity.is_shared(world, place) for places in bare for place in places)
        return not is_shared or self.channels == ["email"]

    def _is_refused(self, world: World, person: str) -> bool:
        """Whether a request with only an account's unconfirmed address would reach no one."""
        address = mailbox_of(person)
        is_single = self.batch or len(self.to) == 1
        is_without_email = is_single and "email" not in self.channels
        return bool(address) and is_without_email and identity.misses_account(world, address)

    def _can_name(self, world: World, user: User) -> bool:
        if self.by == "address":
            return any(identity.find_by_address(world, one) is user for one in user.places_on("email"))
        return self.mailbox is None or user.has_confirmed_email

    def addresses(self, world) -> dict[str, set[Place]]:
        """The addresses that the request names for each person."""
        return {person: self._addresses_of(world, person) for person in self.to}

    def _addresses_of(self, world: World, person: str) -> set[Place]:
        if address := mailbox_of(person):
            return {address}
        if self.mailbox:
            return {Place("email", self.mailbox)}
        named = {"address": ("email",), "id and address": ("email", "sms")}.get(self.by, ())
        return world.user(person).places_on(*named)

    def body(self, app, world) -> dict:
        to = [app.recipient(one, places, self.by) for one, places in self.addresses(world).items()]
        fallback = given(channel=self.fallback, after_seconds=int(FALLBACK_AFTER * 3600), unless=self.unless)
        copies = self.copy and [app.address(Place("email", self.copy))]
        return app.content(self.name, self.category, sender=self.sender, valid=self.valid) | given(
            to=to[0] if len(to) == 1 else to or {"followers": True},
            channel=self.channel,
            topic=app.own(self.topic),
            actor=app.own(self.actor),
            also=self.also and [self.also],
            fallback=self.fallback and fallback,
            expires_at=app.just_before(self.expires),
            priority="critical" if self.critical else None,
            email=given(cc=copies, from_name=self.from_name if "email" in self.channels else None) or None,
            dedupe_key=app.own(self.key),
            dedupe_seconds=self.key and int(DEDUPE_WINDOW * 3600),
            replace_key=app.own(self.replaces),
            written_at=app.just_before(self.written),
        )

    async def perform(self, app, world):
        path, body = "/v1/notifications", self.body(app, world)
        if self.at:
            time = app.just_before(self.at)
            body |= {"send_at_local": time[:19]} if self.local else {"send_at": time}
        if self.batch:
            to = body.pop("to")
            items = [{"request_id": app.own(self.name), "to": to}]
            if isinstance(to, list):
                items = [{"request_id": app.own(f"{self.name}/{n}"), "to": one} for n, one in enumerate(to)]
            path, body = f"{path}/batch", {"defaults": body, "notifications": items}
        else:
            body["request_id"] = app.own(self.name)
            items = [body]
        response = await app.call("POST", path, body)
        if response.get("refused"):
            raise UnexpectedResponse(f"The batch got {response}")
        app.created[self.name] = response.get("id")
        app.requests[self.name] = (self, path, body)
        app.request_ids[self.name] = [item["request_id"] for item in items]
        if self.replaces and not self.batch:
            return ["a replaced notification" for _ in response.get("replaced", [])]
        return None

    def apply(self, world):
        addresses = self.addresses(world)
        users = {person: world.last_user(person).number for person in self.to if not mailbox_of(person)}
        known = len(world.messages)
        self.accept(world, addresses)
        if self.replaces:
            recipients = {message.user.number for message in world.messages[known:]}
            world.sent_with_key[self.name] = SentWithKey(self, addresses, users, recipients, world.now)

    def written_at(self, world: World) -> Written:
        """A request without `written_at`, or with a future one, is written when it is accepted."""
        now = world.write()
        return min(Written(just_before(self.written)), now) if self.written else now

    def accept(
        self,
        world: World,
        addresses: dict[str, set[Place]],
        written: Written | None = None,
        *,
        has_used_id: bool = False,
    ) -> None:
        """Create the messages (docs/sending.md, "Several users" and "Idempotency").

        `written` is the time of an outbox row. `has_used_id`: its `request_id` is still remembered.
        """
        races = written is not None and written.time < world.now
        written = written or self.written_at(world)
        world.response = []
        recipients = self._find_recipients(world, addresses)
        had_key = [
            world.users[user].remaining.number
            for (key, user), end in world.dedupe_keys.items()
            if key == self.key and world.now < end
        ]
        for user, named in recipients:
            if user is world.user(self.actor) or user.number in had_key:
                continue
            messages = [self._message(world, user, one, named, written) for one in self.channels]
            has_own_mute = any(topic_covers(mute.topic, self.topic) for mute in user.mutes)
            if not self.to and has_own_mute and all(message.is_muted for message in messages):
                continue
            if self.key:
                world.dedupe_keys[self.key, user.number] = world.now + DEDUPE_WINDOW
            request = self.replaces and KeyedRequest(
                self.replaces, self.name, named, written, self.at, messages[0].due, messages
            )
            together = [] if self.batch else [one for one, _ in recipients]
            of_guests = replacing.find_of_guests(world, request.key, user, together) if request else []
            if request and (latest := replacing.find_repeated(world, request, has_used_id=has_used_id)):
                replaced = replacing.keep_latest(world, latest, written, of_guests)
            else:
                self._enter(world, messages)
                replaced = replacing.take_over(world, request, of_guests, races=races) if request else []
            world.response += ["a replaced notification" for _ in replaced]

    def _find_recipients(self, world: World, addresses: dict) -> list[tuple[User, set[Place]]]:
        """The users, with their named addresses. If a list has a user twice, the first entry counts."""
        if not self.to:
            return [(user, set()) for user in world.stored_users if self.topic in user.follows]
        recipients = []
        for person in self.to:
            if addresses and self._is_refused(world, person):  # an outbox row, after a sign-up
                continue
            user = identity.find_recipient(world, person) if addresses else world.user(person)
            if user and (self.batch or all(user is not other for other, _ in recipients)):
                recipients.append((user, addresses.get(person, set())))
        return recipients

    def _message(self, world: World, user: User, channel: str, addresses, written: Written) -> Message:
        due = just_before(self.at) - (user.zone if self.local else 0) if self.at else world.now
        due = max(due, world.now)
        copy = Place("email", self.copy) if self.copy and channel == "email" else None
        named = next((place for place in addresses if place.channel == channel), None)
        return Message(
            self.name,
            user,
            channel,
            self.category,
            world.version,
            accepted=world.now,
            due=due,
            topic=self.topic,
            from_name=self.from_name,
            named=named,
            follows_account=self.by == "id and address"
            and not any(map(mailbox_of, self.to))
            and named in user.places
            and self.category != SECURITY,
            copy=copy,
            critical=self.critical,
            expires=self._expiry(due, written),
            may_be_held=self.category in digests.DIGESTED_CATEGORIES
            and channel in world.digest_channels
            and user.every.get(self.category) != "now"
            and not (self.at or self.expires or self.valid or self.critical or copy),
        )

    def _expiry(self, due: float, written: Written) -> float | None:
        """The rule in docs/templates.md, "Expiry"."""
        if self.expires:
            return just_before(self.expires)
        return self.valid and self.valid + (due if self.at else written.time)

    def _enter(self, world: World, messages: list[Message]) -> None:
        first = messages[0]
        if self.fallback:
            fallback = messages[-1]
            fallback.first, fallback.unless = first, self.unless or "reached"
            fallback.state, fallback.due = State.STANDBY, first.due + FALLBACK_AFTER
            fallback.awaits_queue = world.now < first.due
            # An event that the user cannot get is not held, so that its fallback can be.
            first.may_be_held &= (
                bool(first.places) and not first.is_muted and not is_turned_off(first, world.consent)
            )
        for message in messages:
            world.add(message)
            if message.may_be_held and (message.first is None or not first.may_be_held):
                digests.hold(message, world.now)


@dataclass
class SentWithKey:
    """A request with a `replace_key`, as the application has sent it."""

    send: Send
    addresses: dict[str, set[Place]]
    users: dict[str, int]
    """The number of the user whom each person in `to` meant."""
    recipients: set[int]
    """The numbers of the users for whom it has created messages."""
    id_used: float
    """When its `request_id` last began a new request."""


class SendTwice(Step):
    """The same request again, as after a lost response. Without a `replace_key`, it changes nothing."""

    name: str
    starts_work = True

    def is_possible(self, world):
        is_new = any(one.name == self.name and one.accepted == world.now for one in world.messages)
        return is_new and self.name not in world.sent_with_key

    async def perform(self, app, _):
        step, path, body = app.requests[self.name]
        if isinstance(step, Send):
            await app.call("POST", path, body, allow=(404, 422))


class Outbox(Step):
    """Write a request into the outbox. Its `at` is the row's `send_at`."""

    send: Send
    time_in_request: bool = False
    """Whether `send_at` is in the request instead, which needs a `replace_key`."""
    starts_work = True

    def is_possible(self, world):
        return self.send.is_possible(world)

    async def perform(self, app, world):
        request, time = self.send.body(app, world), app.just_before(self.send.at)
        if self.time_in_request:
            request, time = request | given(send_at=time), None
        send_at = time and datetime.fromisoformat(time)
        app.created[self.send.name] = await app.stage.write_to_outbox(request, send_at=send_at)
        app.requests[self.send.name] = (self, None, None)

    def apply(self, world):
        due = just_before(self.send.at) if self.send.at and not self.time_in_request else world.now
        world.later[self.send.name] = Row(self.send, self.send.addresses(world), due, world.write())


@dataclass
class Row:
    """A row that waits in the outbox. With an address, or for the inbox, it stores an erased user again."""

    send: Send
    addresses: dict[str, set[Place]]
    due: float
    written: Written

    def may_send_on(self, channel: str) -> bool:
        return channel in self.send.channels

    def proceed(self, world: World) -> None:
        if world.now < self.due:
            return
        del world.later[self.send.name]
        if any(isinstance(other, Row) and other.supersedes(self) for other in world.later.values()):
            return
        for person, places in self.addresses.items():
            if (places or self.send.channel == "inbox") and not (mailbox_of(person) or world.user(person)):
                world.store(person, places)
            elif not mailbox_of(person) and world.user(person) and world.last_user(person).merged_into:
                _fill_gaps(world, world.user(person), places)
        self.send.accept(world, self.addresses, self.written)

    def supersedes(self, other: Row) -> bool:
        """Whether this row is newer, and has the same `replace_key` and exactly the same recipients."""
        has_same_key = self.send.replaces is not None and self.send.replaces == other.send.replaces
        return has_same_key and self._recipients == other._recipients and other.written < self.written

    @property
    def _recipients(self) -> list | str:
        return list(self.addresses.items()) or self.send.topic


def _fill_gaps(world: World, user: User, places: set[Place]) -> None:
    for place in places:
        if not user.places_on(place.channel):
            identity.change_places(world, user, place.channel, {place})


class Schedule(Step):
    """Send a request every hour at half past, from one act to another. A jump skips all but the last time."""

    send: Send
    last: str
    starts_work = True

    def is_possible(self, world):
        return self.send.is_possible(world)

    async def perform(self, app, world):
        schedule = {
            "rrule": f"FREQ=HOURLY;COUNT={ACTS[self.last] - ACTS[self.send.at] + 1}",
            "start_at_local": app.just_before(self.send.at)[:19],
            "time_zone": "UTC",
            "notification": self.send.body(app, world),
        }
        app.created[self.send.name] = (await app.call("POST", "/v1/schedules", schedule))["id"]
        app.requests[self.send.name] = (self, None, None)

    def apply(self, world):
        times = [time for time in ACTS.values() if ACTS[self.send.at] <= time <= ACTS[self.last]]
        world.schedules.add(self.send.name)
        world.later[self.send.name] = Recurrence(
            self.send, identity.find_recipient(world, self.send.to[0]), times
        )


@dataclass
class Recurrence:
    """The occurrences that a schedule has left. It keeps its user, but no address."""

    send: Send
    user: User
    times: list[float]
    paused: bool = False

    def may_send_on(self, channel: str) -> bool:
        return channel in self.send.channels and bool(self.times)

    def proceed(self, world: World) -> None:
        if world.now in self.times:
            self.times.remove(world.now)
            if not self.paused and not self.user.erased:
                send = replace(self.send, to=(self.user.remaining.person,))
                known = len(world.messages)
                send.accept(world, {})
                for message in world.messages[known:]:
                    message.expires = send.valid and world.now - HALF_HOUR + send.valid


class Broadcast(Step):
    name: str
    to: tuple[str, ...] = ("ada",)
    channel: str = "email"
    category: str = "news"
    topic: str | None = None
    at: str | None = None
    warm_up: str | None = None
    """The period in which it may send one message: `hour` or `day`."""
    once_per_address: bool = False
    audience: str | None = None
    """`subscribers`, or `everyone` with an email address. It replaces the list of the people in `to`."""
    skip_one_off: bool | None = None
    """None leaves it out, which skips them."""
    valid: float | None = None
    starts_work = True

    @property
    def channels(self) -> list[str]:
        return [self.channel]

    def is_possible(self, world):
        return bool(self.audience) or all(world.user(person) for person in self.to)

    def notification(self, app, revision: int) -> dict:
        return app.content(self.name, self.category, revision, valid=self.valid) | given(
            channel=self.channel, topic=app.own(self.topic)
        )

    async def perform(self, app, _):
        audience = await app.put_audience(self.audience or self.name)
        if not self.audience:
            await app.call(
                "POST", f"/v1/audiences/{audience}/members", {"add": [app.own(one) for one in self.to]}
            )
        body = given(
            request_id=app.own(self.name),
            skip_one_off=self.skip_one_off,
            audience=audience,
            notification=self.notification(app, 1),
            send_at=app.just_before(self.at),
            warm_up=self.warm_up and {"limit": 1, "per": self.warm_up},
            once_per=None if self.once_per_address else "person",
            confirm_required=True,
        )
        app.created[self.name] = (await app.call("POST", "/v1/broadcasts", body))["id"]
        app.requests[self.name] = (self, "/v1/broadcasts", body)

    def apply(self, world):
        world.broadcasts[self.name] = Mailing(
            self.name,
            self.channel,
            self.category,
            self.topic,
            start=just_before(self.at) if self.at else world.now,
            version=world.version,
            warm_up=PERIODS.get(self.warm_up),
            once_per_address=self.once_per_address,
            remaining=[] if self.audience else [world.user(person) for person in self.to],
            audience=self.audience,
            skip_one_off=self.skip_one_off is not False,
            valid=self.valid,
        )


class BroadcastOfContent(Broadcast):
    """A broadcast by email to one person, with its own text and no category, which means `marketing`."""

    category: str = "marketing"

    def notification(self, app, revision: int) -> dict:
        text = f"For {app.own(self.to[0])}: {self.name} r{revision} v1."
        email = {"subject": text, "text": text + " {{ unsubscribe_url }}"}
        return {"channel": "email", "content": {"email": email}, "metadata": {"name": self.name}}


class BroadcastTest(Broadcast):
    """The test of a broadcast, which is sent as the broadcast would be."""

    async def perform(self, app, _):
        await app.call(
            "POST",
            "/v1/broadcasts/test",
            {"to": app.own(self.to[0]), "notification": self.notification(app, 0)},
        )

    def apply(self, world):
        user = world.user(self.to[0])
        world.add(Message(self.name, user, self.channel, self.category, world.version, world.now, world.now))

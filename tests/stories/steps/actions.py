"""Steps that act on the messages which exist: they end them, or send them again."""

from dataclasses import replace

from stories.application import given
from stories.model import digests, identity
from stories.model.people import User, topic_covers
from stories.model.promise import Message, State
from stories.model.world import World
from stories.steps.sending import Broadcast, Outbox, Recurrence, Row, Schedule
from stories.steps.step import Step

TOO_LATE = (409, 422)
"""The responses if an action is too late. The model does not rely on them, and judges by what arrives."""


class Action(Step):
    starts_work = True


class Cancel(Action):
    """Cancel a request for everyone. An outbox row is deleted, but a schedule continues."""

    name: str

    def is_possible(self, world):
        known = self.name in world.later or any(message.name == self.name for message in world.messages)
        return known and self.name not in world.broadcasts

    async def perform(self, app, world):
        step = app.requests[self.name][0]
        if isinstance(step, Schedule):
            chosen = {"schedule_id": app.created[self.name]}
        elif isinstance(step, Outbox):
            if self.name in world.later:
                await app.stage.delete_from_outbox(app.created[self.name])
            chosen = {"request_ids": [f"outbox-{app.created[self.name]}"]}
        else:
            chosen = {"request_ids": app.request_ids[self.name]}
        await app.call("POST", "/v1/notifications/cancel", chosen)

    def apply(self, world):
        if isinstance(world.later.get(self.name), Row):
            del world.later[self.name]
        world.cancel([message for message in world.messages if message.name == self.name])


class CancelFor(Action):
    """Cancel, by their ids, one user's messages with this name on a channel. A digest is named `digest`."""

    who: str
    name: str
    channel: str = "email"

    async def perform(self, app, _):
        for record in await _records(app, self.who, self.name, self.channel):
            await app.call("POST", f"/v1/notifications/{record['id']}/cancel", {}, allow=TOO_LATE)

    def apply(self, world):
        messages = _messages(world, self.who, self.name, self.channel)
        world.cancel(messages)
        if self.name in world.broadcasts:
            world.broadcasts[self.name].cancel_replacement(messages)


class SteerSchedule(Action):
    """`pause`, `resume` or `end` a schedule."""

    name: str
    how: str

    def is_possible(self, world):
        return isinstance(world.later.get(self.name), Recurrence)

    async def perform(self, app, _):
        path = f"/v1/schedules/{app.created[self.name]}"
        method, path = ("DELETE", path) if self.how == "end" else ("POST", f"{path}/{self.how}")
        await app.call(method, path, allow=TOO_LATE)

    def apply(self, world):
        world.later[self.name].paused = self.how == "pause"
        if self.how == "end":
            del world.later[self.name]


class Remove(Action):
    """Remove a user from a topic or a prefix."""

    who: str
    topic: str
    with_test_key: bool = False

    async def perform(self, app, _):
        topic, key = app.own(self.topic), await app.create_test_key() if self.with_test_key else None
        if topic.endswith("/"):
            await app.call("DELETE", f"{app.user_path(self.who)}/topics?prefix={topic}", key=key)
        else:
            await app.call("POST", f"/v1/topics/{topic}/followers", {"remove": [app.own(self.who)]}, key=key)

    def apply(self, world):
        user = world.user(self.who)
        user.follows = {topic for topic in user.follows if not topic_covers(self.topic, topic)}
        digests.take_back(world, world.of(user), lambda message: topic_covers(self.topic, message.topic))


class Erase(Action):
    """`DELETE` a user. That is rejected for a merged id, and if it does not decide about a guest."""

    who: str
    include_paired: bool | None = None

    def _users(self, world: World) -> list[User]:
        user = world.last_user(self.who)
        if user.merged_into or (self.include_paired is None and identity.would_leave_guest(world, user)):
            return []
        return [user, *identity.find_guests(world, user.places)] if self.include_paired else [user]

    async def perform(self, app, world):
        users = self._users(world)
        query = "" if self.include_paired is None else f"?include_paired={self.include_paired}".lower()
        await app.call("DELETE", app.user_path(self.who) + query, allow=() if users else (409,))
        for user in users:
            app.forget_ids(world.names_of(user))

    def apply(self, world):
        for user in self._users(world):
            identity.erase(world, user)


class See(Action):
    """A user opens the inbox."""

    who: str

    async def perform(self, app, _):
        items = (await app.call("GET", f"{app.user_path(self.who)}/inbox?limit=100"))["items"]
        if items:
            token = await app.call("POST", "/v1/tokens/inbox", {"recipient": app.own(self.who)})
            marks = {"seen": True, "ids": [item["id"] for item in items]}
            await app.call("POST", "/v1/inbox/mark", marks, key=token["access_token"])

    def apply(self, world):
        for message in world.inbox_of(world.user(self.who)):
            message.seen = True


class Replay(Action):
    """Replay each of a user's dead letters that was not sent again yet."""

    who: str
    to_current_address: bool | None = None

    async def perform(self, app, _):
        letters = await app.call("GET", f"/v1/dead-letters?replayed=false&user_id={app.user_id(self.who)}")
        for letter in letters["dead_letters"]:
            body = given(to_current_address=self.to_current_address)
            await app.call("POST", f"/v1/dead-letters/{letter['id']}/replay", body, allow=TOO_LATE)

    def apply(self, world):
        for message in world.of(world.user(self.who)):
            if message.has_dead_letter:
                _send_again(world, message, to_current_address=self.to_current_address)


class ReplayInJob(Replay):
    async def perform(self, app, _):
        letters = {"user_id": app.user_id(self.who), "replayed": False}
        job = given(filter=letters, to_current_address=self.to_current_address)
        await app.call("POST", "/v1/dead-letters/replays", job)


class Repeat(Action):
    """Send a user's first message with this name again, if it is finished."""

    who: str
    name: str
    channel: str = "email"
    to_current_address: bool | None = None

    async def perform(self, app, _):
        for record in (await _records(app, self.who, self.name, self.channel))[:1]:
            if record["settled"]:
                body = given(to_current_address=self.to_current_address)
                await app.call("POST", f"/v1/notifications/{record['id']}/repeat", body, allow=TOO_LATE)

    def apply(self, world):
        for message in _messages(world, self.who, self.name, self.channel)[:1]:
            if not message.is_open:
                _send_again(world, message, to_current_address=self.to_current_address)


def _send_again(world: World, message: Message, *, to_current_address: bool | None) -> None:
    """The row for dead letters in tests/stories/waiting.md."""
    events = [event for event in message.events if not event.removed]
    broadcast = world.broadcasts.get(message.name)
    is_gone = message.events and (not events or message.state is State.REPLACED)
    current = message.user.places_on(message.channel)
    has_moved = any(one.named and current and one.named not in current for one in events or [message])
    if (
        is_gone
        or (has_moved and to_current_address is None)
        or message.has_expired(world.now)
        or (broadcast and not broadcast.allows_again(world, message))
    ):
        return
    again = world.add_like(message, origin=message, events=events)
    message.has_dead_letter = False
    if message.state is State.FAILED:
        again.version = world.version
    if broadcast:
        again.version, again.revision = broadcast.version, broadcast.revision
        again.is_extra = message.state is State.SENT
    if to_current_address is False:
        again.follows_account = False
    if to_current_address:
        again.named, again.events = None, [replace(event, named=None) for event in events]


class Steer(Action):
    """`pause`, `resume`, `stop` or `retry` a broadcast."""

    name: str
    how: str

    def is_possible(self, world):
        return self.name in world.broadcasts

    async def perform(self, app, _):
        path = f"/v1/broadcasts/{app.created[self.name]}"
        method, path = ("DELETE", path) if self.how == "stop" else ("POST", f"{path}/{self.how}")
        await app.call(method, path, allow=TOO_LATE)

    def apply(self, world):
        broadcast = world.broadcasts[self.name]
        if self.how == "resume":
            broadcast.paused = False
        elif self.how == "retry" and not broadcast.stopped:
            broadcast.retry(world)
        elif self.how == "pause" and not broadcast.is_finished(world):
            broadcast.pause(world)
        elif self.how == "stop" and not broadcast.is_finished(world):
            broadcast.stop(world)


class Correct(Action):
    """Give a broadcast a new text, and the newest version of its template."""

    name: str

    def is_possible(self, world):
        return self.name in world.broadcasts

    async def perform(self, app, world):
        step: Broadcast = app.requests[self.name][0]
        notification = step.notification(app, world.broadcasts[self.name].revision + 1)
        correction = {"notification": notification, "template_version": None, "confirm_required": True}
        await app.call("PATCH", f"/v1/broadcasts/{app.created[self.name]}", correction, allow=TOO_LATE)

    def apply(self, world):
        broadcast = world.broadcasts[self.name]
        if broadcast.can_be_corrected(world):
            broadcast.correct(world)


async def _records(app, person: str, name: str, channel: str) -> list[dict]:
    records = await app.notifications(person)
    return [
        one for one in records if (one["metadata"].get("name", "digest"), one["channel"]) == (name, channel)
    ]


def _messages(world: World, person: str, name: str, channel: str) -> list[Message]:
    return [one for one in world.of(world.user(person)) if (one.name, one.channel) == (name, channel)]

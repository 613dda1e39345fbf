"""Steps by which the bell follows the application's data. The judge then compares every inbox."""

from stories.application import Application, given
from stories.model import digests
from stories.model.people import User, topic_covers
from stories.model.promise import Message
from stories.model.world import World
from stories.steps.actions import Action
from stories.steps.sending import Outbox


class Withdraw(Action):
    """Take back the messages of a request, a topic or prefix, a user, or of these together."""

    name: str | None = None
    topic: str | None = None
    who: str | None = None

    def is_possible(self, world):
        """Schedules and broadcasts have no request id that the application knows."""
        is_request = self.name not in world.broadcasts and self.name not in world.schedules
        is_known = any(message.name == self.name for message in world.messages)
        return super().is_possible(world) and (self.name is None or (is_request and is_known))

    async def perform(self, app, world):
        chosen = given(topic=app.own(self.topic), user_id=self.who and app.user_id(self.who))
        for request_id in self._request_ids(app):
            body = {"filter": chosen | given(request_id=request_id), "withdraw": True}
            await app.call("POST", "/v1/notifications/cancel", body)
        return await _read_inboxes(app, world)

    def _request_ids(self, app: Application) -> list[str | None]:
        if self.name is None:
            return [None]
        if isinstance(app.requests[self.name][0], Outbox):
            return [f"outbox-{app.created[self.name]}"]
        return app.request_ids[self.name]

    def apply(self, world):
        for user in [world.user(self.who)] if self.who else world.stored_users:
            digests.take_back(world, world.of(user), self._matches)
            for message in world.inbox_of(user):
                message.withdrawn = self._matches(message)
        world.response = _describe_inboxes(world)

    def _matches(self, message: Message) -> bool:
        is_of_topic = self.topic is None or topic_covers(self.topic, message.topic)
        return is_of_topic and self.name in (None, message.name)


class MarkRead(Action):
    """The back end marks a user's messages of a topic or a prefix as read."""

    who: str
    topic: str

    async def perform(self, app, world):
        path = f"{app.user_path(self.who)}/inbox/mark?topic={app.own(self.topic)}"
        await app.call("POST", path, {"read": True})
        return await _read_inboxes(app, world)

    def apply(self, world):
        for message in world.inbox_of(world.user(self.who)):
            if topic_covers(self.topic, message.topic):
                message.seen = message.read = True
        world.response = _describe_inboxes(world)


async def _read_inboxes(app: Application, world: World) -> list[str]:
    lines = []
    for user in _staying_users(world):
        for item in (await app.call("GET", f"{app.user_path(user.person)}/inbox?limit=100"))["items"]:
            name = item["title"].partition(": ")[2].split()[0]
            lines.append(_describe(user, name, seen=bool(item["seen_at"]), read=bool(item["read_at"])))
    return lines


def _describe_inboxes(world: World) -> list[str]:
    return [
        _describe(user, message.name, seen=message.seen, read=message.read)
        for user in _staying_users(world)
        for message in world.inbox_of(user)
    ]


def _describe(user: User, name: str, *, seen: bool, read: bool) -> str:
    return f"{name} in the inbox of {user.person}, {seen=}, {read=}"


def _staying_users(world: World) -> list[User]:
    return [user for user in world.stored_users if user.goodbye is None]

"""What a request with a `replace_key` does for one recipient (docs/reference/replacing.md)."""

from stories.model.people import Place, User
from stories.model.promise import Message, State
from stories.model.world import KeyedRequest, World, Written
from stories.timetable import DAY


def _requests_of(world: World, key: str, user: User) -> list[KeyedRequest]:
    return [one for one in world.keyed if one.key == key and one.messages[0].user is user]


def find_latest(world: World, key: str, user: User) -> KeyedRequest | None:
    """The user's latest request with the key, under any of their ids."""
    return max(reversed(_requests_of(world, key, user)), key=lambda one: one.written, default=None)


def is_cancelled(request: KeyedRequest) -> bool:
    return all(one.state is State.CANCELLED for one in request.messages if not one.first)


def repeats_latest(world: World, key: str, user: User, name: str, named: set[Place]) -> bool:
    """Whether a request is the same as the latest. Requests with different names have different variables."""
    latest = find_latest(world, key, user)
    if latest is None or is_cancelled(latest) or (latest.name, latest.named) != (name, named):
        return False
    is_recent = world.now < latest.messages[0].accepted + DAY
    return latest.has_time or is_recent or any(message.is_open for message in latest.messages)


def keep_latest(world: World, key: str, user: User, written: Written) -> None:
    """A request that is the same as the latest moves its time forward."""
    latest = find_latest(world, key, user)
    latest.written = max(latest.written, written)


def take_over(world: World, request: KeyedRequest, *, races: bool) -> list[Message]:
    """Make a request the latest, unless it is older. Returns the earlier messages that it has cancelled.

    A request `races` if the same jump of the clock has made it and other work due.
    """
    user = request.messages[0].user
    latest = find_latest(world, request.key, user)
    if latest and request.written < latest.written:
        world.cancel(request.messages)
        return []
    earlier = [message for one in _requests_of(world, request.key, user) for message in one.messages]
    waiting = [message for message in earlier if message.is_open]
    if races:
        waiting = [one for one in waiting if world.now < one.due or not world.doubts.maybe()]
    world.cancel(waiting)
    world.keyed.append(request)
    return waiting

"""What a request with a `replace_key` does for one recipient (docs/reference/replacing.md)."""

from stories.model.people import User
from stories.model.promise import Message, State
from stories.model.world import KeyedRequest, World, Written

REMEMBERED = 12
"""The hours for which a finished request counts, from when it was due."""


def _requests_of(world: World, key: str, user: User) -> list[KeyedRequest]:
    return [one for one in world.keyed if one.key == key and one.messages[0].user is user]


def find_latest(world: World, key: str, user: User) -> KeyedRequest | None:
    """The user's latest request with the key, under any of their ids."""
    return max(reversed(_requests_of(world, key, user)), key=lambda one: one.written, default=None)


def is_cancelled(request: KeyedRequest) -> bool:
    return all(one.state is State.CANCELLED for one in request.messages if not one.first)


def repeats_latest(world: World, request: KeyedRequest) -> bool:
    """Whether a request is a duplicate. Requests with different names have different variables."""
    latest = find_latest(world, request.key, request.messages[0].user)
    if latest is None or (latest.name, latest.named) != (request.name, request.named):
        return False
    if latest.at == request.at and not is_cancelled(latest):
        return latest.at is not None or _still_counts(world, latest)
    was_sent = any(message.reached for message in latest.messages)
    return was_sent and request.due <= world.now and _still_counts(world, latest)


def _still_counts(world: World, request: KeyedRequest) -> bool:
    if any(message.is_open for message in request.messages):
        return True
    end = request.due + REMEMBERED
    return world.now < end or (world.now == end and world.doubts.maybe())  # Two acts are that far apart.


def is_outdated(world: World, key: str, user: User, written: Written) -> bool:
    """Whether the latest request, or a cancel by the key, came after this time."""
    cancels = [
        one
        for one in world.key_cancels
        if one.key == key and (one.user is None or world.users[one.user].remaining is user)
    ]
    return any(written < one.written for one in (*cancels, *_requests_of(world, key, user)))


def keep_latest(world: World, key: str, user: User, written: Written) -> None:
    """A request that is the same as the latest moves its time forward."""
    latest = find_latest(world, key, user)
    latest.written = max(latest.written, written)


def take_over(world: World, request: KeyedRequest, *, races: bool) -> list[Message]:
    """Make a request the latest, unless it is older. Returns the earlier messages that it has cancelled.

    A request `races` if the same jump of the clock has made it and other work due.
    """
    user = request.messages[0].user
    if is_outdated(world, request.key, user, request.written):
        world.cancel(request.messages)
        return []
    earlier = [message for one in _requests_of(world, request.key, user) for message in one.messages]
    waiting = [message for message in earlier if message.is_open]
    if races:
        waiting = [one for one in waiting if world.now < one.due or not world.doubts.maybe()]
    world.cancel(waiting)
    world.keyed.append(request)
    return waiting

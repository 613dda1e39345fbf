"""What a request with a `replace_key` does for one recipient (docs/cancelling.md)."""

from stories.model.identity import find_guest
from stories.model.people import User
from stories.model.promise import Message, State
from stories.model.world import KeyedRequest, World, Written

REMEMBERED = 12
"""The hours for which a finished request counts, from when it was due."""


def _requests_of(world: World, key: str, user: User) -> list[KeyedRequest]:
    return [one for one in world.keyed if one.key == key and one.messages[0].user is user]


def find_latest(world: World, key: str, user: User) -> list[KeyedRequest]:
    """The latest request with the key of each of the user's ids."""
    return [one for one in _requests_of(world, key, user) if one.is_latest]


def find_of_guests(world: World, key: str, user: User, recipients: list[User]) -> list[KeyedRequest]:
    """The requests to the guests at the user's unconfirmed addresses, unless those are recipients too."""
    guests = [guest for address in user.unconfirmed if (guest := find_guest(world, address))]
    others = [guest for guest in guests if all(guest is not one for one in (user, *recipients))]
    return [request for guest in others for request in _requests_of(world, key, guest)]


def is_cancelled(request: KeyedRequest) -> bool:
    return all(one.state is State.CANCELLED for one in request.messages if not one.first)


def find_repeated(world: World, request: KeyedRequest, *, has_used_id: bool) -> KeyedRequest | None:
    """The latest request of which this one is a duplicate."""
    latest = find_latest(world, request.key, request.messages[0].user)
    return next((one for one in latest if _repeats(world, request, one, has_used_id=has_used_id)), None)


def _repeats(world: World, request: KeyedRequest, latest: KeyedRequest, *, has_used_id: bool) -> bool:
    """Requests with different names have different variables."""
    if (latest.name, latest.named) != (request.name, request.named):
        return False
    if latest.at == request.at and not is_cancelled(latest):
        return latest.at is not None or has_used_id or _still_counts(world, latest)
    was_sent = any(message.reached for message in latest.messages)
    return was_sent and request.due <= world.now and (has_used_id or _still_counts(world, latest))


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


def keep_latest(
    world: World, latest: KeyedRequest, written: Written, of_guests: list[KeyedRequest]
) -> list[Message]:
    """A duplicate moves the latest's time forward. Returns the cancelled messages of merged ids."""
    requests = _requests_of(world, latest.key, latest.messages[0].user)
    latest.written = max(written, *(one.written for one in requests))
    is_late = any(latest.written < one.written for one in of_guests)
    return _end_others(world, latest, [] if is_late else of_guests, races=False)


def take_over(
    world: World, request: KeyedRequest, of_guests: list[KeyedRequest], *, races: bool
) -> list[Message]:
    """Make a request the latest, unless it is older. Returns the earlier messages that it has cancelled.

    A request `races` if the same jump of the clock has made it and other work due.
    """
    user = request.messages[0].user
    is_late = any(request.written < one.written for one in of_guests)
    if is_late or is_outdated(world, request.key, user, request.written):
        world.cancel(request.messages)
        return []
    world.keyed.append(request)
    return _end_others(world, request, of_guests, races=races)


def _end_others(
    world: World, latest: KeyedRequest, of_guests: list[KeyedRequest], *, races: bool
) -> list[Message]:
    others = [one for one in _requests_of(world, latest.key, latest.messages[0].user) if one is not latest]
    for other in others:
        other.is_latest = False
    waiting = [message for other in others + of_guests for message in other.messages if message.is_open]
    if races:
        waiting = [one for one in waiting if world.now < one.due or not world.doubts.maybe()]
    world.cancel(waiting)
    return waiting

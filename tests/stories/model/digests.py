"""When events are held, and which digests they become (docs/digests.md)."""

from collections import defaultdict
from collections.abc import Callable

from stories.model.promise import Message, State
from stories.model.world import World
from stories.timetable import DIGEST_EVERY, FALLBACK_AFTER, HOUR, WEEK

DIGESTED_CATEGORIES = ("comments", "reviews")
PER_TOPIC = "reviews"


def digest_time(event: Message, since: float) -> float:
    """When an event is due. A fallback first leaves its time to the first message."""
    earliest = max(since, event.accepted + FALLBACK_AFTER, event.earliest) if event.first else since
    match event.user.every.get(event.category):
        case "now":
            return earliest
        case "hour":
            return event.user.next_time(earliest, 0, HOUR)
        case "day":
            return event.user.next_time(earliest, 8)
        case "week":
            return event.user.next_time(earliest, 8, WEEK)
    return max(since + DIGEST_EVERY, earliest)


def hold(event: Message, since: float) -> None:
    """Put an event into its open digest."""
    event.has_waited = True
    event.state, event.due = State.HELD, since if event.follows_digest else digest_time(event, since)


def timing_of(event: Message) -> tuple[str | None, int]:
    """The user's choice and time zone, which decide when an event is due."""
    return event.user.every.get(event.category), event.user.zone


def reschedule(world: World, events: list[Message]) -> None:
    """Give held events their new time, after their timing has changed."""
    # Quiet hours may have kept a digest open that is due by both choices.
    stays_due = any(event.due <= world.now for event in events) and world.doubts.maybe()
    for event in events:
        has_duration = event.user.every.get(event.category) is None
        hold(event, event.accepted if has_duration or stays_due else world.now)


def close_due(world: World) -> None:
    open_digests = defaultdict(list)
    for event in world.having(State.HELD):
        topic = event.topic if event.category == PER_TOPIC else None
        open_digests[event.created_for, event.category, event.channel, topic, event.follows_digest].append(
            event
        )
    for events in (same for held in open_digests.values() for same in _by_address(held)):
        is_due = any(event.due <= world.now for event in events) and not events[0].quiet_until(world.now)
        if is_due and not _is_overtaken(world, events):
            _close(world, events)


def _is_overtaken(world: World, events: list[Message]) -> bool:
    """If a jump of the clock makes a held fallback due with its first message, either can be first."""
    firsts = [world.carrier(event.first) for event in events if event.first]
    return any(world.is_due(first) and not world.is_down(first) for first in firsts) and world.doubts.maybe()


def _close(world: World, events: list[Message]) -> None:
    for event in events:
        if any(other.seen and other.name == event.name for other in world.of(event.user)):
            event.state = State.CANCELLED
        elif event.is_muted:
            event.state = State.STOPPED
    wanted = [event for event in events if event.is_open]
    if len(wanted) > 1 and wanted[0].channel in world.digest_channels:
        _send_together(world, wanted)
    for event in events:
        if event.is_open:
            event.state, event.due = State.WAITING, world.now
    for fallback in world.having(State.STANDBY):
        if fallback.first in events:
            fallback.due, fallback.follows_digest = world.now + FALLBACK_AFTER, True
            fallback.may_be_held &= not fallback.first.is_open


def _send_together(world: World, events: list[Message]) -> None:
    for event in events:
        event.state = State.DIGESTED
        if event.follows_account:
            event.named, event.follows_account = None, False
    world.add_like(events[0], name="digest", topic=None, events=events, version=world.version)


def _by_address(events: list[Message]) -> list[list[Message]]:
    groups = defaultdict(list)
    for event in events:
        groups[frozenset(event.places)].append(event)
    return list(groups.values())


def still_stands(world: World, digest: Message) -> bool:
    """Judge each event of a closed digest as if it were sent alone. If they differ, the digest ends."""
    wanted = [event for event in digest.events if not event.is_muted]
    if not wanted:
        digest.state = State.STOPPED
    elif wanted != digest.events or len(_by_address(wanted)) > 1:
        replace(world, digest, wanted)
    else:
        digest.named, digest.version = wanted[0].named, world.version
        digest.expires = world.digest_valid and digest.accepted + world.digest_valid
    return digest.is_open


def take_back(world: World, messages: list[Message], matches: Callable[[Message], bool]) -> None:
    """Cancel the messages that match, and take the events that match out of closed digests."""
    world.cancel([message for message in messages if matches(message)])
    for digest in messages:
        for event in digest.events:
            event.removed |= matches(event)
        if digest.is_open and any(event.removed for event in digest.events):
            replace(world, digest, [event for event in digest.events if not event.removed])


def replace(world: World, digest: Message, events: list[Message]) -> None:
    """End a closed digest, and send these of its events in new messages."""
    digest.state = State.REPLACED
    for group in _by_address(events):
        if len(group) == 1:
            world.add_like(group[0], stands_for=group[0])
        else:
            _send_together(world, group)

"""When a fallback is sent, and when it is not needed (docs/sending.md, "Fallback")."""

from stories.model import digests
from stories.model.promise import Message, State
from stories.model.world import World
from stories.timetable import FALLBACK_AFTER

_BEST_SIGNS = {"inbox": "displayed", "push": "sent", "chat": "sent", "email": "delivered", "sms": "delivered"}
"""What `reached` means on the stage. Its devices are apps, and its emails and text messages have webhooks."""


def decide(world: World) -> None:
    """Cancel or release the fallbacks that wait. If the first message is in a digest, that one counts."""
    for fallback in world.having(State.STANDBY, State.HELD, State.WAITING):
        if fallback.first and not fallback.reached:
            _decide(world, fallback, world.carrier(fallback.first))
    world.cancel([fallback.first for fallback in world.having(State.SENT) if _ends_first(fallback)])


def _ends_first(fallback: Message) -> bool:
    """Whether a fallback that has been sent cancels its first message."""
    first = fallback.first
    if first is None or fallback.unless != "reached":
        return False
    return first.is_open and first.channel != "inbox" and not first.reached


def _count_from_queue(world: World, fallback: Message) -> None:
    """A jump of the clock makes Tidings late with a first message that has waited for its time."""
    fallback.awaits_queue, later = False, world.now + FALLBACK_AFTER
    if fallback.state is State.STANDBY and not fallback.may_be_held and not fallback.has_expired(later):
        fallback.due = max(fallback.due, later)


def _decide(world: World, fallback: Message, first: Message) -> None:
    if fallback.awaits_queue and world.is_due(first):
        _count_from_queue(world, fallback)
    if _has_reached(first, fallback.unless) or first.state is State.CANCELLED:
        fallback.state = State.CANCELLED
    elif fallback.state is not State.STANDBY or first.state is State.HELD:
        return
    elif first.state in (State.FAILED, State.STOPPED, State.REPLACED):
        _release(world, fallback)
    elif fallback.due <= world.now and (not world.is_due(first) or world.doubts.maybe()):
        _release(world, fallback)  # If a jump of the clock passes both times, either can be first.


def _has_reached(first: Message, unless: str) -> bool:
    match _BEST_SIGNS[first.channel] if unless == "reached" else unless:
        case "displayed":
            return first.seen
        case "delivered" if first.channel == "inbox":
            return first.seen
        case "delivered" if first.channel == "email":
            return bool(first.reports & {"delivered", "complained"})
        case "delivered" if first.channel in ("push", "chat"):
            return False
    return first.state is State.SENT


def _release(world: World, fallback: Message) -> None:
    fallback.state, fallback.due = State.WAITING, world.now
    if fallback.may_be_held:
        digests.hold(fallback, fallback.accepted)


def postpone(world: World, first: Message) -> None:
    """If the quiet hours that hold a message cover its fallback too, that one waits for the next attempt."""
    for fallback in world.having(State.STANDBY, State.HELD):
        if fallback.first is first and fallback.quiet_until(world.now):
            fallback.earliest = first.due + FALLBACK_AFTER
            fallback.due = max(fallback.due, fallback.earliest)


def is_overtaken(world: World, message: Message, due: list[Message]) -> bool:
    """If a fallback is due together with its first message, that may still cancel it."""
    first = message.first and world.carrier(message.first)
    return any(one is first and not world.is_down(one) for one in due) and world.doubts.maybe()


def is_outrun(world: World, message: Message) -> bool:
    """If a fallback has just been sent, the cancellation may still reach its first message, which is due."""
    sent = (one for one in world.having(State.SENT) if one.first is message)
    return any(map(_ends_first, sent)) and world.doubts.maybe()

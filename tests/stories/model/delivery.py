"""The rules for messages that are due: attempts, bounces and frequency caps."""

from itertools import permutations

from stories.model import digests, fallbacks, identity
from stories.model.people import Place, User
from stories.model.promise import Arrival, Message, State, copy_is_sent, open_places, verdict
from stories.model.world import World
from stories.timetable import MAX_ATTEMPTS, RETRY_DELAY


def settle(world: World) -> None:
    """Do everything that is due at the world's time."""
    for message in world.messages:
        message.has_waited |= message.is_open and world.now > message.accepted
    for user in identity.find_due_erasures(world):
        if world.doubts.maybe():  # If a jump of the clock makes other work due too, either can be first.
            identity.erase(world, user)
    for source in list(world.later.values()):
        source.proceed(world)
    states = None
    while states != (states := [(message.state, message.due) for message in world.messages]):
        _do_due_work(world)
    for message in world.messages:
        message.is_parked = world.is_due(message)
    world.fresh_bounces.clear()


def _do_due_work(world: World) -> None:
    fallbacks.decide(world)
    digests.close_due(world)
    for broadcast in world.broadcasts.values():
        broadcast.proceed(world)
    due = _due_in_order(world)
    for message in due:
        if world.is_down(message) and not _is_probed(world, message):
            continue
        if fallbacks.is_overtaken(world, message, due) or fallbacks.is_outrun(world, message):
            continue
        if not message.events or digests.still_stands(world, message):
            _attempt(world, message)
    for user in identity.find_due_erasures(world):
        identity.erase(world, user)


def _due_in_order(world: World) -> list[Message]:
    """Messages that are due together have no order. That matters under a cap, and around a bounce."""
    due, first = [message for message in world.messages if world.is_due(message)], []
    for user in (user for user in world.stored_users if user.cap):
        sendable = [
            one for one in due if one.user is user and verdict(one, world.consent, world.now) is State.SENT
        ]
        rivals = [one for one in sendable if _is_under_cap(one) and not world.is_down(one)]
        room = user.cap.most - sum(
            one.state is State.SENT and not one.required for one in _recent(world, user)
        )
        if len(rivals) > 1 and room > 0:
            first += world.doubts.choose(list(permutations(rivals, min(room, len(rivals)))))
    bouncing = [one for one in due if any(world.troubles.get(place) == "bounce" for place in one.places)]
    if len(bouncing) > 1:
        first.insert(0, world.doubts.choose(bouncing))
    trying = [one for one in due if _needs_try(world, one) and not world.is_down(one)]
    for place in sorted({place for one in trying for place in one.places}):
        first.append(world.doubts.choose([one for one in trying if place in one.places]))
    first += [one for one in due if one.first and one.unless == "reached"]
    return list({one.number: one for one in first + due}.values())


def _is_probed(world: World, message: Message) -> bool:
    """In an outage, a worker looks at only some messages. That matters if they would end."""
    changes = verdict(message, world.consent, world.now) is not State.SENT or any(
        event.is_muted for event in message.events
    )
    return (changes or _is_capped(world, message)) and world.doubts.maybe()


def _attempt(world: World, message: Message) -> None:
    if message.named:
        message.named = next(iter(message.places), message.named)
    state, message.handled = verdict(message, world.consent, world.now), world.now
    if state is State.STOPPED and _may_not_know_bounce(world, message):
        state = State.FAILED
    if state is State.WAITING:
        message.due = message.quiet_until(world.now)
        fallbacks.postpone(world, message)
    elif state is State.SENT and (_is_capped(world, message) or _may_meet_other_try(world, message)):
        message.state = State.STOPPED
    elif state is State.SENT:
        _hand_to_provider(world, message)
    else:
        message.state = state
    message.has_dead_letter = message.state is State.FAILED


def _may_not_know_bounce(world: World, message: Message) -> bool:
    """Emails that are sent together can all bounce, before the first one has suppressed the address."""
    if world.fresh_bounces & message.places and world.doubts.maybe():
        message.bounced |= message.places
    return bool(message.bounced)


def _needs_try(world: World, message: Message) -> bool:
    """Whether an attempt would use the one try that a bounced address has in a day."""
    return message.is_security_email and any(
        world.consent.suppressions.needs_try(place, world.now) for place in message.places
    )


def _may_meet_other_try(world: World, message: Message) -> bool:
    """Another email that is attempted at the same moment holds the try, even if it then sends nothing."""
    if not _needs_try(world, message):
        return False
    others = (one for one in world.messages if one is not message and one.places == message.places)
    waiting = (one for one in others if one.is_security_email and one.is_open)
    sendable = (one for one in waiting if verdict(one, world.consent, world.now) is State.SENT)
    return any(world.is_due(one) or one.handled == world.now for one in sendable) and world.doubts.maybe()


def _use_try(world: World, message: Message) -> None:
    """Only an email that the provider accepts, or whose address it rejects, uses the try up."""
    [place] = message.places
    if world.troubles.get(place) not in (None, "bounce"):
        return
    if place not in world.fresh_bounces or not world.doubts.maybe():
        world.consent.suppressions.use_try(place, world.now)


def _is_under_cap(message: Message) -> bool:
    cap = message.user.cap
    return cap is not None and cap.channel in (None, message.channel) and not message.required


def _recent(world: World, user: User) -> list[Message]:
    """The messages that providers have got in the period of the user's cap. A merge adds none."""
    attempted = (
        one
        for one in world.of(user)
        if one.counts_for == user.number and world.now - one.attempted < user.cap.hours
    )
    return [message for message in attempted if user.cap.channel in (None, message.channel)]


def _being_tried(world: World, user: User) -> list[Message]:
    """The messages that meet an outage now. Each has a place under the cap until its attempt has failed."""
    fresh = (one for one in world.of(user) if world.is_due(one) and world.is_down(one) and not one.is_parked)
    return [
        one for one in fresh if _is_under_cap(one) and verdict(one, world.consent, world.now) is State.SENT
    ]


def _is_capped(world: World, message: Message) -> bool:
    """The manual does not say whether required messages count, or those that no provider has accepted."""
    if not _is_under_cap(message):
        return False
    recent = [other for other in _recent(world, message.user) if other is not message]
    if sum(other.state is State.SENT and not other.required for other in recent) >= message.user.cap.most:
        return True
    places = {other.number for other in recent + _being_tried(world, message.user)} - {message.number}
    return len(places) >= message.user.cap.most and world.doubts.maybe()


def _hand_to_provider(world: World, message: Message) -> None:
    if world.is_down(message):
        return
    responses = {place: world.troubles.get(place) for place in open_places(message, world.consent, world.now)}
    if _needs_try(world, message):
        _use_try(world, message)
    message.attempts, message.attempted = message.attempts + 1, world.now
    if (cap := message.user.cap) and cap.channel in (None, message.channel):
        message.counts_for = message.user.number
    for place, trouble in responses.items():
        if trouble is None and place not in message.reached:
            message.reached.add(place)
            _arrive(world, message, place)
        elif trouble == "bounce":
            message.bounced.add(place)
            if "hard_bounce" not in world.consent.suppressions.of(place, world.now):
                world.fresh_bounces.add(place)
            world.consent.suppressions.add_bounce(place, world.now)
    if "defer" in responses.values() and message.attempts < MAX_ATTEMPTS:
        message.due = world.now + RETRY_DELAY
        return
    message.state = State.SENT if message.reached else State.FAILED
    if message.reached and copy_is_sent(message, world.consent, world.now):
        _arrive(world, message, message.copy)


def _arrive(world: World, message: Message, place: Place) -> None:
    arrival = Arrival(place, message.greets or message.user.person, message.text)
    world.arrivals.append(arrival)
    if place in message.places:
        message.arrival = arrival
        message.link_is_for_user = place in message.user.places or not message.user.has_confirmed_email

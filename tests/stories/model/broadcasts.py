"""How a broadcast becomes messages (docs/broadcasts.md)."""

from dataclasses import dataclass, field

from stories.model.people import User
from stories.model.promise import Message, State
from stories.model.world import World


@dataclass
class Mailing:
    """A broadcast. If it warms up, it may send one message in each period."""

    name: str
    channel: str
    category: str
    topic: str | None
    start: float
    version: int
    warm_up: int | None
    """The hours of a period."""
    once_per_address: bool
    remaining: list[User]
    """The recipients who have no message yet."""
    audience: str | None
    skip_one_off: bool
    valid: float | None
    """The hours after which its template lets each message expire."""
    revision: int = 1
    has_started: bool = False
    paused: bool = False
    stopped: bool = False
    passed_over: list[User] = field(default_factory=list)
    """The recipients whose address gets the message through another user."""

    def messages(self, world: World) -> list[Message]:
        return [message for message in world.messages if message.name == self.name and not message.is_extra]

    def may_send_on(self, channel: str) -> bool:
        return channel == self.channel and (bool(self.remaining) or not self.has_started)

    def is_finished(self, world: World) -> bool:
        waits = any(message.is_open for message in self.messages(world))
        return self.start <= world.now and not waits and all(user.erased for user in self.remaining)

    def can_be_corrected(self, world: World) -> bool:
        return not self.stopped and (self.paused or world.now < self.start or self.is_finished(world))

    def pause(self, world: World) -> None:
        self.paused = True
        self._replace_waiting(world)

    def correct(self, world: World) -> None:
        self.revision, self.version = self.revision + 1, world.version
        self._replace_waiting(world)

    def stop(self, world: World) -> None:
        self._replace_waiting(world)
        self.stopped, self.remaining, self.passed_over = True, [], []

    def _replace_waiting(self, world: World) -> None:
        for message in self.messages(world):
            if message.is_open:
                message.state = State.REPLACED
                self.remaining.append(world.users[message.created_for])
        world.cancel([message for message in world.messages if message.name == self.name])

    def cancel_replacement(self, messages: list[Message]) -> None:
        """Cancel one user's messages. If a pause has ended the last one, nothing replaces it."""
        for message in [one for one in messages if not one.is_extra][-1:]:
            if message.state is State.REPLACED and self._waits(message.user):
                message.state = State.CANCELLED
                self.remaining = [user for user in self.remaining if user.remaining is not message.user]

    def _waits(self, user: User) -> bool:
        return any(one.remaining is user for one in self.remaining)

    def retry(self, world: World) -> None:
        """Send to the failed recipients again, unless their present address has bounced."""
        for message in {message.user.number: message for message in self.messages(world)}.values():
            failed = message.state is State.FAILED and not message.bounced & message.places
            if failed and all(user.number != message.created_for for user in self.remaining):
                self.remaining.append(world.users[message.created_for])
                message.has_dead_letter = False

    def allows_again(self, world: World, message: Message) -> bool:
        """Whether one of its messages may be repeated or replayed."""
        if self.paused or self.stopped or self._period_is_used(world):
            return False
        own = [other for other in world.of(message.user) if other.name == self.name]
        gets_it = self._waits(message.user) or any(one.is_open or one.state is State.SENT for one in own)
        return message.state is State.SENT or not (gets_it or self._address_has_got_it(world, message.user))

    def proceed(self, world: World) -> None:
        """Create the messages that may be sent now."""
        if self.paused or self.stopped or world.now < self.start:
            return
        if not self.has_started:
            self.has_started = True
            self.remaining = [user for user in self._read_audience(world) if user.places_on(self.channel)]
        if self.is_finished(world):
            self.remaining, self.passed_over = self.passed_over, []
            self.remaining = [user for user in self.remaining if not self._has_got_it(world, user)]
        self.remaining = [user for user in self.remaining if not user.erased]
        while self.remaining and not self._period_is_used(world):
            order_matters = (
                self.warm_up or self.once_per_address or any(one.merged_into for one in self.remaining)
            )
            user = world.doubts.choose(self.remaining) if order_matters else self.remaining[0]
            self.remaining.remove(user)
            if not self._has_got_it(world, user):
                self._send(world, user)
            elif self.once_per_address:
                self.passed_over.append(user)

    def _read_audience(self, world: World) -> list[User]:
        users = [user for user in world.stored_users if not (self.skip_one_off and user.is_one_off)]
        match self.audience:
            case "subscribers":
                return [user for user in users if user.is_subscriber]
            case "everyone":
                return [user for user in users if user.places_on("email")]
        return [user for user in users if self._waits(user)]

    def _send(self, world: World, user: User) -> None:
        content = {"version": self.version, "revision": self.revision, "topic": self.topic}
        message = world.add(
            Message(
                self.name,
                user.remaining,
                self.channel,
                self.category,
                accepted=world.now,
                due=world.now,
                expires=self.valid and world.now + self.valid,
                **content,
            )
        )
        message.created_for = user.number
        failed = (one for one in self.messages(world) if one.state is State.FAILED)
        is_retry = any(one.created_for == user.number for one in failed)
        message.greets = None if is_retry else user.person

    def _has_got_it(self, world: World, user: User) -> bool:
        return self._is_second_id(world, user) or self._address_has_got_it(world, user.remaining)

    def _is_second_id(self, world: World, user: User) -> bool:
        """Whether the same person has a message under another id. A failed one prevents no retry."""
        ended = (State.STOPPED, State.REPLACED)
        own = [one for one in self.messages(world) if one.user is user.remaining and one.state not in ended]
        is_retry = any(one.created_for == user.number for one in own)
        is_retry |= any(one.created_for == waiting.number for one in own for waiting in self.remaining)
        return any(
            one.created_for != user.number and not (is_retry and one.state is State.FAILED) for one in own
        )

    def _address_has_got_it(self, world: World, user: User) -> bool:
        """Whether the message of another user counts for this user's address."""
        return self.once_per_address and any(
            message.user is not user
            and message.state not in (State.STOPPED, State.REPLACED)
            and (message.reached or not message.user.erased)
            and (message.reached or message.places) & user.places
            for message in self.messages(world)
        )

    def _period_is_used(self, world: World) -> bool:
        if self.warm_up is None:
            return False
        messages = [message for message in world.messages if message.name == self.name]
        if any(one.is_open for one in messages):
            return True
        end = 0.0
        for message in messages:  # A period begins with its first message, even if that is cancelled later.
            end = end if message.accepted < end else message.accepted + self.warm_up
        begin = end - self.warm_up if world.now < end else end
        counted = (one for one in messages if one.state in (State.SENT, State.FAILED))
        in_period = [one for one in counted if one.handled >= begin]
        if any(one.accepted >= begin for one in in_period):
            return True
        # After a jump of the clock, an older message may have been sent just before the period began.
        return any(world.now - one.handled < self.warm_up for one in in_period) and world.doubts.maybe()

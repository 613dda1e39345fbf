"""Compares what has arrived with what the model allows.

The judge keeps every world that the manual allows, and drops those whose arrivals differ from the real ones.
If none is left, Tidings has broken its promise: a message went to the wrong place, had the wrong text, or
came too often, too early, too late, out of order or never.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import islice, product

from stories.model.delivery import settle
from stories.model.doubts import outcomes
from stories.model.people import Place
from stories.model.promise import Arrival, Message, State
from stories.model.world import World

MAX_WORLDS = 200

_STATES = {
    **dict.fromkeys(["accepted", "scheduled", "queued", "retrying", "parked"], State.WAITING),
    **dict.fromkeys(["sent", "delivered"], State.SENT),
    **dict.fromkeys(["failed", "dead_lettered", "bounced"], State.FAILED),
}
"""The recorded states that are compared. The others all mean that nothing arrives, and that this is right."""


class TooManyDoubts(Exception):
    """The story allows more than `MAX_WORLDS` outcomes. It ends, and all its verdicts count as doubted."""


class BrokenPromise(Exception):
    pass


@dataclass
class Judge:
    worlds: list[World] = field(default_factory=lambda: [World()])
    doubted: set[tuple[str, str, str]] = field(default_factory=set)
    """The name, person and channel of each message that was allowed both to arrive and not to arrive."""

    @property
    def world(self) -> World:
        """One of the worlds. They all agree about what the application knows."""
        return self.worlds[0]

    @property
    def verdicts(self) -> set[tuple[str, str, str]]:
        messages = (message for world in self.worlds for message in world.messages if not message.events)
        return {(message.name, message.user.person, message.channel) for message in messages}

    def change(self, change: Callable[[World], None]) -> None:
        changed = list(
            islice((one for world in self.worlds for one in outcomes(world, change)), MAX_WORLDS + 1)
        )
        if len(changed) > MAX_WORLDS:
            self.doubted = self.verdicts
            raise TooManyDoubts
        self.worlds = [world for index, world in enumerate(changed) if world not in changed[:index]]

    def check_arrivals(self, arrivals: list[Arrival]) -> None:
        """Do what is due in the model, and compare its arrivals with these."""
        self.change(settle)
        self._note_doubts()
        self._keep("arrived", Counter(arrivals), lambda world: Counter(world.arrivals))
        self._check_order(arrivals)
        for world in self.worlds:
            world.arrivals.clear()

    def check_records(self, person: str, records: list[dict], address_of: Callable) -> None:
        """A user's recorded states and addresses agree with the mailboxes."""
        recorded = Counter(_summary_of_record(record) for record in records if record["status"] in _STATES)

        def expected(world: World) -> Counter:
            messages = (
                one for one in world.of(world.user(person)) if one.is_open or one.state in _STATES.values()
            )
            return Counter(_summary_of_message(message, address_of) for message in messages)

        self._keep(f"recorded for {person}", recorded, expected)

    def check_response(self, response: list[str]) -> None:
        self._keep("in the response", Counter(response), lambda world: Counter(world.response))

    def check_users(self, mailbox: Place, people: list[str]) -> None:
        """Exactly the promised accounts and guests have an address."""

        def expected(world: World) -> Counter:
            return Counter(user.person for user in world.stored_users if mailbox in user.places)

        self._keep(f"stored with the address {mailbox.name}", Counter(people), expected)

    def check_progress(self, name: str, progress: dict) -> None:
        """A broadcast counts each user who has got it once, even after a replay or a repeat."""

        def expected(world: World) -> Counter:
            return Counter(
                sent=len(
                    {
                        one.created_for
                        for one in world.having(State.SENT)
                        if one.name == name and not one.is_extra
                    }
                )
            )

        self._keep(f"counted for {name}", Counter(sent=progress["sent"] + progress["delivered"]), expected)

    def _check_order(self, arrivals: list[Arrival]) -> None:
        for sequence, place in product(self.world.sequences, {one.place for one in arrivals}):
            names = [one.text.split()[0] for one in arrivals if one.place == place]
            if [name for name in names if name in sequence] != [name for name in sequence if name in names]:
                raise BrokenPromise(f"  {place} got {names}, but the promised order is {sequence}")

    def _keep(self, what: str, real: Counter, expected: Callable[[World], Counter]) -> None:
        fitting = [world for world in self.worlds if expected(world) == real]
        if not fitting:
            nearest = min(map(expected, self.worlds), key=lambda one: ((one - real) + (real - one)).total())
            lines = [f"  {what}, but not promised: {one}" for one in (real - nearest).elements()]
            lines += [f"  promised, but not {what}: {one}" for one in (nearest - real).elements()]
            raise BrokenPromise("\n".join(lines))
        self.worlds = fitting

    def _note_doubts(self) -> None:
        arriving = [
            {(word, one.person, one.place.channel) for one in world.arrivals for word in one.text.split()}
            for world in self.worlds
        ]
        if differing := set.union(*arriving) - set.intersection(*arriving):
            self.doubted |= differing & self.verdicts


def _summary_of_record(record: dict) -> str:
    state = _STATES[record["status"]]
    address = record["recipient"]["address"] if _has_address(record["channel"], state) else ""
    return f"{record['metadata'].get('name', 'digest')} by {record['channel']} {state.name} {address.lower()}"


def _summary_of_message(message: Message, address_of: Callable) -> str:
    state = State.WAITING if message.is_open else message.state
    address = address_of(*message.reached) if _has_address(message.channel, state) else ""
    return f"{message.name} by {message.channel} {state.name} {address}"


def _has_address(channel: str, state: State) -> bool:
    return state is State.SENT and channel in ("email", "sms")

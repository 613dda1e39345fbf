"""Opt-outs, and the users and addresses for which they hold (docs/preferences.md)."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from stories.model.people import Place, Switch, User
from stories.model.suppressions import SuppressionList


@dataclass
class Refusal:
    """An opt-out. It holds for its users, for everyone at its addresses, and for guests at `guests_at`."""

    switch: Switch
    author: int | None
    users: set[int]
    addresses: set[Place]
    guests_at: set[Place] = field(default_factory=set)
    """The unconfirmed addresses that its users have, or have had."""
    is_switch: bool = False
    """Whether it only passes on a switch that the application has turned off."""

    def binds(self, user: User) -> bool:
        return user.number in self.users or bool(self.addresses & user.own_places)

    def stops(self, user: User) -> bool:
        """An account's opt-out stops a guest, but does not become the guest's own."""
        return self.binds(user) or (user.is_guest and bool(self.guests_at & user.places))

    def spread(self, user: User) -> None:
        """Let the opt-out hold for a user, and at the user's present addresses."""
        self.users.add(user.number)
        if not user.erased:
            self.addresses |= user.addresses_for(self.switch)
            self.guests_at |= user.places_on(self.switch.channel) & user.unconfirmed


@dataclass
class Consent:
    """The facts that outlive users: opt-outs, and the suppression list."""

    refusals: list[Refusal] = field(default_factory=list)
    suppressions: SuppressionList = field(default_factory=SuppressionList)

    def has_refused(self, places: set[Place], channel: str, category: str, user: User | None = None) -> bool:
        return any(
            refusal.switch.covers(channel, category)
            and (refusal.addresses & places or (user and refusal.stops(user)))
            for refusal in self.refusals
        )

    def opt_out(self, user: User, switch: Switch, *addresses: Place) -> None:
        self.refusals.append(Refusal(switch, user.number, set(), set(addresses)))
        self.refusals[-1].spread(user)

    def pass_switch(self, account: User, switch: Switch) -> None:
        """A switch that is off stops the guest at an unconfirmed address, now or later."""
        if addresses := account.places_on(switch.channel) & account.unconfirmed:
            self.refusals.append(Refusal(switch, account.number, set(), set(), addresses, is_switch=True))

    def end_switches(self, account: User, *switches: Switch) -> None:
        """Release the guests from these switches of an account, or from all."""
        self.refusals = [
            one
            for one in self.refusals
            if not (
                one.is_switch and one.author == account.number and one.switch in (switches or [one.switch])
            )
        ]

    def opt_out_address(self, address: Place, switch: Switch) -> None:
        self.refusals.append(Refusal(switch, None, set(), {address}))

    def opt_in(self, user: User, switch: Switch, sharing: list[User]) -> None:
        """A yes ends the user's own opt-outs everywhere, and those of others at the user's addresses."""
        self.refusals = [one for one in self.refusals if (one.switch, one.author) != (switch, user.number)]
        for refusal in self.refusals:
            if refusal.switch == switch:
                refusal.addresses -= user.own_places
                refusal.guests_at -= user.places if user.is_guest else set()
                refusal.users -= {one.number for one in (user, *sharing)}

    @contextmanager
    def following(self, user: User, *merged: User) -> Iterator[None]:
        """The block changes a user's addresses. The opt-outs then hold at the old and the new ones."""
        binding = [one for one in self.refusals if any(map(one.binds, (user, *merged)))]
        yield
        for refusal in binding:
            refusal.spread(user)
        for refusal in self.refusals:
            if any(refusal.author == other.number for other in merged):
                refusal.author = user.number

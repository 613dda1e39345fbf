"""Who an address means, and how users are merged and erased (docs/users.md)."""

from collections.abc import Iterable, Iterator

from stories.model import digests
from stories.model.people import Place, Switch, User, mailbox_of
from stories.model.promise import State
from stories.model.world import World


def find_guest(world: World, address: Place) -> User | None:
    return next((user for user in world.stored_users if user.is_guest and address in user.places), None)


def find_owner(world: World, address: Place) -> User | None:
    """The account that confirmed the address first, or else its guest."""
    accounts = [user for user in world.stored_users if address in user.confirmed]
    return min(accounts, key=lambda user: user.confirmed[address], default=find_guest(world, address))


def find_by_address(world: World, address: Place) -> User | None:
    """The user whom an address alone means. No story lasts the 30 days for which a former address stays."""
    former_owner = next(
        (user for user in world.stored_users if address in user.former - user.unconfirmed), None
    )
    return find_owner(world, address) or former_owner


def find_recipient(world: World, name: str) -> User | None:
    """The user whom `to` means. A new address stores a one-off guest."""
    address = mailbox_of(name)
    if address is None:
        return world.user(name)
    user = find_by_address(world, address)
    if user is None:
        user = world.store(name, {address})
        user.is_one_off = True
        if address in world.goodbyes and is_awaited(world, world.goodbyes[address]):
            user.goodbye = world.goodbyes[address]
    return user


def change_places(world: World, user: User, channel: str, places: set[Place]) -> None:
    """Replace the user's places on a channel. A new address is unconfirmed."""
    old = user.places_on(channel)
    confirmed = set(user.confirmed)
    with world.consent.following(user):
        for place in old - places:
            if user.confirmed.pop(place, None):
                user.former.add(place)
        user.had |= old
        user.former -= places
        user.places = user.places - old | places
    _convert_suppressions(world, user, confirmed - user.places)
    if places - old:
        _pass_switches(world, user)


def _pass_switches(world: World, user: User) -> None:
    for switch, is_on in user.switches.items():
        if not is_on:
            world.consent.pass_switch(user, switch)


def _convert_suppressions(world: World, user: User, left: set[Place]) -> None:
    """A recipient's choice becomes an opt-out when the account leaves a confirmed address."""
    for address in left:
        reasons = world.consent.suppressions.of(address, world.now).keys()
        if reasons & {"complaint", "unsubscribe", "stopped"}:
            world.consent.opt_out(user, Switch(address.channel, None))


def confirm(world: World, user: User, address: Place, *, merges: bool = True) -> None:
    if address not in user.confirmed:
        world.consent.end_switches(user)
        world.consent.suppressions.confirm(address)
    world.confirmations += 1
    with world.consent.following(user):
        user.confirmed.setdefault(address, world.confirmations)
    release_former(world, address)
    guest = find_guest(world, address)
    if guest and merges and "hard_bounce" not in world.consent.suppressions.of(address, world.now):
        merge(world, user, guest)


def release_former(world: World, address: Place) -> None:
    for user in world.users:
        user.former.discard(address)


def merge(world: World, user: User, other: User) -> None:
    """Merge `other` into `user` (docs/users.md)."""
    held = [(event, digests.timing_of(event)) for event in world.having(State.HELD)]
    world.consent.end_switches(user)
    world.consent.end_switches(other)
    with world.consent.following(user, other):
        _merge_places(world, user, other)
    _convert_suppressions(world, user, other.confirmed.keys() - user.places)
    _merge_choices(user, other)
    _pass_switches(world, user)
    for message in world.of(other):
        for one in (message, *message.events):
            one.user = user
    for merged in world.users:
        if merged is other or merged.merged_into is other:
            merged.merged_into = user
    digests.reschedule(world, [event for event, timing in held if digests.timing_of(event) != timing])


def _merge_places(world: World, user: User, other: User) -> None:
    """A merge confirms the address of a guest."""
    for place in user.unconfirmed:
        if (other.places_on(place.channel) - {place}) & other.confirmed.keys():
            user.had.add(place)
            user.places.discard(place)
    gaps = [channel for channel in ("email", "sms") if not user.places_on(channel)]
    user.places |= other.places_on("push", "chat", *gaps)
    proven = other.places_on("email", "sms") - other.unconfirmed
    for address in set() if user.is_guest else proven & user.places:
        world.confirmations += 1
        user.confirmed.setdefault(address, other.confirmed.get(address, world.confirmations))
    user.had |= other.had | other.places_on("email", "sms")
    user.former |= (other.former | proven) - user.places
    other.places -= other.places_on("push", "chat")


def _merge_choices(user: User, other: User) -> None:
    for switch, is_on in other.switches.items():
        user.switches[switch] = is_on and user.switches.get(switch, True)
    for category, every in other.every.items():
        user.every[category] = user.every.get(category) or every
    user.mutes = other.mutes | user.mutes
    user.follows |= other.follows
    if not user.has_zone:
        user.zone, user.has_zone = other.zone, other.has_zone
    user.quiet = user.quiet or other.quiet
    user.cap = user.cap or other.cap
    user.is_subscriber |= other.is_subscriber
    user.left_with |= other.left_with
    user.is_one_off &= other.is_one_off


def subscribe(world: World, user: User, switch: Switch, other_categories: set[str]) -> None:
    """Turn one category on. If its whole channel was off, the other categories stay off."""
    user.is_subscriber = True
    user.left_with.discard(switch)
    user.is_one_off = False
    whole_channel = Switch(switch.channel, None)
    others = [Switch(switch.channel, category) for category in sorted(other_categories)]
    for address in user.places_on(switch.channel) - user.unconfirmed:
        if "unsubscribe" in world.consent.suppressions.of(address, world.now):
            world.consent.suppressions.remove(address, "unsubscribe")
            world.consent.opt_out(user, whole_channel)
    if user.switches.pop(whole_channel, True) is False:
        user.switches |= dict.fromkeys(others, False)
        world.consent.end_switches(user, whole_channel)
        for other in others:
            world.consent.pass_switch(user, other)
    if any(one.switch == whole_channel and one.stops(user) for one in world.consent.refusals):
        for other in others:
            world.consent.opt_out(user, other)
        world.consent.opt_in(user, whole_channel, world.sharing_with(user))
    user.switches[switch] = True
    world.consent.opt_in(user, switch, world.sharing_with(user))


def erase(world: World, user: User) -> None:
    world.consent.end_switches(user)
    with world.consent.following(user):
        pass  # The opt-outs stay with the user's addresses.
    for mute, address in user.mutes.items():
        if address:
            world.consent.opt_out_address(address, Switch("email", mute.category))
    for one in world.users:
        one.erased |= one.remaining is user
    world.cancel(world.of(user))


def find_guests(world: World, addresses: Iterable[Place]) -> list[User]:
    return [guest for address in addresses if (guest := find_guest(world, address))]


def would_leave_guest(world: World, user: User) -> bool:
    """Whether an erasure must decide about a guest at a present or former address of an account."""
    return not user.is_guest and bool(find_guests(world, user.places | user.had))


def is_shared(world: World, address: Place) -> bool:
    """Whether the address alone could choose the wrong account for another channel."""
    return sum(address in user.confirmed for user in world.stored_users) > 1


def misses_account(world: World, address: Place) -> bool:
    """Whether the address alone means a guest, although an account has it."""
    user = find_by_address(world, address)
    return (user is None or user.is_guest) and any(address in one.unconfirmed for one in world.stored_users)


def is_awaited(world: World, goodbye: int) -> bool:
    return any(user.goodbye == goodbye for user in world.stored_users)


def find_due_erasures(world: World) -> Iterator[User]:
    """The users whose last email is finished, or has had its hour. Every jump is longer than that."""
    for user in world.stored_users:
        if user.goodbye is not None:
            goodbye = world.messages[user.goodbye]
            if not goodbye.is_open or goodbye.accepted < world.now:
                yield user

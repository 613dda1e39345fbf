"""Who an address means, and how users are merged and erased (docs/reference/users.md, "The rules")."""

from collections.abc import Iterator

from stories.model import digests
from stories.model.people import Place, Switch, User, mailbox_of
from stories.model.promise import State
from stories.model.world import World


def find_guest(world: World, address: Place) -> User | None:
    return next((user for user in world.stored_users if user.is_guest and address in user.places), None)


def find_owner(world: World, address: Place) -> User | None:
    """The account that confirmed the address first, or else the first user who was stored with it."""
    owners = [user for user in world.stored_users if address in user.own_places]
    confirmed = [user for user in owners if address in user.confirmed]
    return min(confirmed, key=lambda user: user.confirmed[address], default=next(iter(owners), None))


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


def change_places(world: World, user: User, channel: str, places: set[Place], *, unconfirmed: bool) -> None:
    """Replace the user's places on a channel. An address that does not change keeps its state."""
    old = user.places_on(channel)
    _leave_guests(world, user, (old - places) & user.unconfirmed)
    confirmed = set(user.confirmed)
    with world.consent.following(user):
        for place in old - places:
            if user.confirmed.pop(place, None):
                user.former.add(place)
        user.former -= places
        user.places = user.places - old | places
        user.unconfirmed &= user.places
        if unconfirmed and places - old:
            user.states_addresses = True
            user.unconfirmed |= places - old
    _convert_suppressions(world, user, confirmed - user.places)


def _convert_suppressions(world: World, user: User, left: set[Place]) -> None:
    """A recipient's choice becomes an opt-out when the account leaves a confirmed address."""
    for address in left:
        reasons = world.consent.suppressions.of(address, world.now).keys()
        if reasons & {"complaint", "unsubscribe", "stopped"}:
            world.consent.opt_out(user, Switch(address.channel, None))


def _leave_guests(world: World, user: User, addresses: set[Place]) -> None:
    for address in addresses:
        if guest := find_guest(world, address):
            world.consent.left_guests[user.number, guest.number, address] = guest.is_subscriber


def confirm(world: World, user: User, address: Place, *, merges: bool) -> None:
    with world.consent.following(user):
        user.unconfirmed.discard(address)
    user.states_addresses = True
    if address not in user.confirmed:
        world.consent.suppressions.confirm(address)
    world.confirmations += 1
    user.confirmed.setdefault(address, world.confirmations)
    release_former(world, address)
    guest = find_guest(world, address)
    if guest and merges and "hard_bounce" not in world.consent.suppressions.of(address, world.now):
        merge(world, user, guest)


def release_former(world: World, address: Place) -> None:
    for user in world.users:
        user.former.discard(address)


def merge(world: World, user: User, other: User) -> None:
    """Merge `other` into `user` (docs/reference/merging.md)."""
    held = [(event, digests.timing_of(event)) for event in world.having(State.HELD)]
    unconfirmed = user.unconfirmed | other.unconfirmed
    with world.consent.following(user, other):
        _merge_places(user, other)
    _convert_suppressions(world, user, other.confirmed.keys() - user.places)
    world.consent.left_guests = {
        (user.number if account == other.number else account, guest, address): was_subscriber
        for (account, guest, address), was_subscriber in world.consent.left_guests.items()
    }
    _leave_guests(world, user, unconfirmed - user.places)
    _merge_choices(user, other)
    for message in world.of(other):
        for one in (message, *message.events):
            one.user = user
    for merged in world.users:
        if merged is other or merged.merged_into is other:
            merged.merged_into = user
    digests.reschedule(world, [event for event, timing in held if digests.timing_of(event) != timing])


def _merge_places(user: User, other: User) -> None:
    for place in list(user.unconfirmed):
        if (other.places_on(place.channel) - {place}) & other.confirmed.keys():
            user.places.discard(place)
            user.unconfirmed.discard(place)
    gaps = [channel for channel in ("email", "sms") if not user.places_on(channel)]
    taken = other.places_on("push", "chat", *gaps)
    user.places |= taken
    user.unconfirmed |= other.unconfirmed & taken
    for address, order in other.confirmed.items():
        if address in user.places:
            user.confirmed.setdefault(address, order)
            user.unconfirmed.discard(address)
    user.former |= (other.former | other.places_on("email", "sms") - other.unconfirmed) - user.places
    user.states_addresses |= other.states_addresses
    user.unconfirmed -= other.own_places
    other.places -= other.places_on("push", "chat")


def _merge_choices(user: User, other: User) -> None:
    for switch, is_on in other.switches.items():
        user.switches[switch] = is_on and user.switches.get(switch, True)
    for category, every in other.every.items():
        user.every[category] = user.every.get(category) or every
    user.mutes |= other.mutes
    user.follows |= other.follows
    user.quiet = user.quiet or other.quiet
    user.cap = user.cap or other.cap
    user.is_subscriber |= other.is_subscriber
    user.left_with |= other.left_with
    user.is_one_off &= other.is_one_off


def opt_out(world: World, user: User, switch: Switch, *addresses: Place) -> None:
    """The recipient's opt-out, which also stops guests at present and former unconfirmed addresses."""
    world.consent.opt_out(user, switch, *addresses)
    for address in set() if user.erased else user.places_on(switch.channel) & user.unconfirmed:
        if guest := find_guest(world, address):
            world.consent.stop_guest(guest, switch, user)
    for (account, number, address), was_subscriber in world.consent.left_guests.items():
        guest = find_guest(world, address)
        applies = account == user.number and not user.erased and address.channel == switch.channel
        # No story lasts the 30 days after which a change to a confirmed address is not a corrected typo.
        applies = applies and bool(user.places_on(switch.channel) & user.unconfirmed)
        if applies and guest and guest.number == number and (was_subscriber or not guest.is_subscriber):
            world.consent.stop_guest(guest, switch, user)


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
    if any(one.switch == whole_channel and one.binds(user) for one in world.consent.refusals):
        stopped = [one for one in world.stored_users if world.consent.has_stopped(user, one, whole_channel)]
        for other in others:
            world.consent.opt_out(user, other)
            for guest in stopped:
                world.consent.stop_guest(guest, other, user)
        world.consent.opt_in(user, whole_channel, world.sharing_with(user))
    user.switches[switch] = True
    world.consent.opt_in(user, switch, world.sharing_with(user))


def erase(world: World, user: User) -> None:
    world.consent.spread_from_guest(user)
    for one in world.users:
        one.erased |= one.remaining is user
    world.cancel(world.of(user))


def is_awaited(world: World, goodbye: int) -> bool:
    return any(user.goodbye == goodbye for user in world.stored_users)


def find_due_erasures(world: World) -> Iterator[User]:
    """The users whose last email is finished, or has had its hour. Every jump is longer than that."""
    for user in world.stored_users:
        if user.goodbye is not None:
            goodbye = world.messages[user.goodbye]
            if not goodbye.is_open or goodbye.accepted < world.now:
                yield user

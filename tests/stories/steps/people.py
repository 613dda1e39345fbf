"""Steps for the five operations on people, and the export (docs/users.md)."""

from stories.application import CATEGORIES, given
from stories.model import identity
from stories.model.people import Place, Switch, User, mailbox_of
from stories.model.promise import REQUIRED, Message, State, is_turned_off, open_places
from stories.model.world import World
from stories.steps.sending import Send
from stories.steps.step import Step


class Identify(Step):
    """Create or change an account. Without an address, only its name changes."""

    person: str
    address: str | None = None
    confirmed: bool = False
    channel: str = "email"
    merge: bool = True

    @property
    def starts_work(self):
        return self.confirmed

    def _places(self) -> set[Place]:
        return {Place(self.channel, self.address)} if self.address else set()

    def is_possible(self, world):
        users = [world.user(self.person), *(identity.find_guest(world, one) for one in self._places())]
        return all(user.goodbye is None for user in users if user)

    async def perform(self, app, world):
        body = app.details(self._places(), confirmed=self.confirmed) | given(
            external_id=app.own(self.person),
            name=self.person.title(),
            merge=None if self.merge else False,
        )
        stored = await app.call("POST", "/v1/users/identify", body)
        if world.user(self.person) is None:
            app.user_ids[self.person] = stored["id"]

    def apply(self, world):
        user = world.user(self.person) or world.store(self.person, set())
        for address in self._places():
            is_merged_id = world.last_user(self.person).merged_into and user.person != self.person
            if is_merged_id and user.places_on(self.channel) - {address}:
                continue
            identity.change_places(world, user, self.channel, {address})
            if self.confirmed:
                identity.confirm(world, user, address, merges=self.merge)


class Merge(Step):
    """Merge another user into this one. If that has happened already, nothing changes."""

    who: str
    other: str
    starts_work = True

    def is_possible(self, world):
        return world.is_staying(self.who) and world.is_staying(self.other)

    async def perform(self, app, world):
        body = {"from": app.user_id(self.other)}
        result = await app.call("POST", f"{app.user_path(self.who)}/merge", body)
        app.user_ids.setdefault(self.other, result["merged_id"])  # its external id now only fills gaps
        other = world.user(self.other)
        for place in other.places_on("push", "chat"):
            app.created[world.user(self.who).person, place] = app.created.get((other.person, place))

    def apply(self, world):
        if world.user(self.who) is not world.user(self.other):
            identity.merge(world, world.user(self.who), world.user(self.other))


class _Subscription(Step):
    """A choice about the story's newsletter. `to` is a person, or an address such as `ada@`."""

    to: str
    category: str = "news"
    channel: str = "email"

    def is_possible(self, world):
        if address := mailbox_of(self.to):
            user = identity.find_by_address(world, address)
            return user is None or user.goodbye is None
        return world.is_staying(self.to)

    def _arrives(self, world: World, user: User, channel: str) -> bool:
        sample = Message("sample", user, channel, self.category, world.version, world.now, world.now)
        places = open_places(sample, world.consent, world.now)
        return bool(places) and not is_turned_off(sample, world.consent)

    async def _post(self, app, operation: str) -> dict:
        to = app.address(address) if (address := mailbox_of(self.to)) else app.own(self.to)
        body = {"to": to, "category": app.category(self.category), "channel": self.channel}
        return await app.call(
            "POST", f"/v1/audiences/{await app.put_audience('subscribers')}/{operation}", body
        )


class Subscribe(_Subscription):
    """The response names an obstacle exactly if the category would still not arrive."""

    async def perform(self, app, _):
        return ["an obstacle"] if (await self._post(app, "subscribe"))["obstacle"] else []

    def apply(self, world):
        if address := mailbox_of(self.to):
            identity.release_former(world, address)
        user = identity.find_recipient(world, self.to)
        others = set(CATEGORIES) - {self.category, *REQUIRED}
        identity.subscribe(world, user, Switch(self.channel, self.category), others)
        arrives = self._arrives(world, user, self.channel)
        world.response = [] if arrives and user.goodbye is None else ["an obstacle"]


class Leave(_Subscription):
    """The operation `unsubscribe`. An unknown address gets the opt-out, but no user."""

    async def perform(self, app, _):
        await self._post(app, "unsubscribe")

    def apply(self, world):
        address = mailbox_of(self.to)
        switch = Switch(self.channel, self.category)
        if user := identity.find_by_address(world, address) if address else world.user(self.to):
            self._leave(world, user, *filter(None, [address]))
        else:
            world.consent.opt_out_address(address, switch)
        for member in world.users:
            is_present = not member.erased and not member.merged_into
            if is_present and member.is_subscriber and address in member.unconfirmed & member.places:
                self._leave(world, member)

    def _leave(self, world: World, user: User, *addresses: Place) -> None:
        switch = Switch(self.channel, self.category)
        if user.is_subscriber:
            user.left_with.add(switch)
            user.is_subscriber = any(
                user.switches.get(Switch(channel, self.category)) and self._arrives(world, user, channel)
                for channel in {place.channel for place in user.places} - {self.channel, "inbox"}
            )
        world.consent.opt_out(user, switch, *addresses)


class Export(Step):
    """The export has the subscription and the sent messages of all merged users, and of no one else."""

    who: str

    async def perform(self, app, _):
        export = await app.call("GET", f"{app.user_path(self.who)}/export")
        sent = [one for one in export["notifications"] if one["status"] in ("sent", "delivered")]
        return [
            *(f"{one['metadata'].get('name', 'digest')} by {one['channel']}" for one in sent),
            *("an inbox message" for _ in export["inbox_messages"]),
            *("a subscription" for one in export["audiences"] if one == app.own("subscribers")),
        ]

    def apply(self, world):
        user = world.user(self.who)
        sent = [message for message in world.of(user) if message.state is State.SENT]
        world.response = [
            *(f"{message.name} by {message.channel}" for message in sent),
            *("an inbox message" for _ in world.inbox_of(user)),
            *["a subscription"] * user.is_subscriber,
        ]


class Forget(Step):
    """The operation `erase`, for an account and the guests at `addresses`. It waits for the email `send`."""

    person: str | None
    addresses: tuple[str, ...] | None = None
    send: Send | None = None
    starts_work = True

    @property
    def _mailboxes(self) -> list[Place]:
        return [Place("email", name) for name in self.addresses or ()]

    def _is_rejected(self, world: World) -> bool:
        user = world.user(self.person)
        if user is None:
            return False
        is_undecided = self.addresses is None and identity.would_leave_guest(world, user)
        return bool(is_undecided or world.last_user(self.person).merged_into)

    def _users(self, world: World) -> list[User]:
        if self._is_rejected(world):
            return []
        guests = [identity.find_guest(world, mailbox) for mailbox in self._mailboxes]
        return [user for user in (world.user(self.person), *guests) if user]

    def is_possible(self, world):
        can_send = self.send is None or self.send.is_possible(world)
        return can_send and all(user.goodbye is None for user in self._users(world))

    async def perform(self, app, world):
        addresses = None if self.addresses is None else list(map(app.address, self._mailboxes))
        body = given(external_id=app.own(self.person), addresses=addresses)
        if self.send:
            await self.send.perform(app, world)
            body["after"] = app.created[self.send.name]
        await app.call("POST", "/v1/users/erase", body, allow=(409,) if self._is_rejected(world) else ())
        for user in self._users(world):
            app.forget_ids(world.names_of(user))

    def apply(self, world):
        if self.send:
            self.send.apply(world)
            world.goodbyes |= dict.fromkeys(self._mailboxes, world.messages[-1].number)
        for user in self._users(world):
            if self.send:
                user.goodbye = world.messages[-1].number
            else:
                identity.erase(world, user)

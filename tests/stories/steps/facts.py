"""Steps that change a fact, which counts at each later attempt."""

import math

from stories.application import given
from stories.model import digests, identity
from stories.model.people import CHANNELS, FrequencyCap, Muting, Place, Quiet, Switch
from stories.model.promise import State
from stories.model.suppressions import Allows
from stories.stage import refusal
from stories.steps.step import Step
from stories.timetable import PERIODS, just_before


def _confirm(world, user, places: set[Place]) -> None:
    for place in sorted(places):
        if place.channel in ("email", "sms"):
            identity.confirm(world, user, place)


def _has_leaving_guest(world, places: set[Place]) -> bool:
    """Whether the erasure of a guest at one of these places waits."""
    return any(guest.goodbye is not None for guest in identity.find_guests(world, places))


class Store(Step):
    """Store a person. After an erasure, the new user has the places of the old one."""

    person: str
    zone: int = 0
    confirmed: bool = True

    def is_possible(self, world):
        return world.user(self.person) is None and not _has_leaving_guest(world, self._places(world))

    def _places(self, world):
        erased = world.last_user(self.person)
        return erased.places if erased else {Place(channel, self.person) for channel in CHANNELS}

    async def perform(self, app, world):
        user = app.details(self._places(world), confirmed=self.confirmed)
        user["time_zone"] = f"Etc/GMT{-self.zone:+}"
        stored = await app.call("PUT", f"/v1/users/external/{app.own(self.person)}", user)
        app.user_ids[self.person] = stored["id"]
        for place in self._places(world):
            if place.channel in ("push", "chat") and place.channel in app.channels:
                await app.register(self.person, place)

    def apply(self, world):
        user = world.store(self.person, self._places(world))
        user.zone = self.zone
        user.has_zone = True
        if self.confirmed:
            _confirm(world, user, user.places)


class Move(Step):
    """Replace a user's address, number, devices or rooms. People who name the same place share it."""

    who: str
    to: tuple[str, ...]
    channel: str = "email"
    confirmed: bool = True

    def _places(self):
        return {Place(self.channel, name) for name in self.to}

    def is_possible(self, world):
        others = [user for user in world.stored_users if user is not world.user(self.who)]
        if not super().is_possible(world) or any(one.places_on("push") & self._places() for one in others):
            return False
        return not _has_leaving_guest(world, self._places())

    async def perform(self, app, world):
        user = world.user(self.who)
        if self.channel in ("email", "sms"):
            cleared = {"email" if self.channel == "email" else "phone": None}
            details = app.details(self._places(), confirmed=self.confirmed)
            await app.call("PATCH", app.user_path(self.who), cleared | details)
        elif self.channel in app.channels:
            for place in user.places_on(self.channel) - self._places():
                await app.call("DELETE", app.created[user.person, place])
            for place in self._places():
                await app.register(user.person, place)

    def apply(self, world):
        user = world.user(self.who)
        identity.change_places(world, user, self.channel, self._places())
        if self.confirmed:
            _confirm(world, user, self._places())


class Turn(Step):
    """Turn a channel or a category on or off. By the recipient, that is an opt-out or its end."""

    who: str
    on: bool
    channel: str = "email"
    category: str | None = None
    by_recipient: bool = True

    async def perform(self, app, _):
        change = {self.channel: self.on}
        if self.category:
            change = {"categories": {app.category(self.category): change}}
        query = "?by=recipient" if self.by_recipient else ""
        await app.call("PATCH", f"{app.user_path(self.who)}/preferences{query}", change)

    def apply(self, world):
        user, switch = world.user(self.who), Switch(self.channel, self.category)
        if self.by_recipient and not self.on:
            world.consent.opt_out(user, switch)
            return
        if self.on:
            world.consent.end_switches(user, switch)
        elif user.switches.get(switch, True):
            world.consent.pass_switch(user, switch)
        user.switches[switch] = self.on
        if self.by_recipient:
            is_refused = any(one.switch == switch and one.binds(user) for one in world.consent.refusals)
            if is_refused and switch in user.left_with:
                user.left_with.remove(switch)
                user.is_subscriber = True
            world.consent.opt_in(user, switch, world.sharing_with(user))


class Unsubscribe(Step):
    """A person unsubscribes with one click in an email that has arrived, even after an erasure."""

    person: str

    def _email(self, world):
        emails = [one for one in world.having(State.SENT) if one.channel == "email" and not one.required]
        own = [email for email in emails if email.user.person == self.person]
        return min(own, key=lambda email: (email.user.number, email.text, min(email.reached)), default=None)

    def is_possible(self, world):
        return self._email(world) is not None

    async def perform(self, app, world):
        email = self._email(world)
        link = app.links[email.arrival]
        async with app.stage.http.post(link, data={"List-Unsubscribe": "One-Click"}) as response:
            assert response.status == 200

    def apply(self, world):
        email = self._email(world)
        switch = Switch("email", email.category)
        user = email.user.remaining
        holders = [one for one in world.stored_users if email.arrival.place in one.places]
        if email.link_is_for_user and email.workspace and holders == [user]:
            user.mutes[Muting(email.workspace, "email", email.category)] = email.arrival.place
        elif email.link_is_for_user:
            world.consent.opt_out(email.user, switch, email.arrival.place)
        else:
            world.consent.opt_out_address(email.arrival.place, switch)


class Suppress(Step):
    """Put a place on the suppression list. Without a reason, remove all its entries."""

    place: str
    channel: str = "email"
    reason: str | None = "manual"
    until: str | None = None

    def is_possible(self, world):
        """The manual does not say which expiry an entry gets if it is added twice."""
        place = Place(self.channel, self.place)
        if self.reason is None:
            return bool(world.consent.suppressions.of(place, world.now))
        entry = world.consent.suppressions.entries.get((place, self.reason))
        return entry is None or (entry.until == math.inf and self.until is None)

    async def perform(self, app, world):
        place = Place(self.channel, self.place)
        kind = {"email": "email", "sms": "phone", "push": "token", "chat": "destination"}[self.channel]
        if self.reason:
            entry = given(reason=self.reason, expires_at=app.just_before(self.until))
            entry[kind] = app.address(place).upper() if kind == "email" else app.address(place)
            app.created[place, self.reason] = (await app.call("POST", "/v1/suppressions", entry))["id"]
            return
        if self.channel == "email":  # A bounce or a complaint may have added an entry.
            found = await app.call("GET", f"/v1/suppressions?email={app.address(place)}")
            ids = [entry["id"] for entry in found["suppressions"]]
        else:
            ids = [app.created[place, reason] for reason in world.consent.suppressions.of(place, world.now)]
        for entry_id in ids:
            await app.call("DELETE", f"/v1/suppressions/{entry_id}")

    def apply(self, world):
        place, suppressions = Place(self.channel, self.place), world.consent.suppressions
        if self.reason:
            until = just_before(self.until) if self.until else math.inf
            suppressions.add(place, self.reason, world.now, Allows.NOTHING, until)
        else:
            for reason in suppressions.of(place, world.now):
                suppressions.remove(place, reason)


class Mute(Step):
    who: str
    topic: str
    channel: str | None = None
    category: str | None = None
    undo: bool = False

    async def perform(self, app, _):
        mute = given(topic=app.own(self.topic), channel=self.channel, category=app.category(self.category))
        await app.call("POST", f"{app.user_path(self.who)}/mutes", {"remove" if self.undo else "add": [mute]})

    def apply(self, world):
        mutes = world.user(self.who).mutes
        (mutes.pop if self.undo else mutes.setdefault)(Muting(self.topic, self.channel, self.category), None)


class Follow(Step):
    who: str
    topic: str

    async def perform(self, app, _):
        await app.call("POST", f"/v1/topics/{app.own(self.topic)}/followers", {"add": [app.own(self.who)]})

    def apply(self, world):
        world.user(self.who).follows.add(self.topic)


class QuietHours(Step):
    who: str
    start: int
    end: int
    channel: str | None = None
    only_mondays: bool = False

    async def perform(self, app, _):
        period = {"start": f"{self.start:02}:00", "end": f"{self.end:02}:00"}
        period |= given(channels=self.channel and [self.channel], days=["mon"] if self.only_mondays else None)
        await app.call("PATCH", f"{app.user_path(self.who)}/preferences", {"quiet_hours": [period]})

    def apply(self, world):
        world.user(self.who).quiet = Quiet(self.start, self.end, self.channel, self.only_mondays)


class Cap(Step):
    who: str
    most: int
    per: str
    channel: str | None = None

    async def perform(self, app, _):
        cap = given(most=self.most, per=self.per, channel=self.channel)
        await app.call("PATCH", f"{app.user_path(self.who)}/preferences", {"frequency_caps": [cap]})

    def apply(self, world):
        world.user(self.who).cap = FrequencyCap(self.most, PERIODS[self.per], self.channel)


class Every(Step):
    """Choose how often a user gets a digest. Waiting events get the new time."""

    who: str
    every: str | None
    category: str = "comments"
    starts_work = True

    async def perform(self, app, _):
        choice = {"categories": {app.category(self.category): {"every": self.every}}}
        await app.call("PATCH", f"{app.user_path(self.who)}/preferences", choice)

    def apply(self, world):
        user = world.user(self.who)
        if user.every.get(self.category) == self.every:
            return
        user.every[self.category] = self.every
        held = [one for one in world.of(user) if one.state is State.HELD and one.category == self.category]
        digests.reschedule(world, held)


class Publish(Step):
    """Publish a new version of all templates. The one for digests gets content for these channels."""

    digest_channels: tuple[str, ...] = ("email", "sms", "push", "chat")
    digest_valid: float | None = None
    """The hours of its `expires_after`."""
    starts_work = True

    async def perform(self, app, world):
        await app.publish(world.version + 1, self.digest_channels, self.digest_valid)

    def apply(self, world):
        world.version, world.digest_channels = world.version + 1, self.digest_channels
        world.digest_valid = self.digest_valid


class Trouble(Step):
    """The provider begins to `defer`, `reject` or `bounce` messages for a place. With None, it ends that."""

    place: str
    kind: str | None
    channel: str = "email"
    retry_after: int | None = None

    async def perform(self, app, _):
        place = Place(self.channel, self.place)
        if fault := app.created.pop(("fault", place), None):
            await app.stage.remove_fault(fault)
        if self.kind:
            fault = refusal(self.channel, app.address(place), permanent=self.kind != "defer")
            if self.kind == "bounce":
                fault |= {"stage": "rcpt", "smtp_code": 550, "text": "5.1.1 User unknown"}
            app.created["fault", place] = await app.stage.add_fault(
                fault | given(retry_after=self.retry_after)
            )

    def apply(self, world):
        world.troubles[Place(self.channel, self.place)] = self.kind

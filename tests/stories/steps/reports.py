"""Steps in which the email provider reports what has become of an email (docs/bounces.md)."""

from stories.model import identity
from stories.model.people import Place
from stories.model.promise import Message, State
from stories.model.suppressions import Allows
from stories.model.world import World
from stories.steps.step import Step


class Report(Step):
    """The email with this name that a mailbox has got is `delivered`, `bounced` or `complained` about."""

    name: str
    event: str
    place: str = "ada"
    starts_work = True

    def _emails(self, world: World) -> list[Message]:
        arrived = (one for one in world.messages if one.arrival and one.name == self.name)
        return [one for one in arrived if one.arrival.place == Place("email", self.place)]

    def is_possible(self, world):
        """Emails with the same text look alike, and the model knows no late bounces of broadcasts."""
        emails = self._emails(world)
        if len(emails) != 1 or (self.event == "bounced" and self.name in world.broadcasts):
            return False
        return emails[0].state is State.SENT and self.event not in emails[0].reports

    async def perform(self, app, world):
        arrival = self._emails(world)[0].arrival
        await app.stage.report(self.event, app.address(arrival.place), app.message_ids[arrival])

    def apply(self, world):
        [email] = self._emails(world)
        place, suppressions = email.arrival.place, world.consent.suppressions
        if not any(place in user.places for user in world.stored_users):
            return  # The relay's report lacks our id, so it only counts if a user has the address.
        email.reports.add(self.event)
        if self.event == "delivered":
            suppressions.remove(place, "hard_bounce")
        elif self.event == "bounced":
            email.state = State.FAILED
            suppressions.add_bounce(place, world.now)
        else:
            suppressions.add(place, "complaint", world.now, Allows.REQUIRED)


class LateComplaint(Step):
    """A complaint that names only the address of a user, and no email."""

    place: str
    starts_work = True

    def is_possible(self, world):
        mailbox = Place("email", self.place)
        return identity.find_owner(world, mailbox) is not None and mailbox not in world.late_complaints

    async def perform(self, app, _):
        await app.stage.report("complained", app.address(Place("email", self.place)))

    def apply(self, world):
        mailbox = Place("email", self.place)
        world.late_complaints.add(mailbox)
        world.consent.suppressions.add(mailbox, "complaint", world.now, Allows.REQUIRED)

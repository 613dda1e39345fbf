"""One story on the stage: it takes its steps, and shows the judge what arrives."""

import re
import traceback
from collections.abc import Awaitable, Callable

from stories.application import Application, UnexpectedResponse
from stories.judge import BrokenPromise, Judge, TooManyDoubts
from stories.model.people import Place, mailbox_of
from stories.model.promise import Arrival
from stories.steps.facts import Publish
from stories.story import Story
from stories.timetable import ACTS

TEXT = re.compile(r"For s(?P<story>\d+)-(?P<person>\w+@?)[\w.]*: (?P<text>[\w ]+)\.")
"""What the templates of `application.py` write."""


class Performance:
    def __init__(self, story: Story, app: Application, report: Callable[[str], None]) -> None:
        self.story, self.app, self.judge = story, app, Judge()
        self.failure: str | None = None
        self.is_given_up = False
        self.remaining = story.by_act()
        self._report = report
        self._moment = "At the start"
        self._has_changed = False
        self._arrivals: list[Arrival] = []
        self._inbox_ids: set[str] = set()
        self._known_guests: set[int] = set()
        app.channels = {channel for request in story.requests for channel in request.channels}
        if any(isinstance(step, Publish) for step in story.steps):
            app.catalogue, app.categories = app.own("own"), story.categories

    @property
    def continues(self) -> bool:
        return not self.failure and not self.is_given_up

    async def guard(self, work: Awaitable) -> None:
        """A failure ends this story, and the others continue."""
        try:
            await work
        except TooManyDoubts:
            self.is_given_up = True
        except (BrokenPromise, UnexpectedResponse) as error:
            self._fail(str(error))
        except Exception:  # noqa: BLE001 - a mistake in one story must not hide the results of the others
            self._fail(traceback.format_exc())

    def _fail(self, cause: str) -> None:
        self.failure = f"{self.story}\n{self._moment}:\n{cause}"
        self._report(self.failure)

    async def prepare(self) -> None:
        if self.app.catalogue != "common":
            await self.app.create_catalogue()

    def enter(self, act: str, *, outage: bool = False) -> None:
        self._moment, self._has_changed = f"At the start of {act!r}", True
        for world in self.judge.worlds:
            world.now, world.outage = ACTS[act], outage

    async def take_steps(self, act: str) -> None:
        """Take the act's next steps, up to the first that gives Tidings work to do."""
        while self.remaining[act]:
            step = self.remaining[act].pop(0)
            if all(map(step.is_possible, self.judge.worlds)):
                self._moment, self._has_changed = f"In {act!r}, after {step!r}", True
                await self._find_new_guests()
                response = await step.perform(self.app, self.judge.world)
                self.judge.change(step.apply)
                if response is not None:
                    self.judge.check_response(response)
                if step.starts_work:
                    return

    def receive(
        self,
        channel: str,
        address: str,
        text: str,
        links: tuple[str, ...] = (),
        message_id: str | None = None,
    ) -> None:
        found = TEXT.search(text)
        arrival = Arrival(
            self.app.places.get(address.lower(), Place(channel, address)), found["person"], found["text"]
        )
        self._arrivals.append(arrival)
        if links:
            self.app.links.setdefault(arrival, links[0])
        if message_id:
            self.app.message_ids.setdefault(arrival, message_id)

    async def check_arrivals(self) -> None:
        if self._has_changed or self._arrivals:
            await self._read_inboxes()
            arrivals, self._arrivals, self._has_changed = self._arrivals, [], False
            self.judge.check_arrivals(arrivals)

    async def check_records(self) -> None:
        self._moment = "At the end"
        await self._read_inboxes(always=True)
        self.judge.check_arrivals(self._arrivals)
        for mailbox in [place for place in self.app.places.values() if place.channel == "email"]:
            await self._check_users(mailbox)
        for person in self._stored_people():
            self.judge.check_records(person, await self.app.notifications(person), self.app.address)
        for name in self.judge.world.broadcasts:
            broadcast = await self.app.call("GET", f"/v1/broadcasts/{self.app.created[name]}")
            self.judge.check_progress(name, broadcast["progress"])
        if self.app.hiccups:
            unmet = self.app.hiccups & await self.app.stage.unmet_faults()
            assert not unmet, f"The story has not met its faults for {unmet}"

    def _stored_people(self) -> list[str]:
        return [user.person for user in self.judge.world.stored_users]

    async def _find_new_guests(self) -> None:
        for user in self.judge.world.stored_users:
            if user.is_guest and user.number not in self._known_guests:
                self._known_guests.add(user.number)
                await self._check_users(mailbox_of(user.person))

    async def _check_users(self, mailbox: Place) -> None:
        users = await self.app.find_users(mailbox)
        self.judge.check_users(mailbox, [person for person, _ in users])
        self.app.user_ids |= {person: user_id for person, user_id in users if mailbox_of(person)}

    async def _read_inboxes(self, *, always: bool = False) -> None:
        """Each inbox costs a request, so inboxes are only read while a message may be on its way."""
        is_busy = any(world.may_send_on("inbox") for world in self.judge.worlds)
        if "inbox" not in self.app.channels or not (always or is_busy):
            return
        await self._find_new_guests()
        users = self.judge.world.users
        merged = {user.person for user in users if user.merged_into and not user.erased}
        for person in {user.person for user in users} - merged | set(self._stored_people()):
            page = await self.app.call("GET", f"{self.app.user_path(person)}/inbox?limit=100", allow=(404,))
            for item in page["items"] if page else []:
                if item["id"] not in self._inbox_ids:
                    self._inbox_ids.add(item["id"])
                    self.receive("inbox", person, item["title"])

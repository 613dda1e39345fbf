"""Steps for what happens within seconds: a request fails once, or messages follow each other closely."""

from stories.model.people import Place
from stories.steps.sending import Send
from stories.steps.step import Step
from support.polling import eventually

_FAULTS = {
    "error": {"status": 502},
    "throttle": {"status": 429, "retry_after": 5},
    "lost response": {"drop_response": True},
    "bad gateway": {"bad_gateway": True},
}
_PROVIDERS = {"email": "resend", "chat": "webhook"}


class Hiccup(Step):
    """The next requests for a place get these responses, one each. That must not change what arrives."""

    place: str
    responses: tuple[str, ...]
    channel: str = "email"

    async def perform(self, app, _):
        match = app.address(Place(self.channel, self.place)).rpartition("/")[2]
        app.hiccups.add(match)
        for response in self.responses:
            once = {"provider": _PROVIDERS[self.channel], "match": match, "times": 1}
            await app.stage.add_fault(once | _FAULTS[response])


class Burst(Step):
    """Chat messages that follow each other within seconds. Each room gets them in this order."""

    sends: tuple[Send, ...]
    starts_work = True

    async def perform(self, app, world):
        for send in self.sends:
            await send.perform(app, world)
            await eventually(lambda send=send: _has_reached_a_worker(app, send))

    def apply(self, world):
        for send in self.sends:
            send.apply(world)
        world.sequences.append([send.name for send in self.sends])


async def _has_reached_a_worker(app, send: Send) -> bool:
    return (await app.notifications(send.to[0]))[-1]["status"] not in ("accepted", "queued")


class JoinMovedGroup(Step):
    """A user gets the old and the new id of one Telegram group. The old id responds with the new one."""

    who: str

    async def perform(self, app, _):
        old, new = -4_000_000 - app.number, -1_004_000_000 - app.number
        app.places[f"{app.stage.simulator}{new}"] = Place("chat", "group")
        await app.stage.add_fault({"provider": "telegram", "match": str(old), "moved_to": new})
        for chat in (old, new):
            group = {"provider": "telegram", "address": str(chat)}
            await app.call("POST", f"{app.user_path(self.who)}/destinations", group)

    def apply(self, world):
        world.user(self.who).places.add(Place("chat", "group"))

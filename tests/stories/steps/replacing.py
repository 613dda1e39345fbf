"""Steps for requests with a `replace_key`: retries, races and cancellations (docs/cancelling.md)."""

import asyncio
from dataclasses import replace
from itertools import permutations

from stories.application import given
from stories.model import replacing
from stories.model.people import User, mailbox_of
from stories.model.world import KeyCancel, World
from stories.steps.actions import Action
from stories.steps.sending import Send
from stories.timetable import DAY


class SendAgain(Action):
    """An earlier request with a key comes again, because a job runs twice or a booking moves back."""

    name: str
    new_id: bool = False
    written: str | None = None
    at_once: bool = False
    """Whether it leaves out its send time, which needs a new id."""

    def is_possible(self, world):
        """The request must still be valid, and must not change the users that it names."""
        if self.name not in world.sent_with_key:
            return False
        sent = world.sent_with_key[self.name]
        people = [person for person in sent.send.to if not mailbox_of(person)]
        return (
            sent.send.expires is None
            and sent.send.is_possible(world)
            and sent.send.addresses(world) == sent.addresses
            and all(world.last_user(person).number == sent.users[person] for person in people)
        )

    async def perform(self, app, _):
        step, path, body = app.requests[self.name]
        ids = app.request_ids[self.name]
        fields = body.get("defaults", body) | {"written_at": app.just_before(self.written)}
        if self.at_once:
            fields |= {"send_at": None, "send_at_local": None}
        items = body.get("notifications", [{"request_id": body.get("request_id")}])
        if self.new_id:
            items = [item | {"request_id": f"{item['request_id']}/again-{len(ids)}"} for item in items]
            ids += [item["request_id"] for item in items]
        batch = {"defaults": given(**fields), "notifications": items}
        await app.call("POST", path, batch if step.batch else given(**fields) | items[0])

    def apply(self, world):
        sent = world.sent_with_key[self.name]
        send = replace(sent.send, written=self.written, at=None if self.at_once else sent.send.at)
        has_used_id = not self.new_id and world.now < sent.id_used + DAY
        if has_used_id and self._is_retry(world, send):
            return
        send.accept(world, sent.addresses, has_used_id=has_used_id)
        if not self.new_id:
            sent.id_used = world.now

    def _is_retry(self, world: World, send: Send) -> bool:
        """Whether the repeated `request_id` gets its first response."""
        users = [world.users[number].remaining for number in world.sent_with_key[self.name].recipients]
        return all(self._is_retry_for(world, send, user) for user in users if not user.erased)

    def _is_retry_for(self, world: World, send: Send, user: User) -> bool:
        latest = replacing.find_latest(world, send.replaces, user)
        if self.written:
            written = send.written_at(world)
            is_as_old = any(one.written == written for one in latest)
            return is_as_old or replacing.is_outdated(world, send.replaces, user, written)
        return any(one.name == self.name and not replacing.is_cancelled(one) for one in latest)


class Race(Action):
    """Requests with one key and a later `at` arrive at the same moment. Any of them can be the last."""

    sends: tuple[Send, ...]

    def is_possible(self, world):
        return all(send.is_possible(world) for send in self.sends)

    async def perform(self, app, world):
        await asyncio.gather(*(send.perform(app, world) for send in self.sends))

    def apply(self, world):
        for send in world.doubts.choose(list(permutations(self.sends))):
            send.apply(world)


class CancelKey(Action):
    """Cancel the messages with a key, for one user or for all, and stop requests that were written before."""

    key: str
    who: str | None = None

    async def perform(self, app, _):
        chosen = given(replace_key=app.own(self.key), user_id=self.who and app.user_id(self.who))
        await app.call("POST", "/v1/notifications/cancel", {"filter": chosen})

    def apply(self, world):
        messages = [message for one in world.keyed if one.key == self.key for message in one.messages]
        world.cancel([one for one in messages if self.who is None or one.user is world.user(self.who)])
        world.key_cancels.append(KeyCancel(self.key, self.who and world.user(self.who).number, world.write()))

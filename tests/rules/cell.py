"""One cell of the table: a new person, a channel and a way to send."""

import json
import signal
from collections.abc import AsyncIterator, Collection
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from rules.channels import traits_of
from rules.system import NotSent, System
from support.polling import eventually
from tidings.contracts.codes import Channel, Status

if TYPE_CHECKING:
    from rules.ways import Way

SENT = "sent"


class Cell:
    """A rule changes the attributes that describe the request, and then sends it.

    `word` is personal, and `code` is a secret if `secret` is set. Like the address and the external id, they
    belong to this cell alone, so a search finds every copy.
    """

    def __init__(self, system: System, channel: Channel, way: "Way", others: Collection["Cell"]) -> None:
        self.system, self.channel, self.way, self.traits = system, channel, way, traits_of(channel)
        number = next(system.numbers)
        self.word, self.code, self.external_id = (f"{kind}{number:05}" for kind in ("word", "code", "person"))
        self.address = self.new_address()
        self.has_address = True
        self.user_id = self.id = ""
        self.ids: list[str] = []
        self.paths: list[str] = []  # of the schedules, broadcasts and dead letters that the way has made
        self.pauses = 0.0  # how often it has reached the start or the end of a pause
        self._others = others

        self.key, self.category = "live", "news"
        self.secret = self.own_content = self.by_address = False
        self.variables: dict[str, Any] = {"word": self.word, "code": self.code, "parts": 1}
        self.options: dict[str, Any] = {}

    def new_address(self) -> str | None:
        """An address on the channel that no one has."""
        return self.traits.address and self.traits.address(next(self.system.numbers))

    async def begin(self) -> None:
        """Store the person, who has an address only on this channel, and prepare the way."""
        if self.secret:
            self.variables["code"] += "`x"  # in other text, SMS replaces this character
        user = {"external_id": self.external_id}
        user |= {self.traits.field: self.address} if self.traits.is_named else {}
        self.user_id = (await self.system.call("POST", "/v1/users", user))["id"]
        if not self.traits.is_named:
            await self.move_to(self.address)
        await self.way.prepare(self)

    async def move_to(self, address: str | None) -> None:
        """Give the person this address instead of the old one."""
        user = f"/v1/users/{self.user_id}"
        self.has_address = address is not None or not self.traits.address
        if self.traits.field == "token":
            for device in (await self.system.call("GET", user))["tokens"]:
                await self.system.call("DELETE", f"{user}/tokens/{device['id']}")
            if address:
                await self.system.call("POST", f"{user}/tokens", {"provider": "fcm", "token": address})
        elif self.traits.field:
            await self.system.call("PATCH", user, {self.traits.field: address})

    async def prefer(self, **preferences: object) -> None:
        """Change the person's preferences."""
        await self.system.call("PATCH", f"/v1/users/{self.user_id}/preferences", preferences)

    def refused_by_provider(self) -> AbstractAsyncContextManager[None]:
        """In the block, the provider rejects each message, and quotes the address and the secret."""
        quoted = f"{self.variables['code'] * self.secret} to {self.address}"
        return self.system.fault(self.address, self.traits.refusal(quoted))

    @property
    def text(self) -> str:
        """The text that should arrive."""
        return f"{self.variables['code']} for {self.word}, part 1"

    @property
    def personal_data(self) -> list[str]:
        """The texts that erasure removes, and that no log contains."""
        return [one for one in (self.word, self.code, self.external_id, self.address) if one]

    @property
    def recipient(self) -> dict[str, str]:
        """The field of a request that names the person."""
        return {"to": self.address} if self.by_address and self.traits.is_named else {"user_id": self.user_id}

    def message(self, *channels: Channel) -> dict[str, Any]:
        """The fields of a request that say what is sent: on the cell's channel, or first on another."""
        channels = (*channels, self.channel)
        if self.own_content:
            content = {channel: traits_of(channel).content(self.text) for channel in channels}
            what = {"content": content, "category": self.category}
            what |= {"confidential": True} if self.secret else {}
        else:
            what = {"template_id": self.category + "-secret" * self.secret, "variables": self.variables}
        return {"channel": channels[0], "metadata": {"order": self.word}, **what, **self.options}

    async def post(self, path: str, body: object = None) -> Any:
        """Send a request with the cell's key."""
        return await self.system.call("POST", path, body, self.key)

    async def send(self, way: "Way | None" = None) -> None:
        """Send in the cell's way or another one, and wait until the notification exists."""
        way = way or self.way
        await way.send(self)
        self.id = ""
        if way.is_recorded:
            await eventually(self._find_notification)

    async def _find_notification(self) -> bool:
        for one in (await self.system.notifications()).values():
            if one["user_id"] == self.user_id and one["id"] not in self.ids:
                self.ids.append(one["id"])
                self.id = one["id"] if one["channel"] == self.channel else self.id
        return bool(self.id)

    async def notification(self) -> dict[str, Any]:
        """The last notification, as soon as it is finished."""

        async def is_settled() -> bool:
            return Status((await self.system.notifications())[self.id]["status"]).settled

        await eventually(is_settled)
        return await self.system.call("GET", f"/v1/notifications/{self.id}")

    async def ending(self) -> str:
        """How the last notification ends: `sent`, or else its reason or its state."""
        if not self.id:
            return SENT
        found = await self.notification()
        return SENT if found["status"] in {"sent", "delivered"} else found["reason"] or found["status"]

    async def outcome(self, way: "Way | None" = None) -> str:
        """Send, and return the ending, or the code with which the request was rejected."""
        try:
            await self.send(way)
        except NotSent as refusal:
            return refusal.args[0]
        return await self.ending()

    async def find_dead_letter(self) -> str:
        """The path of the last notification's dead letter, as soon as it is recorded."""
        found = []

        async def is_recorded() -> bool:
            page = await self.system.call("GET", f"/v1/dead-letters?user_id={self.user_id}")
            found.extend(one["id"] for one in page["dead_letters"] if one["notification_id"] == self.id)
            return bool(found)

        await eventually(is_recorded)
        self.paths.append(f"/dead-letters/{found[0]}")
        return self.paths[-1]

    async def arrived(self, address: str | None = None) -> list[str]:
        """Everything that the person can read at their first address or another one, each as JSON."""
        if self.traits.arrivals is None:
            token = await self.system.call("POST", "/v1/tokens", {"recipient": {"user_id": self.user_id}})
            found = (await self.system.call("GET", "/v1/inbox", key=token["access_token"]))["items"]
        else:
            query, items = self.traits.arrivals
            url = f"{self.system.stack.simulator}/api/{query}={quote(address or self.address)}"
            found = (await self.system.call("GET", url))[items]
        return [json.dumps(one, ensure_ascii=False) for one in found]

    @asynccontextmanager
    async def workers_paused(self) -> AsyncIterator[None]:
        """Notifications wait while the block runs. All cells of a rule enter and leave it together."""
        await self._meet()
        self.system.signal_workers(signal.SIGSTOP)
        try:
            yield
        finally:
            await self._meet()
            self.system.signal_workers(signal.SIGCONT)

    async def _meet(self) -> None:
        self.pauses += 1
        await eventually(lambda: all(one.pauses >= self.pauses for one in self._others), within=300)

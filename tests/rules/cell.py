"""One cell of the table: a new person, a channel and a way to send."""

import json
import signal
from collections.abc import AsyncIterator, Callable, Collection, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from rules.channels import SIMULATOR, traits_of
from rules.system import Notifications, NotSent, System, content_of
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

    def __init__(self, system: System, channel: Channel, way: Way, others: Collection[Cell]) -> None:
        self.system, self.channel, self.way, self.traits = system, channel, way, traits_of(channel)
        number = next(system.numbers)
        self.word, self.code, self.external_id = (f"{kind}{number:05}" for kind in ("word", "code", "person"))
        self.topic = f"project:{number}/issue:1"
        self.address = self.new_address()
        self.has_address = True
        self.user_id = self.id = ""
        self.ids: list[str] = []
        self.paths: list[str] = []  # of the schedules, broadcasts and dead letters that the way has made
        self.pauses = 0.0  # how often it has reached the start or the end of a pause
        self._others = others
        self._row: Mapping[str, Any] = {}  # of the last notification, as it was last read
        self._registered = ""  # the path of the address that was registered last
        self._token = ""  # with which the person reads their inbox

        self.key, self.category = "live", "news"
        self.secret = self.own_content = self.by_address = self.has_topic = False
        self.to: str | None = None  # an address on another channel that names the person
        self.variables: dict[str, Any] = {"word": self.word, "code": self.code, "parts": 1}
        self.options: dict[str, Any] = {}
        self.rows: list[dict[str, int]] = []  # a further variable

    def new_address(self) -> str | None:
        """An address on the channel that no one has."""
        address = self.traits.address and self.traits.address(next(self.system.numbers))
        return address and address.replace(SIMULATOR, self.system.stack.simulator)

    @property
    def secret_address(self) -> str | None:
        """The part of the first address that no one may see, if there is one."""
        return self.traits.secret_part and self.traits.secret_part(self.address)

    @property
    def user(self) -> dict[str, object]:
        """The fields with which the person is stored. They have an address only on this channel."""
        named = {self.traits.field: self.address, "confirmed": True} if self.traits.is_named else {}
        return {"external_id": self.external_id, **named}

    async def begin(self, user_id: str) -> None:
        """Register the stored person's address if it is one of several, and prepare the way."""
        self.user_id = user_id
        if self.secret:
            self.variables["code"] += "`x"  # in other text, SMS replaces this character
        if self.rows:
            self.variables["rows"] = self.rows
        if self.traits.registration:
            await self._register(self.address)
        await self.way.prepare(self)

    async def move_to(self, address: str | None) -> None:
        """Give the person this address instead of the old one."""
        self.has_address = address is not None or not self.traits.address
        if self.traits.registration:
            await self.system.call("DELETE", self._registered)
            if address:
                await self._register(address)
        elif self.traits.field:
            await self.system.call("PATCH", f"/v1/users/{self.user_id}", {self.traits.field: address})

    @property
    def address_list(self) -> str:
        """The path at which the person's addresses are registered."""
        return f"/v1/users/{self.user_id}/{self.traits.field}s"

    async def _register(self, address: str) -> None:
        added = await self.system.call("POST", self.address_list, self.traits.registration(address))
        self._registered = f"{self.address_list}/{added['id']}"

    async def prefer(self, **preferences: object) -> None:
        """Change the person's preferences."""
        await self.system.call("PATCH", f"/v1/users/{self.user_id}/preferences", preferences)

    def refused_by_provider(self) -> AbstractAsyncContextManager[None]:
        """In the block, the provider rejects each message, and quotes the address and the code."""
        quoted = f"{self.variables['code']} to {self.address}"
        return self.system.fault(self.secret_address or self.address, self.traits.refusal(quoted))

    @property
    def text(self) -> str:
        """The text that should arrive."""
        return f"{self.variables['code']} for {self.word}, part 1"

    @property
    def personal_data(self) -> list[str]:
        """The texts that erasure removes, and that no log contains."""
        texts = (self.word, self.code, self.external_id, self.secret_address or self.address)
        return [one for one in texts if one]

    @property
    def recipient(self) -> dict[str, str]:
        """The field of a request that names the person."""
        to = self.address if self.by_address and self.traits.is_named else self.to
        return {"to": to} if to else {"user_id": self.user_id}

    def message(self, *channels: Channel) -> dict[str, Any]:
        """The fields of a request that say what is sent: on the cell's channel, or first on another."""
        channels = (*channels, self.channel)
        if self.own_content:
            content = {channel: content_of(channel, self.category, self.text) for channel in channels}
            what = {"content": content, "category": self.category}
            what |= {"confidential": True} if self.secret else {}
        else:
            what = {"template_id": self.category + "-secret" * self.secret, "variables": self.variables}
        what |= {"topic": self.topic} if self.has_topic else {}
        return {"channel": channels[0], "metadata": {"order": self.word}, **what, **self.options}

    async def post(self, path: str, body: object = None) -> Any:
        """Send a request with the cell's key."""
        return await self.system.call("POST", path, body, self.key)

    async def send(self, way: Way | None = None) -> None:
        """Send in the cell's way or another one, and wait until the notification exists."""
        way = way or self.way
        await way.send(self)
        self.id = ""
        if way.is_recorded:
            await self.system.notifications.wait_for(self._find_notification)

    def _find_notification(self, found: Notifications) -> bool:
        for row in found.by_user[self.user_id]:
            if row["id"] not in self.ids:
                self.ids.append(row["id"])
                if row["channel"] == self.channel:
                    self.id, self._row = row["id"], row
        return bool(self.id)

    async def _row_when(self, holds: Callable[[Mapping[str, Any]], object]) -> Mapping[str, Any]:
        """The row of the last notification, as soon as a condition holds for it."""

        def is_reached(found: Notifications) -> object:
            self._row = found.by_id[self.id]
            return holds(self._row)

        if not holds(self._row):
            await self.system.notifications.wait_for(is_reached)
        return self._row

    async def notification(self) -> dict[str, Any]:
        """The last notification, as the API shows it now."""
        return await self.system.call("GET", f"/v1/notifications/{self.id}")

    async def ending(self) -> str:
        """How the last notification ends: `sent`, or else its reason or its state."""
        if not self.id:
            return SENT
        await self._row_when(lambda row: Status(row["status"]).settled)
        found = await self.notification()
        return SENT if found["status"] in {"sent", "delivered"} else found["reason"] or found["status"]

    async def outcome(self, way: Way | None = None) -> str:
        """Send, and return the ending, or the code with which the request was rejected."""
        try:
            await self.send(way)
        except NotSent as refusal:
            return refusal.args[0]
        return await self.ending()

    async def find_dead_letter(self) -> str:
        """The path of the last notification's dead letter, as soon as it is recorded."""
        row = await self._row_when(lambda row: row["dead_letter"])
        self.paths.append(f"/dead-letters/{row['dead_letter']}")
        return self.paths[-1]

    async def arrived(self, address: str | None = None) -> list[str]:
        """Everything that the person can read at their first address or another one, each as JSON."""
        if self.traits.arrivals is None:
            if not self._token:
                recipient = {"recipient": {"user_id": self.user_id}}
                self._token = (await self.system.call("POST", "/v1/tokens", recipient))["access_token"]
            found = (await self.system.call("GET", "/v1/inbox", key=self._token))["items"]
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
        await eventually(lambda: all(one.pauses >= self.pauses for one in self._others))

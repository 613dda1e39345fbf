"""Senders of emails, through the public API."""

from urllib.parse import quote

from tidings.client.http import REPEATS, HttpClient
from tidings.client.paging import Listing, each
from tidings.contracts.senders import Brand, NewBrand, NewSender, Sender, Senders

PATH = "/v1/senders"


class SendersClient(HttpClient):
    """Senders of emails. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    def find(self, *, address: str | None = None) -> Listing[Sender, Senders]:
        """The senders that your API key can use, by id. With an `address`, only those that have it."""
        return each(self._http, Senders, PATH, lambda page: page.senders, address=address)

    async def read(self, sender_id: str) -> Sender:
        return await self._http.read(Sender, _build_path(sender_id))

    async def put(self, sender_id: str, sender: NewSender) -> Sender:
        """Create or change a sender. The email service must know the domain of its address."""
        return await self._http.repeatable(Sender, "PUT", _build_path(sender_id), body=sender)

    async def delete(self, sender_id: str) -> None:
        """Delete a sender. No category may use it."""
        await self._http.call("DELETE", _build_path(sender_id), attempts=REPEATS)

    async def default_brand(self) -> Brand:
        """The name, logo, colour and postal address of the default sender."""
        return await self._http.read(Brand, f"{PATH}/default/brand")

    async def put_default_brand(self, brand: NewBrand) -> Brand:
        """Change the name, logo, colour and postal address of the default sender."""
        return await self._http.repeatable(Brand, "PUT", f"{PATH}/default/brand", body=brand)


def _build_path(sender_id: str) -> str:
    return f"{PATH}/{quote(sender_id, safe='')}"

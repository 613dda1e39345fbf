"""The suppression list, through the public API."""

from collections.abc import Iterable
from uuid import UUID

from tidings.client.http import REPEATS, HttpClient
from tidings.client.imports import Imported, import_each
from tidings.client.paging import Listing, each, query
from tidings.contracts.users import NewSuppression, Suppression, SuppressionReason, Suppressions

PATH = "/v1/suppressions"


class SuppressionsClient(HttpClient):
    """The suppression list. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    async def add(self, suppression: NewSuppression) -> Suppression:
        """Add an address, a phone or a token. Adding it twice is not an error; the later expiry counts."""
        return await self._http.repeatable(Suppression, "POST", PATH, body=suppression)

    async def import_many(self, suppressions: Iterable[NewSuppression]) -> Imported:
        """Add any number of addresses, phones and push tokens to the list. You can safely repeat the import.

        The result lists each entry that was rejected, with the reason.
        """
        return await import_each(self._http, f"{PATH}/import", suppressions)

    def find(
        self,
        *,
        email: str | None = None,
        phone: str | None = None,
        token: str | None = None,
        reason: SuppressionReason | None = None,
        expired: bool = False,
    ) -> Listing[Suppression, Suppressions]:
        """Entries that match all given filters, newest first. With `expired`, also expired ones."""
        return each(
            self._http,
            Suppressions,
            PATH,
            lambda page: page.suppressions,
            email=email,
            phone=phone,
            token=token,
            reason=reason,
            expired=expired,
        )

    async def read(self, suppression_id: UUID) -> Suppression:
        """An entry, even if it has expired."""
        return await self._http.read(Suppression, f"{PATH}/{suppression_id}")

    async def remove(self, suppression_id: UUID, *, why: str | None = None) -> None:
        """Remove an entry; removing it twice is not an error. `why` is stored in the audit log."""
        await self._http.call("DELETE", f"{PATH}/{suppression_id}", params=query(why=why), attempts=REPEATS)

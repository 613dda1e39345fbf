"""Schedules of recurring notifications, through the public API."""

from uuid import UUID

from tidings.client.http import REPEATS, HttpClient
from tidings.client.paging import Listing, each
from tidings.contracts.schedules import NewSchedule, Schedule, Schedules, ScheduleStatus

PATH = "/v1/schedules"


class SchedulesClient(HttpClient):
    """Recurring notifications. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    async def create(self, schedule: NewSchedule) -> Schedule:
        """Create a recurring notification for a user. The response contains its next five times.

        While the gateway is not responding, the call is retried with the same idempotency key.
        """
        return (await self._http.once("POST", PATH, body=schedule)).read(Schedule)

    async def read(self, schedule_id: UUID) -> Schedule:
        """A schedule with its next five times."""
        return await self._http.read(Schedule, f"{PATH}/{schedule_id}")

    def find(
        self,
        *,
        status: ScheduleStatus | None = None,
        template_id: str | None = None,
        user_id: str | None = None,
        all_keys: bool = False,
    ) -> Listing[Schedule, Schedules]:
        """The API key's own schedules, newest first; with `all_keys` or the scope `*`, all schedules."""
        return each(
            self._http,
            Schedules,
            PATH,
            lambda page: page.schedules,
            status=status,
            template_id=template_id,
            user_id=user_id,
            all_keys=all_keys or None,
        )

    async def pause(self, schedule_id: UUID) -> Schedule:
        """Pause a schedule. It sends nothing until you resume it."""
        return await self._http.repeatable(Schedule, "POST", f"{PATH}/{schedule_id}/pause")

    async def resume(self, schedule_id: UUID) -> Schedule:
        """Resume a schedule with its next occurrence."""
        return await self._http.repeatable(Schedule, "POST", f"{PATH}/{schedule_id}/resume")

    async def end(self, schedule_id: UUID) -> None:
        """End a schedule permanently. Notifications that it has created do not change."""
        await self._http.call("DELETE", f"{PATH}/{schedule_id}", attempts=REPEATS)

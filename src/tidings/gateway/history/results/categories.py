"""Tells workers the category of a notification that a recipient has complained about."""

from uuid import UUID

from litestar.di import NamedDependency
from litestar.params import FromPath

from tidings.contracts.results import SENT_CATEGORIES_PATH, SentCategory
from tidings.gateway.history.results.reactions import category_in
from tidings.kit.http.resources import Resource
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import only_services, requires

_NOTIFICATION = Resource("notification", code="unknown_notification")
_READ = "select result_labels from notifications where id = $1"

routes = Routes(
    SENT_CATEGORIES_PATH, guards=[requires("notifications:read"), only_services], include_in_schema=False
)


class SentCategoryStore(SqlStore):
    """Reads categories from the labels of notifications, which stay when their content is deleted."""

    async def read(self, notification_id: UUID) -> SentCategory | None:
        """The category of a notification; None if there is no such notification."""
        row = await self._database.fetchrow(_READ, notification_id)
        if row is None:
            return None
        labels = row["result_labels"]
        return SentCategory(category=category_in(labels) if labels else None)


@routes.get("/{notification_id:uuid}")
async def read_sent_category(
    notification_id: FromPath[UUID], sent_categories: NamedDependency[SentCategoryStore]
) -> SentCategory:
    """Returns the category in which a worker sent a notification."""
    return _NOTIFICATION.found(await sent_categories.read(notification_id), notification_id)

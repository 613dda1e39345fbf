"""A search for subjects reads a long history in parts."""

import pytest

from tidings.contracts.notifications import NotificationFilter
from tidings.contracts.subjects import SubjectSearch
from tidings.gateway.history.search.store import SearchStore
from tidings.kit.security.auth import Principal

pytestmark = pytest.mark.expensive

READER = Principal(owner="tests", kind="api_key", scopes=frozenset({"*"}))


async def test_search_continues_to_the_oldest_notification(watched):
    """Responses without matches lead further back, and no request reads a whole table."""
    oldest = await watched.fetchval(
        "update events set subject = 'Needle' where notification_id ="
        " (select id from notifications where channel = 'push' order by id limit 1) returning notification_id"
    )
    for wanted in (NotificationFilter(), NotificationFilter(channel="push")):
        watched.forget()
        pages = []
        while not pages or pages[-1].next_cursor:
            search = SubjectSearch(
                text="needle", filter=wanted, cursor=pages[-1].next_cursor if pages else None
            )
            pages.append(await SearchStore(watched).by_subject(search, READER))
        assert pages[0].notifications == []
        assert [one.id for page in pages for one in page.notifications] == [oldest]
        assert (
            pages[0].searched_back_to > next(one for page in pages for one in page.notifications).accepted_at
        )
        assert await watched.whole_scans() == []

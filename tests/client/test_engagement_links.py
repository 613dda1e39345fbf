"""The link with which a browser reports that a push notification was displayed or clicked."""

from datetime import timedelta
from uuid import UUID

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tidings.client.internal.links import (
    ENGAGEMENT,
    ENGAGEMENT_LIFETIME,
    PREFERENCES,
    EngagementLink,
    ExpiredLink,
    engagement_path,
    read_engagement,
    read_link,
)
from tidings.kit.ids import now
from tidings.kit.security.signed_links import InvalidLink, sign

SECRET = "a secret that is long enough for tests"
ID = "A" * 22


def token_of(path: str) -> str:
    return path.rsplit("/", 1)[-1]


@given(notification_id=st.uuids(), device_id=st.uuids())
def test_engagement_link_identifies_the_device(notification_id: UUID, device_id: UUID) -> None:
    """The path is shorter than 120 characters, because every push notification contains it."""
    path = engagement_path(SECRET, notification_id, device_id, at=now())
    assert path.startswith("/e/")
    assert len(path) < 120
    assert read_engagement([SECRET], token_of(path)) == EngagementLink(notification_id, device_id)
    with pytest.raises(InvalidLink):
        read_link([SECRET], PREFERENCES, token_of(path))


def test_engagement_link_expires() -> None:
    """The link is valid for thirty days."""
    for age, expired in ((ENGAGEMENT_LIFETIME - timedelta(hours=1), False), (ENGAGEMENT_LIFETIME, True)):
        token = token_of(engagement_path(SECRET, UUID(int=1), UUID(int=2), at=now() - age))
        if expired:
            with pytest.raises(ExpiredLink, match="30 days"):
                read_engagement([SECRET], token)
        else:
            read_engagement([SECRET], token)


@pytest.mark.parametrize(
    "claims",
    [
        {},
        {"n": ID, "d": ID},
        {"n": ID, "x": "4000000000"},
        {"n": "", "d": ID, "x": "4000000000"},
        {"n": ID, "d": ID, "x": "soon"},
    ],
)
def test_engagement_link_without_a_push_is_rejected(claims: dict[str, str]) -> None:
    """This also applies to links with a valid signature."""
    with pytest.raises(InvalidLink, match="names no push"):
        read_engagement([SECRET], sign(SECRET, ENGAGEMENT, claims))

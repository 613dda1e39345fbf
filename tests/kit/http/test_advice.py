"""Errors about fields that are easily misunderstood say what to write instead."""

import pytest

from tidings.contracts.notifications import NewNotification
from tidings.contracts.templates import NewTemplate
from tidings.kit.errors import Unprocessable
from tidings.kit.http.json_bodies import read_as


@pytest.mark.parametrize(
    ("kind", "body", "field", "advice"),
    [
        (NewNotification, {"email": {"sender": "shop@example.com"}}, "$.email.sender", "not its address"),
        (
            NewTemplate,
            {"id": "a", "content": {"email": {"subject": "Hi"}}},
            "$.content",
            "under its language",
        ),
    ],
)
def test_error_has_advice(kind: type, body: dict, field: str, advice: str) -> None:
    """An address as a sender, and content without a language."""
    with pytest.raises(Unprocessable, match=advice) as caught:
        read_as(kind, body)
    assert caught.value.errors[0].field == field

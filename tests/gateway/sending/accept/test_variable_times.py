"""Times in `variables` that a template would show with the wrong hour."""

from uuid import uuid4

import pytest

NAIVE = "2027-01-31T19:00:00"


async def refused_fields(gateway, new_body, text, variables):
    """Publish a template with this text, and send it. Returns the fields that lack an offset."""
    name = f"table-{uuid4().hex}"
    content = {"en": {"email": {"subject": "Soon", "text": text}}}
    template = {"id": name, "category": "general", "content": content}
    (await gateway.post("/v1/templates", json=template, headers={"Idempotency-Key": name})).raise_for_status()
    response = await gateway.post("/v1/notifications", json=new_body(template_id=name, variables=variables))
    if response.is_success:
        return []
    assert response.json()["code"] == "time_without_offset", response.text
    return [one["field"] for one in response.json()["errors"]]


@pytest.mark.parametrize(
    ("text", "at", "is_refused"),
    [
        ('{{ table.at|datetime("short", recipient_time_zone) }}', "2027-01-31T19:00:00", True),
        ('{{ table.at | time(zone="Europe/Lisbon") }}', "2027-01-31 19:00", True),
        ('{{ table.at|datetime("short", recipient_time_zone) }}', "2027-01-31T19:00:00+01:00", False),
        ('{{ table.at|datetime("short", none) }}', "2027-01-31T19:00:00", False),
        ('{{ table.at|datetime("EEE, d MMM HH:mm", none) }}', "2027-01-31T19:00:00", False),
        ('{{ table.at|time("short", "UTC") }}', "2027-01-31T19:00:00", False),
        ('{{ table.at }}{# table.at|time("short", recipient_time_zone) #}', "2027-01-31T19:00:00", False),
        ('{% set at = table["at"] %}{{ at|time("short", recipient_time_zone) }}', "2027-01-31T19:00", True),
    ],
)
async def test_time_without_offset(gateway, new_body, text, at, is_refused):
    """A time is only refused if the template would shift it into a time zone."""
    found = await refused_fields(gateway, new_body, text, {"table": {"at": at}})
    assert found == ["$.variables.table.at"] * is_refused


@pytest.mark.parametrize(
    ("loop", "tables", "field"),
    [
        ("one in tables", [{"at": f"{NAIVE}Z"}, {"at": NAIVE}], "[1].at"),
        ("name, one in tables|items", {"bar": {"at": f"{NAIVE}Z"}, "window": {"at": NAIVE}}, ".window.at"),
    ],
)
async def test_time_without_offset_in_a_loop(gateway, new_body, loop, tables, field):
    """The error names the item of a list, or the value of an object."""
    text = "{% for " + loop + ' %}{{ one.at|time("short", "Europe/Berlin") }}{% endfor %}'
    found = await refused_fields(gateway, new_body, text, {"tables": tables})
    assert found == [f"$.variables.tables{field}"]

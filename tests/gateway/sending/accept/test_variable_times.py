"""Times in `variables` that a template would show with the wrong hour."""

from uuid import uuid4

import pytest


async def warnings_for(gateway, new_body, text, at):
    """Publish a template with this text, and send it. Returns the code and the field of each warning."""
    name = f"table-{uuid4().hex}"
    template = {"id": name, "content": {"en": {"email": {"subject": "Soon", "text": text}}}}
    (await gateway.post("/v1/templates", json=template, headers={"Idempotency-Key": name})).raise_for_status()
    body = new_body(template_id=name, variables={"table": {"at": at}})
    accepted = (await gateway.post("/v1/notifications", json=body)).raise_for_status().json()
    return [(one["code"], one["field"]) for one in accepted.get("warnings", ())]


@pytest.mark.parametrize(
    ("text", "at", "warns"),
    [
        ('{{ table.at|datetime("short", recipient_time_zone) }}', "2027-01-31T19:00:00", True),
        ('{{ table.at | time(zone="Europe/Lisbon") }}', "2027-01-31 19:00", True),
        ('{{ table.at|datetime("short", recipient_time_zone) }}', "2027-01-31T19:00:00+01:00", False),
        ('{{ table.at|datetime("short") }}', "2027-01-31T19:00:00", False),
        ('{{ table.at|datetime("EEE, d MMM HH:mm") }}', "2027-01-31T19:00:00", False),
        ('{{ table.at|time("short", "UTC") }}', "2027-01-31T19:00:00", False),
        ('{{ table.at }}{# table.at|time("short", recipient_time_zone) #}', "2027-01-31T19:00:00", False),
        ('{% set at = table["at"] %}{{ at|time("short", recipient_time_zone) }}', "2027-01-31T19:00", True),
    ],
)
async def test_time_without_offset_warns(gateway, new_body, text, at, warns):
    """The response warns only if the template would shift the time into a time zone."""
    found = await warnings_for(gateway, new_body, text, at)
    assert found == [("time_without_offset", "$.variables.table.at")] * warns


@pytest.mark.parametrize(
    ("text", "at", "warns"),
    [
        ('{{ table.at|datetime("d MMMM, HH:mm") }}', "2027-07-01T09:00:00.000Z", True),
        ("{{ table.at|datetime }}", "2027-07-01T09:00:00+00:00", True),
        ("{{ table.at | time }}", "2027-07-01 09:00:00+00", True),
        ('{{ table.at|time(format="short") }}', 1814432400, True),
        ("{{ table.at|time(\"h:mm a 'at the zoo'\") }}", "1814432400", True),
        ('{{ table.at|datetime("d MMMM, HH:mm") }}', "2027-07-01T10:00:00+01:00", False),
        ('{{ table.at|datetime("d MMMM, HH:mm") }}', "2027-07-01T10:00:00", False),
        ("{{ table.at|time }}", "10:00", False),
        ('{{ table.at|datetime("short", "Europe/London") }}', "2027-07-01T09:00:00Z", False),
        ('{{ table.at|time("short", "UTC") }}', "2027-07-01T09:00:00Z", False),
        ('{{ table.at|time("HH:mm") }} UTC', "2027-07-01T09:00:00Z", False),
        (
            '{{ table.at|time }} to {{ table.end|default(0)|time("HH:mm zzz") }}',
            "2027-07-01T09:00:00Z",
            False,
        ),
        ('{{ table.at|datetime("long") }}', "2027-07-01T09:00:00Z", False),
        ('{{ table.at|time }} ({{ table.at|time("zzzz") }})', "2027-07-01T09:00:00Z", False),
        ('{{ table.at|date("long") }} {{ table.at|datetime("d MMMM") }}', "2027-07-01T09:00:00Z", False),
    ],
)
async def test_time_shown_in_utc_warns(gateway, new_body, text, at, warns):
    """The response warns only if the recipient would read an hour in UTC, without knowing the zone."""
    found = await warnings_for(gateway, new_body, text, at)
    assert found == [("time_shown_in_utc", "$.variables.table.at")] * warns

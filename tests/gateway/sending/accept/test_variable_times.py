"""Times without a UTC offset in `variables`."""

from uuid import uuid4

import pytest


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
    name = f"table-{uuid4().hex}"
    template = {"id": name, "content": {"en": {"email": {"subject": "Soon", "text": text}}}}
    (await gateway.post("/v1/templates", json=template, headers={"Idempotency-Key": name})).raise_for_status()
    body = new_body(template_id=name, variables={"table": {"at": at}})
    accepted = (await gateway.post("/v1/notifications", json=body)).raise_for_status().json()
    found = [(one["code"], one["field"]) for one in accepted.get("warnings", ())]
    assert found == [("time_without_offset", "$.variables.table.at")] * warns

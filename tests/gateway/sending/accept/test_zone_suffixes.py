"""Times as `Temporal.ZonedDateTime` writes them, with a zone in brackets (RFC 9557)."""

from datetime import datetime, timedelta
from uuid import uuid4
from zoneinfo import ZoneInfo

from tidings.kit.ids import now


def in_tokyo(moment):
    return f"{moment.astimezone(ZoneInfo('Asia/Tokyo')).isoformat()}[Asia/Tokyo]"


async def test_field_and_query(gateway, new_body):
    """A notification is planned for that moment, and a search by such times finds it."""
    due = now().replace(microsecond=0) + timedelta(days=1)
    body = new_body(send_at=in_tokyo(due), request_id=f"{uuid4().hex}-{in_tokyo(due)}")
    (await gateway.post("/v1/notifications", json=body)).raise_for_status()

    query = {"since": in_tokyo(due - timedelta(days=2)), "request_id": body["request_id"]}
    found = (await gateway.get("/v1/notifications", params=query)).raise_for_status().json()

    (notification,) = found["notifications"]
    assert datetime.fromisoformat(notification["send_at"]) == due


async def test_variable_with_a_schema(gateway, new_body):
    """The format `date-time` takes the suffix, but still needs an offset."""
    name = f"call-{uuid4().hex}"
    template = {
        "id": name,
        "category": "general",
        "schema": {"type": "object", "properties": {"at": {"type": "string", "format": "date-time"}}},
        "content": {"en": {"email": {"subject": "Call", "text": "{{ at|date }}"}}},
    }
    (await gateway.post("/v1/templates", json=template, headers={"Idempotency-Key": name})).raise_for_status()

    for at, status in ((in_tokyo(now()), 202), ("2027-01-31T09:00:00[Asia/Tokyo]", 422)):
        sent = await gateway.post("/v1/notifications", json=new_body(template_id=name, variables={"at": at}))
        assert sent.status_code == status, sent.text

"""The `data` of a push notification without a template."""

import msgspec


async def test_values_become_texts(gateway, new_body, admin):
    """Values that are not texts are stored and sent as JSON."""
    data = {"paid": True, "order": 17, "route": {"screen": "é", "tabs": [None]}, "note": "True"}
    content = {"push": {"title": "Paid", "data": data}}
    body = new_body(channel="push", content=content, category="general", template_id=None, variables=None)
    accepted = (await gateway.post("/v1/notifications", json=body)).raise_for_status().json()
    message = await admin.fetchval("select message from notifications where id = $1", accepted["id"])
    assert msgspec.json.decode(message)["content"]["push"]["data"] == {
        "paid": "true",
        "order": "17",
        "route": '{"screen": "é", "tabs": [null]}',
        "note": "True",
    }

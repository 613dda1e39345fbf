"""The calls whose results release 1.3 has changed, which `test_effects.py` runs after `newsletters.py`.

Each function has its own people.
"""

import sys

from shop import send_broadcast, wait_for

import tidings_client
from tidings_client import tidings


def confirm_order():
    """Hal's order lacks the fields that the template's conditions read."""
    subject = "Order{% if order.gift %} as a gift{% endif %}{% if order.total > 50 %} by courier{% endif %}"
    email = {"subject": subject, "text": "Order {{ order.id }}"}
    tidings.call(
        "POST /v1/templates", body={"id": "order", "category": "general", "content": {"en": {"email": email}}}
    )
    wait_for(tidings.send("hal@example.com", "order", {"order": {"id": 17}}))


def subscribe_first_address():
    """Wes leaves a list as a guest. An account without an address then subscribes with his address."""
    tidings.put_audience("mead", "Mead", category="mead")
    tidings.unsubscribe("mead", tidings.subscribe("mead", "wes@example.com").user_id)
    tidings.identify("wes")
    to = {"external_id": "wes", "email": "wes@example.com"}
    tidings.call("POST /v1/audiences/mead/subscribe", body={"to": to})
    send_broadcast("mead", "Mead", category="mead")


if __name__ == "__main__":
    sys.stdout.write(tidings_client.__file__)
    confirm_order()
    subscribe_first_address()

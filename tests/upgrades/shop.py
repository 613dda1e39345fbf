"""The ordinary calls of an application, which `test_effects.py` runs with the client of the previous release.

It has taken the steps of the changelog: it names categories and followers. Each function has its own people.
"""

import sys
import time
from datetime import UTC, datetime, timedelta

from django.conf import settings
from django.core.mail import EmailMessage

import tidings_client
from tidings_client import tidings
from tidings_client.django import EmailBackend


def send_email(to, subject, **options):
    sent = tidings.send(to, category="general", subject=subject, text=subject, **options)
    return wait_for(sent)


def wait_for(sent):
    """A notification once it is finished. The test limits the time."""
    return tidings.wait(sent.id, seconds=float("inf"))


def send_broadcast(audience, subject, category="marketing"):
    text = "Unsubscribe: {{ unsubscribe_url }}"
    started = tidings.send_broadcast(
        audience, request_id=audience, category=category, subject=subject, text=text
    )
    while tidings.read_broadcast(started.id).status != "finished":
        time.sleep(0.2)  # between two checks


def serve_customer():
    """Ann gets a template, repeated requests and a push notification, and then changes her profile."""
    ann = tidings.put_user("ann", email="ann@example.com", name="Ann", attributes={"plan": "pro"})
    tidings.add_device(ann.id, "fcm", "of-ann" * 25)
    for channel in ("email", "push", "inbox"):
        wait_for(tidings.send({"external_id": "ann"}, "hello", {"name": "Ann"}, channel=channel))
    for _ in range(2):
        send_email(ann.id, "Receipt", request_id="receipt")
        send_email(ann.id, "Shipped", dedupe_key="shipped")
    tidings.put_user("ann", email="ann.new@example.com", locale="de")
    send_email(ann.id, "Secret", confidential=True)


def sign_up_subscriber():
    """Sue has a tag before she has an account, and signs in twice."""
    send_email({"email": "sue@example.com", "attributes": {"tag": "tea"}}, "Subscribed")
    send_email({"email": "tom@example.com", "attributes": {"tag": "tea"}}, "Subscribed")
    for _ in range(2):
        tidings.put_user("sue", email="sue@example.com")
    tidings.put_audience("tea", "Tea", {"field": "attributes.tag", "is": "tea"})
    send_broadcast("tea", "Tea")


def correct_address():
    """Bob signs up with the address of the guest Ada, and then gives another one."""
    ada = send_email("ada@example.com", "Receipt").user_id
    tidings.add_device(ada, "fcm", "of-ada" * 25)
    wait_for(tidings.send(ada, "hello", {"name": "Ada"}, channel="inbox"))
    tidings.put_audience("readers", "Readers")
    tidings.change_members("readers", add=[ada])
    tidings.put_user("bob", email="ada@example.com")
    tidings.put_user("bob", email="bob@example.com")
    send_broadcast("readers", "News")


def name_guest_in_request():
    """Gus gets his id through `to`."""
    send_email("Gus <gus@example.com>", "Receipt")
    send_email({"external_id": "gus", "email": "gus@example.com"}, "Welcome")


def send_batches():
    """Oli has opted out of offers. Some items have None, as if they came from rows of a database."""
    oli = tidings.put_user("oli", email="oli@example.com")
    tidings.set_preferences(oli.id, by="recipient", categories={"marketing": {"email": False}})
    items = [{"to": oli.id}, {"to": oli.id, "category": None}, {"to": "pia@example.com"}]
    tidings.send_many(items, category="marketing", subject="Offer", text="Offer")
    items = [{"to": oli.id}, {"to": "pia@example.com", "send_at": None}]
    later = datetime.now(UTC) + timedelta(days=1)
    batch = tidings.send_many(items, send_at=later, category="general", subject="Reminder", text="Reminder")
    tidings.cancel(batch.items[0].id)


def notify_followers():
    """Fay, Max and Eve follow a topic. Max has muted it, and Eve, who comments, is erased afterwards."""
    users = {name: tidings.put_user(name, email=f"{name}@example.com") for name in ("fay", "max", "eve")}
    tidings.change_followers("order:1", add=list(users))
    tidings.mute("max", "order:1")
    send_email({"followers": True}, "Comment", topic="order:1", actor="eve")
    tidings.erase_user(users["eve"].id)


def send_from_django():
    """Dan and Dee get one message, with a blind copy for the archive."""
    settings.configure()
    to = ["dan@example.com", "dee@example.com"]
    EmailBackend().send_messages([EmailMessage("Closed", "Closed", to=to, bcc=["archive@example.com"])])


if __name__ == "__main__":
    sys.stdout.write(tidings_client.__file__)
    serve_customer()
    sign_up_subscriber()
    correct_address()
    name_guest_in_request()
    send_batches()
    notify_followers()
    send_from_django()

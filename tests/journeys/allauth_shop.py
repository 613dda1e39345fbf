"""A shop with django-allauth and the manual's code for it. As a program, it plays a customer's whole life.

Its arguments are the simulator's URL, and a unique name for its list and the domain of its addresses.
"""

import re
import sys
import time
from collections.abc import Callable
from unittest import TestCase
from uuid import uuid4

import httpx
from django.conf import settings
from django.contrib.auth import get_user_model
from django.core.mail import send_mail
from django.test import Client, override_settings

from clients.django_site import set_up_site
from docs.markdown import ROOT, blocks
from support.timeouts import TIMEOUT
from tidings_client import tidings

PASSWORD = "a long password"


def load_code_of_manual() -> dict:
    """Run the manual's blocks for allauth, and return their names."""
    names = {"INSTALLED_APPS": list(settings.INSTALLED_APPS)}
    for block in blocks(ROOT / "docs" / "django.md"):
        if "tidings_client.django.accounts" in block.text:
            exec(block.text, names)  # noqa: S102 - our own manual
    return names


def wait_for(find: Callable):
    """The first result that is true. Django's ORM cannot run in the event loop that `eventually` needs."""
    until = time.monotonic() + TIMEOUT
    while not (found := find()):
        assert time.monotonic() < until, "it never happened"
        time.sleep(0.05)
    return found


class Shop:
    """The shop's pages and its newsletter, and the mailboxes of its customers."""

    def __init__(self, simulator: httpx.Client, audience: str) -> None:
        self.simulator = simulator
        self.audience = audience
        self.browser = Client()

    def submit(self, page: str, **fields: str) -> None:
        assert self.browser.post(page, fields).status_code == 302

    def find_emails(self, address: str, subject: str) -> list[str]:
        emails = self.simulator.get("/api/inbox", params={"to": address}).json()["messages"]
        return [one["text"] for one in emails if subject in one["subject"]]

    def read_email(self, address: str, subject: str) -> str:
        return wait_for(lambda: self.find_emails(address, subject))[0]

    def change_address(self, address: str) -> None:
        """Enter an address, and follow the link in the email to it."""
        self.submit("/accounts/email/", action_add="", email=address)
        self.confirm(address)

    def confirm(self, address: str) -> None:
        self.submit(re.search(r"/accounts/confirm-email/\S+", self.read_email(address, "Confirm"))[0])

    def send_newsletter(self, subject: str) -> None:
        sent = tidings.send_broadcast(
            self.audience,
            subject=subject,
            text="News",
            request_id=str(uuid4()),
            skip_one_off=True,
        )
        wait_for(lambda: tidings.read_broadcast(sent.id).status == "finished")


def play_life(shop: Shop, close_account: Callable) -> None:
    first, second, stranger = (f"{name}@{shop.audience}.example.com" for name in ("ada", "lovelace", "adam"))
    # Other tests share the installation, and may have an account with the id 1.
    get_user_model().objects.create(pk=int(shop.audience[-12:], 16), username="owner")

    receipt = send_mail("Receipt", f"An order of {first}", None, [first])
    tidings.subscribe(shop.audience, {"email": first, "name": "Ada"})
    shop.send_newsletter("News for a guest")

    shop.submit("/accounts/signup/", username="ada", email=stranger, password1=PASSWORD, password2=PASSWORD)
    user = get_user_model().objects.get(username="ada")
    shop.read_email(stranger, "Confirm")
    with TestCase().assertLogs("tidings_client") as logs:
        mistyped = tidings.export_user(user.pk)
    assert "does not cover a guest" in logs.output[0]
    assert (mistyped["user"]["email"], mistyped["audiences"], mistyped["notifications"]) == (stranger, [], [])

    shop.change_address(first)
    shop.send_newsletter("News for an account")
    shop.change_address(second)
    shop.read_email(first, "Email Changed")
    shop.send_newsletter("News at the new address")

    tidings.unsubscribe(shop.audience, user.pk)
    shop.send_newsletter("News after the opt-out")
    assert tidings.subscribe(shop.audience, second).obstacle is None
    shop.send_newsletter("News after the opt-in")

    export = tidings.export_user(user.pk)
    assert (export["user"]["email"], export["audiences"]) == (second, [shop.audience])
    assert export["user"]["name"] == "Ada"
    assert str(receipt.id) in [one["id"] for one in export["notifications"]]
    assert (
        sorted(one["recipient"]["address"] for one in export["notifications"]) == [first] * 5 + [second] * 3
    )

    delay = {"provider": "smtp", "smtp_code": 451, "times": 1, "match": second}
    shop.simulator.put("/api/faults/goodbye", json=delay).raise_for_status()
    user.refresh_from_db()
    for notification in export["notifications"]:
        tidings.wait(notification["id"])
    with TestCase().assertNoLogs("tidings_client"):
        close_account(user)
        return_after_deletion(shop, close_account, "eve")

    delete_unverified_account(shop, close_account, "bo")
    leaver = f"cy@{shop.audience}.example.com"
    subscriber = tidings.subscribe(shop.audience, leaver)
    delete_unverified_account(shop, close_account, "cy")
    delete_account_with_private_address(close_account)
    shop.send_newsletter("Last issue")
    shop.read_email(stranger, "Last issue")
    for notification in tidings.find(user_id=subscriber.user_id).notifications:
        tidings.wait(notification.id)
    assert not shop.find_emails(leaver, "Last issue")


def return_after_deletion(shop: Shop, close_account: Callable, name: str) -> None:
    """Delete a verified account, and subscribe with a new one before its address is verified."""
    address = f"{name}@{shop.audience}.example.com"
    signup = {"username": name, "email": address, "password1": PASSWORD, "password2": PASSWORD}
    shop.browser = Client()
    shop.submit("/accounts/signup/", **signup)
    shop.confirm(address)
    user = get_user_model().objects.get(username=name)
    external_id = user.pk
    tidings.subscribe(shop.audience, external_id)
    for notification in tidings.export_user(external_id)["notifications"]:
        tidings.wait(notification["id"])
    close_account(user)
    wait_for(lambda: tidings.find_user(external_id) is None)

    shop.browser = Client()
    shop.submit("/accounts/signup/", **signup)
    returned = get_user_model().objects.get(username=name)
    assert tidings.subscribe(shop.audience, returned.pk).obstacle is None


def delete_unverified_account(shop: Shop, close_account: Callable, name: str) -> None:
    address = f"{name}@{shop.audience}.example.com"
    shop.browser = Client()
    shop.submit("/accounts/signup/", username=name, email=address, password1=PASSWORD, password2=PASSWORD)
    close_account(get_user_model().objects.get(username=name))
    shop.read_email(address, "Goodbye")


def delete_account_with_private_address(close_account: Callable) -> None:
    """Delete an account that has also verified an address which Tidings rejects."""
    address = f"{uuid4().hex}@example.com"
    user = get_user_model().objects.create_user("admin", address)
    for email in ("admin@localhost", address):
        user.emailaddress_set.create(email=email, verified=True)
    close_account(user)
    wait_for(lambda: not tidings.call("GET /v1/users", query={"email": address})["users"])


if __name__ == "__main__":
    set_up_site()
    manual = load_code_of_manual()
    with (
        override_settings(
            INSTALLED_APPS=manual["INSTALLED_APPS"],
            ACCOUNT_CHANGE_EMAIL=True,
            ACCOUNT_EMAIL_NOTIFICATIONS=True,
            TIDINGS_EMAIL={"confidential": True},
        ),
        httpx.Client(base_url=sys.argv[1], timeout=TIMEOUT) as http,
    ):
        play_life(Shop(http, sys.argv[2]), manual["close_account"])

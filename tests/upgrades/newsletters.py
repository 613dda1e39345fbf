"""The calls that release 1.2 has added or changed, which `test_effects.py` runs after those of `shop.py`.

Each function has its own people.
"""

import sys

from shop import send_broadcast, wait_for

import tidings_client
from tidings_client import tidings


def leave_one_newsletter():
    """Lea subscribes to two of three lists with their own categories, and leaves one."""
    for name in ("beer", "rum", "wine"):
        tidings.put_audience(name, name.title(), category=name)
    for name in ("beer", "wine"):
        lea = tidings.subscribe(name, "lea@example.com").user_id
    tidings.unsubscribe("wine", lea)
    lists = tidings.call("GET /v1/users/{user_id}/lists", path={"user_id": lea})["lists"]
    assert [(one["id"], one["member"]) for one in lists] == [("beer", True), ("wine", False)]
    choices = tidings.call("GET /v1/users/{user_id}/choices", path={"user_id": lea})
    assert (choices["newsletters"], choices["other_newsletters"]) == (["beer", "wine"], ["rum"]), choices
    for name in ("beer", "wine"):
        send_broadcast(name, name.title(), category=name)


def change_category():
    """Kim and Ned are members. Kim turns the list's category off before the list gets its own."""
    tidings.call("PUT /v1/categories/letters", body={"name": "Letters"})
    tidings.put_audience("club", "Club", category="letters")
    tidings.subscribe("club", "ned@example.com")
    kim = tidings.subscribe("club", "kim@example.com").user_id
    tidings.choose(kim, categories={"letters": {"email": False}})
    tidings.put_audience("club", "Club", category="club")
    send_broadcast("club", "Club", category="club")


def delete_account():
    """Una subscribes as a guest, and deletes an account that has not confirmed her address."""
    tidings.put_audience("cider", "Cider", category="cider")
    tidings.subscribe("cider", "una@example.com")
    tidings.identify("una", email="una@example.com", confirmed=False)
    tidings.erase("una", unsubscribe=True)
    send_broadcast("cider", "Cider", category="cider")


def subscribe_new_account():
    """Val is a guest. A new account subscribes with that address, and does not say that it is confirmed."""
    tidings.put_audience("juice", "Juice", category="juice")
    tidings.subscribe("juice", "val@example.com")
    to = {"external_id": "val", "email": "val@example.com"}
    tidings.call("POST /v1/audiences/juice/subscribe", body={"to": to})


def greet_by_first_name():
    """Ivy gets a template with her first name and the sender's colour, which the test has stored."""
    email = {"subject": "{{ person|first_name }} in {{ sender.color }}", "text": "Hello"}
    tidings.call(
        "POST /v1/templates",
        body={"id": "greeting", "category": "general", "content": {"en": {"email": email}}},
    )
    wait_for(tidings.send("Ivy Green <ivy@example.com>", "greeting"))


if __name__ == "__main__":
    sys.stdout.write(tidings_client.__file__)
    leave_one_newsletter()
    change_category()
    delete_account()
    subscribe_new_account()
    greet_by_first_name()

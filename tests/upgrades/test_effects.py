"""Calls of the previous release keep their effects: what arrives, who sees it, and what stays stored."""

import asyncio
import json
import os
import subprocess
import sys
from email import message_from_bytes, policy
from functools import partial
from pathlib import Path

import httpx
import pytest

from support.polling import eventually
from support.servers import PATIENCE
from support.serving import SERVICE_PROCESSES
from support.timeouts import TIMEOUT
from upgrades.conftest import (
    PACKAGE,
    extract_release,
)
from upgrades.installation import API_KEY
from upgrades.third_format import call

HELLO = {
    "email": {"subject": "Hello {{ name }}", "text": "Hello"},
    "push": {"title": "Hello {{ name }}", "body": "Hello"},
    "inbox": {"title": "Hello {{ name }}"},
}
TEA = {"attributes": {"tag": "tea"}}

# An address is written without its domain. "Closed to dan" is the subject, and the addresses in the headers.
# `history` counts a user's notifications.
RELEASED = {
    "mailbox ann": ["Hello Ann to ann", "Receipt to ann", "Shipped to ann"],
    "mailbox ann.new": ["Secret to ann.new"],
    "device of-ann": ["Hello Ann"],
    "account ann at ann.new": {"locale": "de", "devices": 1, "inbox": ["Hello Ann"], "history": 6},
    "mailbox tom": ["Subscribed to tom", "Tea to tom"],
    "guest tom": {"attributes": {"tag": "tea"}, "history": 2},
    "mailbox gus": ["Receipt to gus", "Welcome to gus"],
    "account gus at gus": {"name": "Gus", "history": 2},
    "account oli at oli": {"opt_outs": ["marketing"], "history": 3},
    "mailbox fay": ["Comment to fay"],
    "account fay at fay": {"history": 1},
    "account max at max": {},
    "guest dan": {"history": 1},
    "guest dee": {"history": 1},
    "mailbox ada": ["Receipt to ada"],
    "mailbox bob": ["News to bob"],
    "account bob at bob": {"history": 3},
    "mailbox pia": ["Offer to pia", "Reminder to pia"],
    "guest pia": {"history": 2},
    "mailbox dan": ["Closed to dan, dee"],
    "mailbox dee": ["Closed to dan, dee"],
    "mailbox archive": ["Closed to dan, dee"],
    "guest archive": {"history": 1},
    "mailbox sue": ["Subscribed to sue", "Tea to sue"],
    "account sue at sue": {"attributes": {"tag": "tea"}, "history": 2},
    "mailbox lea": ["Beer to lea"],
    "guest lea": {"opt_outs": ["wine"], "history": 1},
    "mailbox ned": ["Club to ned"],
    "guest ned": {"history": 1},
    "guest kim": {"opt_outs": ["club", "letters"], "history": 1},
    "guest una": {"opt_outs": [None], "history": 1},
    "guest val": {},
    "account val at val": {},
    "mailbox ivy": ["Ivy in #0a7f5a to ivy"],
    "guest ivy": {"name": "Ivy Green", "history": 1},
    "mailbox hal": ["Order to hal"],
    "guest hal": {"history": 1},
    "guest wes": {"opt_outs": ["mead"]},
    "account wes at wes": {"history": 1},
}
"""The effects of the applications with the previous release's own client and servers."""
CHANGED = {
    # A broadcast to a filter leaves out guests who only got single notifications.
    "mailbox tom": ["Subscribed to tom"],
    "guest tom": TEA | {"history": 1},
    # `PUT` merges attributes.
    "account ann at ann.new": RELEASED["account ann at ann.new"] | {"attributes": {"plan": "pro"}},
    # An account gets nothing of the guest at an address that it has not confirmed.
    "mailbox sue": ["Subscribed to sue"],
    "guest sue": TEA | {"history": 1},
    "account sue at sue": {},
    "mailbox ada": ["News to ada", "Receipt to ada"],
    "guest ada": {"devices": 1, "inbox": ["Hello Ada"], "history": 3},
    "mailbox bob": None,
    "account bob at bob": {},
    "guest gus": {"name": "Gus", "history": 1},
    "account gus at gus": {"history": 1},
}
"""The effects that differ now, with None for those that are gone. The changelog must name each."""
CHANGED_FIELDS = {
    "Broadcast": {"skip_one_off"},
    "CategoryRequest": {"name"},
    "ChannelBacklog": {"failure"},
    "DeadLetterDetail": {"text_hidden"},
    "IdentifiedUser": {"paired_with"},
    "NotificationContent": {"text_hidden"},
    "ProviderState": {"health"},
    "Repeated": {"warnings"},
    "Replayed": {"warnings"},
    "User": {"paired_with"},
    "UserExport": {"paired", "related"},
}
"""The fields that are gone, required or optional only now, by schema. The changelog must name each."""
APPLICATIONS = ("shop.py", "newsletters.py", "orders.py")


@pytest.fixture
def release_folder(tmp_path_factory, release):
    """The files of the release."""
    return extract_release(tmp_path_factory, release)


async def test_effects_after_an_upgrade(installation, simulator, release_folder):
    """The release's client has the same effects with the current servers, apart from announced changes."""
    await installation.start(SERVICE_PROCESSES.start)
    expected = {place: effect for place, effect in (RELEASED | CHANGED).items() if effect is not None}
    assert await find_effects(installation, simulator, release_folder) == expected


@pytest.mark.long
async def test_effects_in_the_release(installation, simulator, process_of_then, release_folder):
    """The expected effects are those of the release's own servers."""
    await installation.start(process_of_then)
    assert await find_effects(installation, simulator, release_folder) == RELEASED


def test_schemas_for_generated_clients(release_folder):
    """No field is lost, or has become required or optional, unless the changelog says so."""
    current = read_schemas(PACKAGE.parents[1])
    changes = {}
    for name, schema in read_schemas(release_folder).items():
        lost = schema.get("properties", {}).keys() - current[name].get("properties", {}).keys()
        if fields := lost | (set(schema.get("required", ())) ^ set(current[name].get("required", ()))):
            changes[name] = fields
    assert changes == CHANGED_FIELDS


def read_schemas(folder):
    return json.loads((folder / "docs/openapi.json").read_text())["components"]["schemas"]


async def find_effects(installation, simulator, release_folder):
    """Run the applications, and describe all that has arrived and all users."""
    headers = {"Authorization": f"Bearer {API_KEY}"}
    async with httpx.AsyncClient(base_url=installation.gateway, headers=headers, timeout=TIMEOUT) as http:
        await call(
            http, "POST", "templates", {"id": "hello", "category": "general", "content": {"en": HELLO}}
        )
        # Before the first send, because a worker remembers the brand that it has read.
        await call(http, "PUT", "senders/default/brand", {"color": "#0a7f5a"})
        run = partial(run_application, installation.gateway, release_folder / "clients/python/src")
        for file_name in APPLICATIONS:
            await asyncio.to_thread(run, file_name)
        await eventually(partial(is_finished, http))
        notifications = await list_notifications(http)
        contents = [(await http.get(f"/v1/notifications/{one['id']}/content")).text for one in notifications]
        assert "Receipt" in str(contents)
        assert "Secret" not in str(contents)
        return await describe_arrivals(simulator) | await describe_users(http, notifications)


def run_application(url, client_source, file_name):
    environment = os.environ | {
        "PYTHONPATH": str(client_source),
        "TIDINGS_URL": url,
        "TIDINGS_API_KEY": API_KEY,
        "TIDINGS_PATIENCE": str(PATIENCE),
    }
    command = [sys.executable, Path(__file__).with_name(file_name)]
    used_client = subprocess.check_output(command, env=environment, text=True, timeout=TIMEOUT)
    assert Path(used_client).is_relative_to(client_source)


async def list_notifications(http):
    return (await call(http, "GET", "notifications?limit=100"))["notifications"]


async def is_finished(http):
    return all(one["settled"] or one["status"] == "scheduled" for one in await list_notifications(http))


async def describe_arrivals(simulator):
    arrivals = {}
    for one in (await simulator.http.get("/api/inbox?limit=100")).json()["messages"]:
        raw = await simulator.http.get(f"/api/inbox/{one['id']}/raw")
        email = message_from_bytes(raw.content, policy=policy.default)
        headers = [email[name] for name in ("To", "Cc", "Bcc") if name in email]
        shown = ", ".join(address.username for header in headers for address in header.addresses)
        for address in one["to"]:
            arrivals.setdefault(f"mailbox {without_domain(address)}", []).append(
                f"{email['Subject']} to {shown}"
            )
    for one in (await simulator.http.get("/api/push")).json()["pushes"]:
        push = one["message"]
        arrivals.setdefault(f"device {push['token'][:6]}", []).append(push["notification"]["title"])
    return {place: sorted(arrived) for place, arrived in arrivals.items()}


async def describe_users(http, notifications):
    users = {}
    for user in (await call(http, "GET", "users"))["users"]:
        states = [one["status"] for one in notifications if one["user_id"] == user["id"]]
        inbox = await call(http, "GET", f"users/{user['id']}/inbox")
        stored = {
            **{name: user[name] for name in ("name", "locale", "attributes")},
            "devices": len(user["tokens"]),
            "opt_outs": [one["category"] for one in user["opt_outs"]],
            "inbox": [one["title"] for one in inbox["items"]],
            "history": len(states),
            "scheduled": states.count("scheduled"),
        }
        kind = f"account {user['external_id']} at" if user["external_id"] else "guest"
        label = f"{kind} {without_domain(user['email'])}"
        assert label not in users
        users[label] = {name: value for name, value in stored.items() if value}
    return users


def without_domain(address):
    return address.removesuffix("@example.com")

"""Shell scripts and Django sites of the previous release keep their effects with today's code."""

import asyncio
import json
import os
import subprocess
import sys
from datetime import timedelta
from email import message_from_bytes, policy
from functools import partial
from pathlib import Path

import httpx
import pytest

from cli.terminal import run_at_terminal
from support.polling import eventually
from support.servers import PATIENCE
from support.serving import SERVICE_PROCESSES
from support.timeouts import TIMEOUT
from tidings.kit.ids import now
from upgrades.conftest import (
    PACKAGE,
    extract_release,
)
from upgrades.installation import API_KEY
from upgrades.test_effects import is_finished
from upgrades.third_format import call, has

pytestmark = pytest.mark.expensive

END_OF_INPUT = "\x04"
"""Typed at a terminal, it ends a command that would otherwise wait for an answer."""
CHOICES = {
    "repeat": ["--to-current-address"],
    "replay": ["--to-current-address", "--yes"],
    "retry": ["--newest-template"],
    "resume": ["--newest-template"],
}

# A script's effects are its commands that have failed, its emails as "subject to address", and the state
# and template version of the broadcast that it resumes.
WITHOUT_CHOICES = {
    "failed": [],
    "emails": ["Invoice to old", "Invoice to old", "Nwes to new"],
    "resumed": ("scheduled", 1),
}
WITH_HEADERS = {"name": "Bo", "unsubscribe": True, "thread": True}
RELEASED = {
    "piped": WITHOUT_CHOICES,
    "terminal": WITHOUT_CHOICES,
    "choices": {
        "failed": [],
        "emails": ["Invoice to new", "Invoice to new", "News to new"],
        "resumed": ("scheduled", 2),
    },
    "django": {"checks": "pass", "senders": {"Receipt": "shop", "Password": "hello"}},
    # Amy's account has the history of her guest. Ben's account is erased, and his guest is opted out.
    "allauth": {
        "amy": {"external_id": "1", "name": "Amy", "merged": 1, "opt_outs": 0},
        "ben": {"external_id": None, "name": None, "merged": 0, "opt_outs": 1},
    },
    "comments": {
        "Kept": WITH_HEADERS,
        "Plain": {"name": "Shop", "unsubscribe": False, "thread": False},
    },
}
"""The effects with the previous release's own command, client and servers."""
REFUSED_FOR_THE_ADDRESS = WITHOUT_CHOICES | {"failed": ["replay", "repeat"], "emails": ["Nwes to new"]}
CHANGED = {
    "piped": REFUSED_FOR_THE_ADDRESS,
    "terminal": REFUSED_FOR_THE_ADDRESS,
    "comments": {"Kept": WITH_HEADERS, "Plain": WITH_HEADERS},
}
"""The effects that differ now. The changelog must name each."""


async def test_script_effects_now(installation, simulator):
    """Commands ask no new question, also at a terminal, and a Django site still passes its checks."""
    await installation.start(SERVICE_PROCESSES.start)
    assert await find_effects(installation.gateway, simulator, PACKAGE.parents[1]) == RELEASED | CHANGED


@pytest.mark.long
async def test_script_effects_in_the_release(
    installation, simulator, process_of_then, tmp_path_factory, release
):
    """The expected effects are those of the release itself."""
    await installation.start(process_of_then)
    folder = extract_release(tmp_path_factory, release)
    assert await find_effects(installation.gateway, simulator, folder) == RELEASED


async def find_effects(gateway, simulator, folder):
    """Run the script in each way, and the sites, with the command and the client in a folder."""
    environment = {
        "PYTHONPATH": f"{folder / 'src'}:{folder / 'clients/python/src'}",
        "TIDINGS_URL": gateway,
        "TIDINGS_API_KEY": API_KEY,
        "TIDINGS_PATIENCE": str(PATIENCE),
    }
    headers = {"Authorization": f"Bearer {API_KEY}"}
    async with httpx.AsyncClient(base_url=gateway, headers=headers, timeout=TIMEOUT) as http:
        # Long before the site sends, because a worker remembers the categories that it has read.
        await call(http, "PUT", "senders/shop", {"address": "shop@mail.example.com", "name": "Shop"})
        await call(
            http, "PUT", "categories/transactional", {"name": "Orders", "required": True, "sender": "shop"}
        )
        scripts = [Script(way, http, simulator, environment) for way in ("piped", "terminal", "choices")]
        effects = {script.way: await script.run() for script in scripts}
        effects["django"] = await run_site(http, simulator, environment, folder)
        effects["allauth"] = await run_allauth_site(http, environment, folder)
        effects["comments"] = await run_comments_site(http, simulator, environment, folder)
        return effects


class Script:
    """Commands that send again, after the user's address and the template have changed.

    The `way` is `piped` for `yes | tidings`, `terminal`, or `choices` for a terminal and `CHOICES`.
    """

    def __init__(self, way, http, simulator, environment):
        self.way = way
        self._http = http
        self._simulator = simulator
        self._environment = environment
        self._failed = []

    async def run(self):
        """Run the commands, and describe their effects."""
        notification_id, letter_id, failed_id, paused_id = await self._prepare()
        await self._command("dead-letters", "replay", letter_id)
        await self._command("repeat", notification_id)
        await self._command("broadcasts", "retry", failed_id)
        await self._command("broadcasts", "resume", paused_id)
        await self._wait_for_broadcast(failed_id)
        await eventually(partial(is_finished, self._http))
        emails = [
            f"{one['Subject']} to {one['To'].addresses[0].username}"
            for one in await read_emails(self._simulator, f"@{self.way}.example.com")
        ]
        resumed = await call(self._http, "GET", f"broadcasts/{paused_id}")
        return {
            "failed": self._failed,
            "emails": sorted(emails),
            "resumed": (resumed["status"], resumed["template_version"]),
        }

    async def _prepare(self):
        """Returns the ids of a failed notification, its dead letter, and a failed and a paused broadcast."""
        http = self._http
        await self._set_faults([{"provider": "smtp", "smtp_code": 554, "stage": "data"}])
        to = {"external_id": self.way, "email": f"old@{self.way}.example.com"}
        content = {"email": {"subject": "Invoice", "text": "Invoice"}}
        request = {"request_id": self.way, "to": to, "category": "general", "content": content}
        sent = await call(http, "POST", "notifications", request)
        await eventually(partial(self._find_dead_letter, sent["id"]))
        letter_id = await self._find_dead_letter(sent["id"])
        await call(http, "PUT", f"users/external/{self.way}", {"email": f"new@{self.way}.example.com"})
        only_user = {"field": "external_id", "is": self.way}
        await call(http, "PUT", f"audiences/{self.way}", {"name": self.way, "filter": only_user})
        await call(http, "POST", "templates", {"id": self.way, **template_with("Nwes")})
        failed_id = await self._start_broadcast("failed")
        await self._wait_for_broadcast(failed_id)
        due = now() + timedelta(days=1)
        paused_id = await self._start_broadcast("paused", send_at=due.isoformat())
        await call(http, "POST", f"broadcasts/{paused_id}/pause")
        await call(http, "PUT", f"templates/{self.way}", template_with("News"))
        await self._set_faults([])
        return sent["id"], letter_id, failed_id, paused_id

    async def _command(self, *words):
        name = words[-2]
        if self.way == "piped":
            command = [sys.executable, "-m", "tidings.cli", *words]
            code = (await run_program(command, self._environment, "y\n")).returncode
        else:
            options = CHOICES[name] if self.way == "choices" else []
            code, _, _ = await run_at_terminal(END_OF_INPUT, *words, *options, env=self._environment)
        if code:
            self._failed.append(name)

    async def _set_faults(self, faults):
        (await self._simulator.http.put("/api/faults", json=faults)).raise_for_status()

    async def _find_dead_letter(self, notification_id):
        return (await call(self._http, "GET", f"notifications/{notification_id}/explain"))["dead_letter_id"]

    async def _start_broadcast(self, name, **fields):
        notification = {"channel": "email", "template_id": self.way}
        request = {"request_id": f"{self.way}-{name}", "audience": self.way, "notification": notification}
        return (await call(self._http, "POST", "broadcasts", request | fields))["id"]

    async def _wait_for_broadcast(self, broadcast_id):
        await eventually(partial(has, self._http, f"broadcasts/{broadcast_id}", "status", "finished"))


def template_with(subject):
    return {"category": "marketing", "content": {"en": {"email": {"subject": subject, "text": "Hello"}}}}


async def run_site(http, simulator, environment, folder):
    """The result of the site's checks, and the sender of each email by the first word of its subject."""
    site = await run_program([sys.executable, Path(__file__).with_name("accounts_site.py")], environment)
    assert site.returncode == 0, site.stderr
    result = json.loads(site.stdout)
    assert Path(result["client"]).is_relative_to(folder)
    await eventually(partial(is_finished, http))
    emails = await read_emails(simulator, "ann@example.com")
    senders = {one["Subject"].split()[0]: one["From"].addresses[0].username for one in emails}
    return {"checks": result["checks"], "senders": senders}


async def run_allauth_site(http, environment, folder):
    """The only user who remains at each address. Both people are guests before they sign up."""
    addresses = {name: f"{name}@example.com" for name in ("amy", "ben")}
    for address in addresses.values():
        await call(http, "POST", "users", {"email": address})
    site = await run_program([sys.executable, Path(__file__).with_name("allauth_site.py")], environment)
    assert site.returncode == 0, site.stderr
    assert Path(site.stdout).is_relative_to(folder)
    remaining = {}
    for name, address in addresses.items():
        (user,) = (await call(http, "GET", f"users?email={address}"))["users"]
        remaining[name] = {
            "external_id": user["external_id"],
            "name": user["name"],
            "merged": len(user.get("merged_ids", [])),
            "opt_outs": len(user["opt_outs"]),
        }
    return remaining


async def run_comments_site(http, simulator, environment, folder):
    """The parts of the site's messages that each email has kept, by its subject."""
    site = await run_program([sys.executable, Path(__file__).with_name("comments_site.py")], environment)
    assert site.returncode == 0, site.stderr
    assert Path(site.stdout).is_relative_to(folder)
    await eventually(partial(is_finished, http))
    return {
        email["Subject"]: {
            "name": email["From"].addresses[0].display_name,
            "unsubscribe": "https://forum.example/mute" in email.get("List-Unsubscribe", ""),
            "thread": "<comment-2@forum.example>" in email.get("References", ""),
        }
        for email in await read_emails(simulator, "cat@example.com")
    }


async def run_program(command, environment, piped=""):
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("TIDINGS_")}
    options = {"env": inherited | environment, "capture_output": True, "text": True, "timeout": TIMEOUT}
    return await asyncio.to_thread(subprocess.run, command, input=piped, **options)


async def read_emails(simulator, address_end):
    listed = (await simulator.http.get("/api/inbox?limit=100")).json()["messages"]
    ids = [one["id"] for one in listed if one["to"][0].endswith(address_end)]
    sources = [await simulator.http.get(f"/api/inbox/{one}/raw") for one in ids]
    return [message_from_bytes(one.content, policy=policy.default) for one in sources]

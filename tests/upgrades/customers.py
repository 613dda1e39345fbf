"""Guests and accounts in each state that a data format could store, with notifications that wait for them."""

from collections import Counter
from datetime import timedelta
from functools import partial
from itertools import count

from support.polling import eventually
from tidings.kit.ids import now
from upgrades.third_format import call, has

NO_OFFERS = {"categories": {"marketing": {"email": False}}}
TOPIC = "order:1"


async def store_templates(http, data_format):
    """Store a template for each category. Whatever arrives has the variable `title` as its title."""
    email = {"subject": "{{ title }}", "text": "Unsubscribe: {{ unsubscribe_url }}"}
    content = {"email": email, "push": {"title": "{{ title }}", "body": "Hello"}}
    templates = {"general": content, "marketing": content}
    if data_format >= 3:
        content |= {"inbox": {"title": "{{ title }}"}, "sms": {"text": "{{ title }}"}}
    if data_format >= 4:
        digest = {"template_id": "digest", "every": "1h"}
        await call(http, "PUT", "categories/reviews", {"name": "Reviews", "digest": digest})
        templates["reviews"] = {"email": email}
        summary = {"email": email | {"subject": "digest of {{ events[0].variables.title }}"}}
        await call(
            http, "POST", "templates", {"id": "digest", "category": "reviews", "content": {"en": summary}}
        )
    for name, one in templates.items():
        await call(http, "POST", "templates", {"id": name, "category": name, "content": {"en": one}})


class Customers:
    """One set of users. Sets with another `number` have other ids and addresses, and are otherwise equal."""

    def __init__(self, http, data_format, number):
        self._http = http
        self._format = data_format
        self._domain = f"@set{number}.example.com"
        self._phone = f"+491512345678{number}"
        self._number = number
        self._requests = count()
        self._ids = {}
        self.broadcast_id = None

    async def store(self):
        """Store the users, and the notifications that wait for a time."""
        await self._store_single_users()
        await self._store_pairs()
        await self._store_takeovers()
        if self._format >= 6:
            await self._store_stated_addresses()
        await self._send_to_each("scheduled", "marketing", send_at=_tomorrow())
        if self._format >= 3:
            await self._start_broadcast()
        if self._format >= 4:
            await self._send_to_each("review", "reviews")
            await self._send("review for guest gil", "reviews", user_id=self._ids["guest gil"])
        if self._format >= 6:
            await self._postpone_erasure()
        await self._hold_for_quiet_hours()

    async def send_offers(self, title):
        """Send marketing to each user."""
        await self._send_to_each(title, "marketing")

    async def end_quiet_hours(self):
        await self._prefer("account quinn", {"quiet_hours": []})

    async def send_news(self):
        """Send what depends on mutes, on the switches of other channels, and on whom an address means."""
        if self._format >= 2:
            for name in ("ann", "gil", "pat", "tom"):
                await self._send("to the address", "general", to=name + self._domain)
        if self._format >= 3:
            await self._send("to the address", "general", to="ann" + self._domain, channel="inbox")
            for role in ("guest phil", "account phil"):
                for category in ("general", "marketing"):
                    await self._send(
                        f"{category} for {role}", category, user_id=self._ids[role], channel="sms"
                    )
        if self._format >= 4:
            for role in ("guest mia", "account mia"):
                for topic in (TOPIC, "order:2", "order:3"):
                    await self._send(f"{topic} for {role}", "general", user_id=self._ids[role], topic=topic)

    async def are_erased(self):
        """Whether the erasure that has waited is done, if there was one."""
        if self._format < 6:
            return True
        return (await self._http.get(f"/v1/users/{self._ids['account eve']}/contact")).status_code == 410

    async def describe(self, simulator):
        """What has arrived at each address, and the history and the inbox of each user."""
        seen = {}
        for email in (await simulator.http.get("/api/inbox?limit=1000")).json()["messages"]:
            if email["to"][0].endswith(self._domain):
                name = email["to"][0].removesuffix(self._domain)
                seen.setdefault(f"mailbox {name}", Counter())[email["subject"]] += 1
        texts = (await simulator.http.get("/api/sms")).json()["messages"]
        seen["phone"] = Counter(one["text"].splitlines()[0] for one in texts if one["to"] == self._phone)
        for role, user_id in self._ids.items():
            if not role.endswith("eve"):
                seen[role] = await self._describe_user(user_id)
        return seen

    async def _describe_user(self, user_id):
        user = await call(self._http, "GET", f"users/{user_id}")
        history = (await call(self._http, "GET", f"notifications?user_id={user_id}&limit=100"))[
            "notifications"
        ]
        inbox = (
            (await call(self._http, "GET", f"users/{user_id}/inbox"))["items"] if self._format >= 3 else []
        )
        return {
            "is_merged": user["id"] != user_id,
            "is_confirmed": any((user.get("confirmed") or {}).values()),
            "history": Counter(
                (one["channel"], one["template_id"], one["status"])
                for one in history
                if one.get("reason") != "topic_muted"  # 1.x keeps no record of these
            ),
            "inbox": sorted(one["title"] for one in inbox),
        }

    async def _store_single_users(self):
        await self._add_guest("gil")
        await self._put_account("ann")
        await self._prefer(await self._put_account("sam"), NO_OFFERS)
        await self._add_guest("bea")
        await call(
            self._http, "POST", "suppressions", {"email": "bea" + self._domain, "reason": "hard_bounce"}
        )
        if self._format >= 2:
            await self._prefer(await self._add_guest("gus"), NO_OFFERS, "?by=recipient")
        if self._format >= 3:
            await self._send("welcome", "general", user_id=self._ids["account ann"], channel="inbox")

    async def _store_pairs(self):
        """Pat's account has a switch that is off, Pam's an opt-out, and Phil's a switch for text messages."""
        await self._prefer(await self._add_pair("pat"), NO_OFFERS)
        if self._format >= 2:
            await self._prefer(await self._add_pair("pam"), NO_OFFERS, "?by=recipient")
        if self._format >= 3:
            account = await self._add_pair("phil", email=None, phone=self._phone)
            await self._prefer(account, {"categories": {"marketing": {"sms": False}}})
        if self._format >= 4:
            await self._add_pair("mia")
            for role, topic in {"guest mia": TOPIC, "account mia": "order:2"}.items():
                await call(self._http, "POST", f"users/{self._ids[role]}/mutes", {"add": [{"topic": topic}]})

    async def _store_takeovers(self):
        """Tom and Tia are guests with messages, whose addresses then come with an id: in PUT, and in `to`."""
        for name in ("tom", "tia"):
            guest_id = self._ids[await self._add_guest(name)]
            for channel in ("email", "inbox") if self._format >= 3 else ("email",):
                sent = await self._send("receipt", "general", user_id=guest_id, channel=channel)
                await eventually(partial(has, self._http, f"notifications/{sent}", "settled", True))
                await self._send(
                    "reminder", "general", user_id=guest_id, channel=channel, send_at=_tomorrow()
                )
        await self._put_account("tom")
        if self._format >= 2:
            to = {"external_id": self._external_id("tia"), "email": "tia" + self._domain}
            await self._send("welcome", "general", to=to)

    async def _store_stated_addresses(self):
        """Accounts opt out: Una's beside her guest, Lea's after leaving hers, Lou's before his comes."""
        await self._put_account("cy", confirmed=True)
        for name in ("una", "lea"):
            await self._add_guest(name)
        for name in ("una", "lea", "lou"):
            await self._put_account(name, confirmed=False)
        await self._put_account("lea", email="lea.new" + self._domain, confirmed=False)
        for name in ("una", "lea", "lou"):
            await self._prefer(f"account {name}", NO_OFFERS, "?by=recipient")
        await self._add_guest("lou")

    async def _postpone_erasure(self):
        """Eve's erasure names no address, and waits for a farewell. Her guest stays."""
        await self._add_pair("eve")
        self._ids["guest who stays"] = self._ids.pop("guest eve")
        farewell = await self._send("farewell", "general", user_id=self._ids["account eve"], send_at=_soon())
        await call(
            self._http, "POST", "users/erase", {"external_id": self._external_id("eve"), "after": farewell}
        )

    async def _start_broadcast(self):
        """Since the fourth format, a warm-up keeps it running."""
        audience = f"set-{self._number}"
        await call(self._http, "PUT", f"audiences/{audience}", {"name": "Customers"})
        # Of two members who have opted out at one address, the third format records only the first.
        members = {
            user_id for role, user_id in self._ids.items() if self._format > 3 or role != "account pam"
        }
        await call(self._http, "POST", f"audiences/{audience}/members", {"add": sorted(members)})
        notification = {"channel": "email", "template_id": "marketing", "variables": {"title": "broadcast"}}
        request = {"request_id": audience, "audience": audience, "notification": notification}
        wait = {"warm_up": {"limit": 1, "per": "day"}} if self._format >= 4 else {"send_at": _tomorrow()}
        self.broadcast_id = (await call(self._http, "POST", "broadcasts", request | wait))["id"]
        if self._format >= 4:
            await eventually(partial(has, self._http, f"broadcasts/{self.broadcast_id}", "status", "running"))

    async def _hold_for_quiet_hours(self):
        role = await self._put_account("quinn", time_zone="UTC")
        hours = {"start": f"{now() - timedelta(hours=1):%H:%M}", "end": f"{now() + timedelta(hours=6):%H:%M}"}
        await self._prefer(role, {"quiet_hours": [hours]})
        held = await self._send("held", "general", user_id=self._ids[role])
        await eventually(partial(has, self._http, f"notifications/{held}", "reason", "quiet_hours"))

    async def _add_guest(self, name, **fields):
        role = f"guest {name}"
        self._ids[role] = (await call(self._http, "POST", "users", {"email": name + self._domain} | fields))[
            "id"
        ]
        return role

    async def _put_account(self, name, **fields):
        role = f"account {name}"
        path = f"users/external/{self._external_id(name)}"
        self._ids[role] = (await call(self._http, "PUT", path, {"email": name + self._domain} | fields))["id"]
        return role

    async def _add_pair(self, name, **fields):
        """An account that exists already takes over no guest. Returns its role."""
        await self._add_guest(name, **fields)
        await self._put_account(name, email=None)
        return await self._put_account(name, **fields)

    def _external_id(self, name):
        return f"{name}-{self._number}"

    async def _prefer(self, role, patch, query=""):
        method = "PATCH" if self._format >= 2 else "PUT"
        await call(self._http, method, f"users/{self._ids[role]}/preferences{query}", patch)

    async def _send_to_each(self, title, template_id, **fields):
        for role, user_id in self._ids.items():
            if not role.endswith(("eve", "phil", "quinn")):
                await self._send(f"{title} for {role}", template_id, user_id=user_id, **fields)

    async def _send(self, title, template_id, **fields):
        request = {
            "request_id": f"{self._number}-{next(self._requests)}",
            "channel": "email",
            "template_id": template_id,
            "variables": {"title": title},
        }
        return (await call(self._http, "POST", "notifications", request | fields))["id"]


def _tomorrow():
    return (now() + timedelta(days=1)).isoformat()


def _soon():
    """A time within the deadline of an erasure that waits."""
    return (now() + timedelta(minutes=50)).isoformat()

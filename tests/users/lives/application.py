"""Takes the steps of one life at the user service, and reads the results as the gateway and a worker do."""

import json
from dataclasses import dataclass
from uuid import UUID, uuid4

import msgspec

from support.servers import SERVICE_SECRET
from support.world import fresh_address
from tidings.client.internal.links import unsubscribe_path
from tidings.contracts.codes import Channel
from tidings.contracts.users import Category, Contact
from tidings.contracts.users.consent import find_obstacle
from users.conftest import fresh_phone
from users.lives.steps import (
    ACCOUNTS,
    EMAILS,
    PHONES,
    Click,
    Erase,
    PutSwitches,
    SayNo,
    SayYes,
    Store,
    Visit,
    channel_of,
)

LIST = "weekly"
MARKETING = Category(id="marketing", name="Marketing")
FIELDS = {"email": "email", "sms": "phone"}


@dataclass(frozen=True)
class Newsletter:
    """The result of a newsletter `to` an account's id or an address alone. A guest has no `account`."""

    to: str
    user_id: str | None
    account: str | None
    address: str
    arrives: bool
    is_other_address: bool


class Application:
    """Each life has its own ids and addresses."""

    def __init__(self, users):
        self._users = users
        self._real = {
            **{name: f"{name}-{uuid4().hex}" for name in ACCOUNTS},
            **{name: fresh_address() for name in EMAILS},
            **{name: fresh_phone() for name in PHONES},
        }
        self._names = {real: name for name, real in self._real.items()}
        self._links = {}

    async def is_refused(self, step):
        """Take a step, and return whether the service has refused it."""
        take = {
            Store: self._store,
            Visit: self._visit,
            SayNo: self._say,
            SayYes: self._say,
            PutSwitches: self._put_switches,
            Click: self._click,
            Erase: self._erase,
        }
        response = await take[type(step)](step)
        if response is None:
            return False
        assert response.is_success or response.status_code in {404, 409, 410}, (step, response.text)
        if response.is_success and response.url.path == "/users/import":
            return any("error" in json.loads(line) for line in response.text.splitlines())
        return not response.is_success

    async def try_newsletters(self):
        """The newsletters to both accounts and to each address. No guest is stored for them."""
        named = [*ACCOUNTS, *EMAILS, *PHONES]
        found = (await self._find([self._to(who) for who in named], dry_run=True)).json()["recipients"]
        ids = [one["user_id"] for one in found if "user_id" in one]
        stored = (await self._users.post("/contacts", json={"user_ids": ids})).json()["contacts"]
        newsletters = []
        for to, one in zip(named, found, strict=True):
            user_id = one.get("user_id") if one.get("user_id") in stored else None
            if to not in ACCOUNTS:
                newsletters.append(await self._try(to, to, user_id, stored.get(user_id) or one["contact"]))
            elif contact := stored.get(user_id):
                its = [self._names[contact[name]] for name in FIELDS.values() if contact.get(name)]
                newsletters += [await self._try(to, address, user_id, contact) for address in its]
        return newsletters

    def keep_link(self, newsletter):
        """Keep the link of a newsletter for later clicks, and return whether it is a new one."""
        key = (newsletter.user_id, newsletter.address, newsletter.is_other_address)
        if key in self._links or not (newsletter.user_id and newsletter.arrives):
            return False
        self._links[key] = unsubscribe_path(
            SERVICE_SECRET,
            UUID(newsletter.user_id),
            MARKETING.id,
            channel=Channel(channel_of(newsletter.address)),
            address=self._real[newsletter.address],
            address_only=newsletter.is_other_address,
        )
        return True

    async def export(self, who):
        """An account's export; None if there is no such account."""
        response = await self._users.get(f"/users/{self._real[who]}/export")
        return None if response.status_code == 404 else response.raise_for_status().json()

    async def _try(self, to, address, user_id, contact):
        channel = channel_of(address)
        if contact.get(FIELDS[channel]) != self._real[address]:
            query = {"user_id": user_id, **self._to(address)}
            contact = (await self._users.post("/contacts/addressed", json=query)).json()["contacts"][user_id]
        read = msgspec.convert(contact, Contact)
        arrives = find_obstacle(read, MARKETING, Channel(channel), "default") is None
        account = self._names.get(read.external_id)
        return Newsletter(to, user_id, account, address, arrives, read.is_other_address is True)

    async def _visit(self, step):
        if step.way == "import":
            return await self._import(self._to(step.who), audience=LIST)
        return await self._find([{**self._to(step.who), "attributes": {"ordered at": step.who}}])

    async def _say(self, step):
        is_yes = isinstance(step, SayYes)
        if step.way == "list":
            path = f"/audiences/{LIST}/{'subscribe' if is_yes else 'unsubscribe'}"
            return await self._users.post(path, json={"to": self._real[step.who], "channel": step.channel})
        if step.way == "import":
            return await self._import(self._to(step.who), means="unsubscribes", category=MARKETING.id)
        category = _switch(step.channel, on=is_yes)
        channel = {step.channel: is_yes}
        patch = {"category": category, "channel": channel, "switches": category | channel}[step.way]
        return await self._users.patch(f"/users/{self._real[step.who]}/preferences?by=recipient", json=patch)

    async def _put_switches(self, step):
        body = _switch(step.off, on=False) if step.off else {}
        return await self._users.put(f"/users/{self._real[step.who]}/preferences", json=body)

    async def _click(self, step):
        links = list(self._links.values())
        form = {"resume": "1"} if step.resumes else {"List-Unsubscribe": "One-Click"}
        return await self._users.post(links[~(step.link % len(links))], data=form) if links else None

    async def _erase(self, step):
        if step.way == "DELETE":
            decision = {} if step.guests == "undecided" else {"include_paired": step.guests != "leave"}
            return await self._users.delete(f"/users/{self._real[step.who]}", params=decision)
        decisions = {"undecided": {}, "leave": {"addresses": []}, "unsubscribe": {"unsubscribe": True}}
        decision = decisions.get(step.guests, {"addresses": [self._real.get(step.guests)]})
        return await self._users.post("/users/erase", json=self._to(step.who) | decision)

    async def _store(self, step):
        users = self._users
        external_id = self._real[step.who]
        details = self._to(step.address) | ({"confirmed": True} if step.confirmed else {})
        account = {"external_id": external_id, **details}
        match step.style:
            case "identify":
                return await users.post("/users/identify", json=account)
            case "to":
                return await self._find([account])
            case "PUT":
                return await users.put(f"/users/external/{external_id}", json=details)
            case "import":
                return await self._import({**account, "unsubscribed": step.unsubscribed})
        while True:  # a concurrent step can create or erase the account between the two calls
            response = await users.post("/users", json=account)
            if response.status_code == 409:
                response = await users.patch(f"/users/{external_id}", json=details)
            if response.status_code not in {404, 410}:
                return response

    def _to(self, who):
        return {"external_id" if who in ACCOUNTS else FIELDS[channel_of(who)]: self._real[who]}

    async def _find(self, recipients, *, dry_run=False):
        wanted = [{"to": to, "actor": "test"} for to in recipients]
        return await self._users.post("/recipients", json={"recipients": wanted, "dry_run": dry_run})

    async def _import(self, line, **params):
        table = f"{','.join(line)}\n{','.join(map(str, line.values()))}\n"
        headers = {"Content-Type": "text/csv"}
        return await self._users.post("/users/import", params=params, content=table, headers=headers)


def _switch(channel, *, on):
    return {"categories": {MARKETING.id: {channel: on}}}

"""The users of the test double. It stores accounts and guests, but no members or opt-outs."""

from collections.abc import Collection, Iterable, Mapping
from datetime import UTC, datetime
from email.utils import parseaddr
from typing import Any
from uuid import NAMESPACE_URL, uuid4, uuid5

from tidings_client.errors import Problem, Refused, invalid_field

Json = dict[str, Any]

_CHANNELS = {"email": "email", "phone": "sms"}
"""The fields with an address, each with the channel that uses it."""
_DETAILS = ("name", *_CHANNELS, "locale", "time_zone")
_MISSING_IDS = ("None", "null", "undefined", "NaN", "[object Object]")


class FakeUsers:
    """Users in memory. Methods that return the API's response accept users that are not stored."""

    def __init__(self) -> None:
        self._users: dict[str, Json] = {}
        self._own_ids: dict[str, str] = {}
        """The `id` that each external id has got. It may be that of a merged user."""
        self._addresses: dict[str, dict[str, bool]] = {}
        """The present and former addresses of each `id`, and whether they were confirmed."""
        self._list_categories: dict[str, str | None] = {}

    def find(self, external_id: str) -> Json:
        user = self._find_account(external_id)
        return {"users": [user] if user else []}

    def put(self, external_id: str, details: Json) -> Json:
        return self.identify(dict.fromkeys(_DETAILS) | details | {"external_id": external_id})

    def identify(self, request: Json) -> Json:
        _check_details(request, "$")
        return self._store_account(request)

    def check_recipient(self, to: object, channels: Collection[str], field: str) -> None:
        """Refuse wrong details, and a shared address that would choose the user for a channel."""
        named = _as_recipient(to)
        _check_details(named, field)
        addresses = _addresses_in(named)
        if named.get("external_id") or not addresses or set(channels) <= {*map(_CHANNELS.get, addresses)}:
            return
        kind, address = next(iter(addresses.items()))
        if sum(_addresses_in(one).get(kind) == address for one in self._find_owners(address)) > 1:
            message = 'Several accounts have this address. Name the user with {"external_id": …}'
            raise invalid_field(field, message, "shared_address")

    def store_recipient(self, to: object) -> Json | None:
        """Store the user whom `to` names. None if it names an unknown user, and has no address."""
        named = _as_recipient(to)
        if named.get("external_id"):
            return self._store_named_account(named)
        user = self._find_recipient(to)
        if user is None and _addresses_in(named):
            user = {"id": str(uuid4()), "attributes": {}, "merged_ids": []}
            self._users[user["id"]] = user
        if user and "external_id" not in user:
            user |= _addresses_in(named)
        return user

    def put_audience(self, audience: str, request: Json) -> None:
        if "category" in request:
            self._list_categories[audience] = request["category"]

    def subscribe(self, audience: str, request: Json, *, subscribed: bool) -> Json:
        to = request["to"]
        _check_details(_as_recipient(to), "$.to")
        addresses = _addresses_in(_as_recipient(to))
        channel = request.get("channel", "sms" if [*addresses] == ["phone"] else "email")
        user = self._store_subscriber(to, channel) if subscribed else self._find_recipient(to)
        return {
            "user_id": user["id"] if user else uuid5(NAMESPACE_URL, str(to)),
            "audience": audience,
            "category": request.get("category") or self._list_categories.get(audience) or "marketing",
            "channel": channel,
            "subscribed": subscribed,
        }

    def merge(self, name: str, from_name: str, *, dry_run: bool) -> Json:
        user = self._look_up(name) or _new_account(name)
        if from_name in {user["id"], user.get("external_id")}:
            message = "A user cannot be merged with itself"
            raise Refused(Problem(code="same_user", status=422, detail=message))
        other = self._look_up(from_name) or _new_account(from_name)
        if other is user:
            return {"user": user, "merged_id": user["merged_ids"][-1]}
        merged = _combine_users(user, other)
        if not dry_run:
            self._save_user(other)  # its id and its addresses lead to the remaining user
            del self._users[other["id"]]
            self._save_user(merged)
        return {"user": merged, "merged_id": other["id"]}

    def export(self, name: str) -> Json:
        return {"user": self._look_up(name) or _new_account(name), "exported_at": datetime.now(UTC)}

    def erase(self, request: Json) -> Json:
        name = request.get("external_id", "")
        account = self._find_account(name)
        guests = self._find_guests(map(_normalise_address, request.get("addresses") or ()))
        if account:
            is_decided = request.get("addresses") is not None or bool(request.get("unsubscribe"))
            self._check_erasure(account, name, is_decided=is_decided)
            return {"erased": self._erase_users([account, *guests])}
        for user in self._users.values():
            if user not in guests and name.lower() in {*_list_ids(user), *_addresses_in(user).values()}:
                message = "This is the `id` or the address of a user. Put an address into `addresses`"
                raise invalid_field("$.external_id", message, "not_an_external_id")
        return {"erased": self._erase_users(guests)}

    def delete(self, name: str, include_paired: str | None) -> None:
        if user := self._look_up(name):
            self._check_erasure(user, name, is_decided=include_paired is not None)
            addresses = _addresses_in(user).values() if include_paired == "true" else ()
            self._erase_users([user, *self._find_guests(addresses)])

    def _store_subscriber(self, to: object, channel: str) -> Json | None:
        """Store a subscriber. An address alone no longer names an account that has left it."""
        named = _as_recipient(to)
        addresses = _addresses_in(named)
        for address in () if named.get("external_id") else addresses.values():
            for owner in self._find_owners(address):
                self._addresses[owner["id"]][address] = address in _addresses_in(owner).values()
        before = self._find_recipient(to)
        user = self.store_recipient(to)
        for kind, address in addresses.items():
            if before and user and _CHANNELS[kind] == channel and _addresses_in(user).get(kind) != address:
                self._save_user(before)
                message = "The list's messages do not go to this address. Change it with `identify` first"
                raise invalid_field(f"$.to.{kind}", message, "address_not_stored")
        return user

    def _check_erasure(self, user: Json, name: str, *, is_decided: bool) -> None:
        if name not in {user["id"], user.get("external_id")}:
            message = f"This user was merged into the user {user['id']}, so nothing was erased"
            raise Refused(Problem(code="merged_user", status=409, detail=message))
        if "external_id" in user and not is_decided and self._find_guests(self._recall_addresses(user)):
            message = (
                "Nothing was erased, because a guest has an address of this account. Name the confirmed "
                "`addresses`, or `[]` to leave the guest. For `erase_user`, give `include_paired`"
            )
            raise Refused(Problem(code="guest_at_address", status=409, detail=message))

    def _erase_users(self, users: list[Json]) -> list[str]:
        for user in users:
            self._users.pop(user["id"], None)
        return [one for user in users for one in _list_ids(user)]

    def _store_named_account(self, named: Json) -> Json | None:
        """Store the details in `to`, where only a confirmed address replaces another confirmed one."""
        user = self._find_account(named["external_id"])
        if user is None and not (_addresses_in(named) or named.get("device")):
            return None
        kept = {} if user is None or named.get("confirmed") else user["confirmed"]
        fields = ("external_id", *_DETAILS, "attributes", "confirmed", "merge")
        return self._store_account(
            {name: named[name] for name in fields if named.get(name) is not None and not kept.get(name)}
        )

    def _store_account(self, request: Json) -> Json:
        changes = {name: value for name, value in request.items() if name not in {"confirmed", "merge"}}
        external_id = changes.pop("external_id")
        user = self._find_account(external_id) or _new_account(external_id)
        changes |= {kind: None for kind in _CHANNELS if changes.get(kind) == ""}
        if user["external_id"] != external_id:  # a merged id only fills gaps
            attributes = (changes.get("attributes") or {}) | user["attributes"]
            changes = {name: value for name, value in changes.items() if user.get(name) in (None, value)}
            changes["attributes"] = attributes
        given = _addresses_in(changes)
        confirmed: dict[str, bool | None] = dict.fromkeys(changes.keys() & _CHANNELS)
        for kind, address in given.items():
            stays_confirmed = address == _addresses_in(user).get(kind) and user["confirmed"].get(kind)
            confirmed[kind] = bool(request.get("confirmed") or stays_confirmed)
        user = {"attributes": {}} | _apply_patch(user, changes | {"confirmed": confirmed})
        if request.get("confirmed") and request.get("merge") is not False:
            for guest in self._find_guests(given.values()):
                proved = {kind: guest.get(kind) == given.get(kind) for kind in _addresses_in(guest)}
                user = _combine_users(user, self._users.pop(guest["id"]) | {"confirmed": proved})
        self._save_user(user)
        return user

    def _save_user(self, user: Json) -> None:
        self._users[user["id"]] = user
        if "external_id" in user:
            self._own_ids[user["external_id"]] = user["id"]
        present = {address: _owns(user, kind) for kind, address in _addresses_in(user).items()}
        self._addresses[user["id"]] = self._addresses.get(user["id"], {}) | present

    def _look_up(self, name: str) -> Json | None:
        return self._find_by_id(name) or self._find_account(name)

    def _find_by_id(self, user_id: str | None) -> Json | None:
        return next((one for one in self._users.values() if user_id in _list_ids(one)), None)

    def _find_account(self, external_id: str) -> Json | None:
        return self._find_by_id(self._own_ids.get(external_id))

    def _find_recipient(self, to: object) -> Json | None:
        """An address alone names the account that has confirmed it, and otherwise a guest."""
        named = _as_recipient(to)
        if named.get("external_id"):
            return self._find_account(named["external_id"])
        if address := next(iter(_addresses_in(named).values()), None):
            return next(iter(self._find_owners(address) or self._find_guests([address])), None)
        return self._look_up(str(to))

    def _find_owners(self, address: str) -> list[Json]:
        return [one for one in self._users.values() if self._recall_addresses(one).get(address)]

    def _find_guests(self, addresses: Iterable[str]) -> list[Json]:
        wanted = set(addresses)
        guests = (one for one in self._users.values() if "external_id" not in one)
        return [one for one in guests if wanted.intersection(_addresses_in(one).values())]

    def _recall_addresses(self, user: Json) -> dict[str, bool]:
        known = [self._addresses.get(one, {}) for one in reversed(_list_ids(user))]
        return {address: is_confirmed for one in known for address, is_confirmed in one.items()}


def _new_account(external_id: str) -> Json:
    return {
        "id": str(uuid4()),
        "external_id": external_id,
        "attributes": {},
        "confirmed": {},
        "merged_ids": [],
    }


def _list_ids(user: Json) -> list[str]:
    return [user["id"], *user["merged_ids"]]


def _as_recipient(to: object) -> Json:
    if not isinstance(to, str):
        return to if isinstance(to, dict) else {}
    return {"email": to} if "@" in to else {"phone": to} if to.startswith("+") else {}


def _addresses_in(user: Json) -> dict[str, str]:
    """The addresses by their fields, as they are compared."""
    return {kind: _normalise_address(str(user[kind])) for kind in _CHANNELS if user.get(kind)}


def _normalise_address(address: str) -> str:
    return parseaddr(address)[1].lower() if "@" in address else address.replace(" ", "")


def _check_details(named: Json, path: str) -> None:
    if named.get("external_id") in _MISSING_IDS:
        message = "This is the text of a missing value. Send the id of the account, if there is one"
        raise invalid_field(f"{path}.external_id", message)
    if named.get("confirmed") and not _addresses_in(named):
        message = "There is no address to confirm. Add the `email` or `phone`, or leave out `confirmed`"
        raise invalid_field(f"{path}.confirmed", message)


def _owns(user: Json, kind: str) -> bool:
    """Whether the user has an address of this kind that is confirmed, or a guest's."""
    return bool(user.get(kind) and user.get("confirmed", {}).get(kind, True))


def _combine_users(user: Json, other: Json) -> Json:
    """The details of `user` win, except that a confirmed address replaces an unconfirmed one."""
    better = {
        kind: other[kind]
        for kind in _CHANNELS
        if other.get("confirmed", {}).get(kind) and not _owns(user, kind)
    }
    merged = other | user | better | {"attributes": other["attributes"] | user["attributes"]}
    merged["merged_ids"] = [*user["merged_ids"], *other["merged_ids"], other["id"]]
    merged["confirmed"] = {
        kind: any(_owns(one, kind) and _addresses_in(one)[kind] == address for one in (user, other))
        for kind, address in _addresses_in(merged).items()
    }
    return merged


def _apply_patch(stored: object, patch: Mapping[str, Any]) -> Json:
    """An object after a JSON merge patch (RFC 7396)."""
    result = dict(stored) if isinstance(stored, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = _apply_patch(result.get(name), value) if isinstance(value, dict) else value
    return result

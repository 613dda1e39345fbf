"""The users of the test double. It stores accounts, but no guests, members or opt-outs."""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any
from uuid import NAMESPACE_URL, uuid4, uuid5

from tidings_client.errors import Problem, Refused

Json = dict[str, Any]


class FakeUsers:
    """Accounts in memory. Each method returns the API's response, and accepts users that are not stored."""

    def __init__(self) -> None:
        self._by_external_id: dict[str, Json] = {}
        """The external id of a merged user leads to the same object as that of the remaining user."""
        self._list_categories: dict[str, str | None] = {}

    def find(self, external_id: str) -> Json:
        user = self._by_external_id.get(external_id)
        return {"users": [user] if user else []}

    def put(self, external_id: str, details: Json) -> Json:
        cleared = dict.fromkeys(("name", "email", "phone", "locale", "time_zone", "attributes"))
        user = self.identify(cleared | details | {"external_id": external_id})
        if user["external_id"] == external_id:
            user["attributes"] = details.get("attributes") or {}
        return user

    def identify(self, request: Json) -> Json:
        changes = dict(request)
        external_id = changes.pop("external_id")
        is_confirmed = changes.pop("confirmed", None)
        changes.pop("merge", None)
        user = self._by_external_id.setdefault(external_id, _new_user(external_id))
        changes |= {kind: None for kind in ("email", "phone") if changes.get(kind) == ""}
        if user["external_id"] != external_id:  # a merged id only fills gaps
            attributes = (changes.get("attributes") or {}) | user["attributes"]
            changes = {name: value for name, value in changes.items() if user.get(name) in (None, value)}
            changes["attributes"] = attributes
        confirmed = {}
        for kind in changes.keys() & {"email", "phone"}:
            stays_confirmed = changes[kind] == user.get(kind) and user["confirmed"].get(kind)
            confirmed[kind] = bool(is_confirmed or stays_confirmed) if changes[kind] else None
        patched: Json = {"attributes": {}} | _apply_patch(user, changes | {"confirmed": confirmed})
        user.clear()
        user.update(patched)
        return user

    def put_audience(self, audience: str, request: Json) -> None:
        if "category" in request:
            self._list_categories[audience] = request["category"]

    def subscribe(self, audience: str, request: Json, *, subscribed: bool) -> Json:
        to = request["to"]
        name = str(
            to.get("external_id") or to.get("email") or to.get("phone") if isinstance(to, dict) else to
        )
        user = self._look_up(name)
        return {
            "user_id": user["id"] if user else uuid5(NAMESPACE_URL, name),
            "audience": audience,
            "category": request.get("category") or self._list_categories.get(audience) or "marketing",
            "channel": request.get("channel", "sms" if name.startswith("+") else "email"),
            "subscribed": subscribed,
        }

    def merge(self, name: str, from_name: str, *, dry_run: bool) -> Json:
        user = self._look_up(name) or _new_user(name)
        if from_name in {user["id"], user["external_id"]}:
            message = "A user cannot be merged with itself"
            raise Refused(Problem(code="same_user", status=422, detail=message))
        other = self._look_up(from_name) or _new_user(from_name)
        if other is user:
            return {"user": user, "merged_id": user["merged_ids"][-1]}
        merged = other | user | {field: other[field] | user[field] for field in ("attributes", "confirmed")}
        for kind, is_confirmed in user["confirmed"].items():
            if not is_confirmed and other["confirmed"].get(kind):
                merged[kind] = other[kind]
                merged["confirmed"][kind] = True
        merged["merged_ids"] = [*user["merged_ids"], *other["merged_ids"], other["id"]]
        if not dry_run:
            names = self._list_external_ids(user) | self._list_external_ids(other)
            self._by_external_id |= dict.fromkeys(names, merged)
        return {"user": merged, "merged_id": other["id"]}

    def export(self, name: str) -> Json:
        return {"user": self._look_up(name) or _new_user(name), "exported_at": datetime.now(UTC)}

    def erase(self, request: Json) -> Json:
        user = self._by_external_id.get(request.get("external_id", ""))
        if not user:
            return {"erased": []}
        self.delete(request["external_id"])
        return {"erased": [user["id"], *user["merged_ids"]]}

    def delete(self, name: str) -> None:
        if user := self._look_up(name):
            if name not in {user["id"], user["external_id"]}:
                message = f"This user was merged into the user {user['id']}, so nothing was erased"
                raise Refused(Problem(code="merged_user", status=409, detail=message))
            for external_id in self._list_external_ids(user):
                del self._by_external_id[external_id]

    def _look_up(self, name: str) -> Json | None:
        by_id = (one for one in self._by_external_id.values() if name in {one["id"], *one["merged_ids"]})
        return next(by_id, self._by_external_id.get(name))

    def _list_external_ids(self, user: Json) -> set[str]:
        return {user["external_id"], *(name for name, one in self._by_external_id.items() if one is user)}


def _new_user(external_id: str) -> Json:
    return {
        "id": str(uuid4()),
        "external_id": external_id,
        "attributes": {},
        "confirmed": {},
        "merged_ids": [],
    }


def _apply_patch(stored: object, patch: Mapping[str, Any]) -> Json:
    """An object after a JSON merge patch (RFC 7396)."""
    result = dict(stored) if isinstance(stored, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = _apply_patch(result.get(name), value) if isinstance(value, dict) else value
    return result

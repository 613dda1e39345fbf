"""A test double for your unit tests: `with fake_tidings() as fake:` replaces the gateway for all clients."""

import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from os import PathLike
from threading import Lock
from typing import Annotated, Any, get_args, get_origin
from unittest.mock import patch
from urllib.parse import parse_qsl, unquote
from uuid import UUID, uuid4

import msgspec

from tidings_client.aio import AsyncTidings
from tidings_client.batches import merge_item, of_whole_batch
from tidings_client.calls import Upload, make_call
from tidings_client.configuration import Target
from tidings_client.errors import Problem, Refused, Unavailable, invalid_field, missing_category
from tidings_client.fake_mutes import FakeMutes, require_prefix
from tidings_client.fake_replacements import FakeReplacements
from tidings_client.fake_templates import FakeTemplates
from tidings_client.fake_users import FakeUsers
from tidings_client.known_fields import explain_unknown_field, unknown_fields
from tidings_client.options import Channel, Fallback, Priority, UserChanges, with_defaults
from tidings_client.sync import Tidings

_NOWHERE = Target("", "")
_FOLLOWERS = {"followers": True}
_MAX_CHAT_FIELDS = 10
_NAMING = ("external_id", "email", "phone", "device")
_STORING = {"users", "topics", "categories", "audiences", "callback-endpoints", "tokens"}


class RecordedCall(msgspec.Struct, frozen=True):
    """A call to the API. `path` has no query, and `body` is the decoded JSON, or the bytes of a file."""

    method: str
    path: str
    body: Any


class _TypedEmail(msgspec.Struct):
    cc: list[str] = []
    bcc: list[str] = []
    headers: dict[str, str] = {}


class _Typed(msgspec.Struct):
    """The fields of a notification whose types are easy to get wrong."""

    request_id: str | None = None
    template_id: str | None = None
    category: Annotated[str, msgspec.Meta(pattern=r"^[a-z0-9][a-z0-9_.-]{0,99}$")] | None = None
    topic: Annotated[str, msgspec.Meta(pattern=r"^.{1,200}(?<!/)(?<!/\*)$")] | None = None
    fallback: Fallback | None = None
    dedupe_key: str | None = None
    dedupe_seconds: int | None = None
    replace_key: Annotated[str, msgspec.Meta(min_length=1, max_length=255)] | None = None
    content: dict[str, Any] | None = None
    email: _TypedEmail | None = None
    metadata: dict[str, str] = {}
    send_at: Annotated[datetime, msgspec.Meta(tz=True)] | None = None
    expires_at: Annotated[datetime, msgspec.Meta(tz=True)] | None = None
    send_at_local: Annotated[datetime, msgspec.Meta(tz=False)] | None = None


class FakeTidings:
    """A gateway in memory. It accepts unknown users, and checks templates only if it has their folder.

    It rejects malformed requests as the gateway does, and imitates idempotency, `replace_key`, and the
    storing, merging and erasing of users. `read` and `wait` report `sent`.

    It does not check the values of variables, or whether a category exists. It applies no opt-outs or mutes,
    and has no followers, members or inboxes: check such requests in `calls`. A call that it does not imitate,
    such as `choices`, fails with `not_faked` until you set its response with `respond`.
    """

    def __init__(self, *, templates: str | PathLike[str] | None = None) -> None:
        self.sent: list[dict[str, Any]] = []
        """The accepted notifications, each with the fields of its request, their defaults and its `id`."""
        self.calls: list[RecordedCall] = []
        """All calls, including those that failed."""
        self._failure: tuple[type[Refused | Unavailable], Problem] | None = None
        self._responses: dict[tuple[str, str], object] = {}
        self._notifications: dict[str, dict[str, Any]] = {}
        self._by_request_id: dict[str, dict[str, Any]] = {}
        self._requests: dict[str | None, dict[str, Any]] = {}
        self._keys: list[tuple[str, str, datetime, dict[str, Any]]] = []
        self._replacements = FakeReplacements()
        self._templates = None if templates is None else FakeTemplates(templates)
        self._users = FakeUsers()
        self._mutes = FakeMutes()
        self._lock = Lock()

    def refuse(self, code: str = "invalid_request", status: int = 422) -> None:
        """Let all calls raise `Refused`, until `recover`."""
        self._failure = Refused, Problem(code=code, status=status, detail="The fake refuses all calls")

    def be_unavailable(self) -> None:
        """Let all calls raise `Unavailable` without waiting, until `recover`."""
        self._failure = Unavailable, Problem(code="no_answer", detail="The fake is unavailable")

    def recover(self) -> None:
        """Let calls succeed again."""
        self._failure = None

    def respond(self, method: str, path: str, body: object) -> None:
        """Set the response to a call, such as `"GET", "/v1/topics/issue:17/followers"`."""
        self._responses[method.upper(), unquote(path)] = body

    def answer[T](self, kind: type[T], method: str, url: str, body: object) -> T:
        """Record a client's call, and return its result."""
        path, _, query = url.partition("?")
        content = make_call(_NOWHERE, method, url, body).body
        request = content if isinstance(body, Upload) else msgspec.json.decode(content or b"null")
        call = RecordedCall(method, unquote(path), request)
        with self._lock:
            self.calls.append(call)
            if failure := self._failure:
                raise failure[0](failure[1])
            parameters = dict(parse_qsl(query))
            if path.endswith(("/choices", "/preferences")) and "topic" in parameters:
                require_prefix(parameters["topic"])
            if (method, call.path) in self._responses:
                response = self._responses[method, call.path]
            else:
                response = self._build_default_response(kind, call, path, parameters)
            return msgspec.json.decode(msgspec.json.encode(response), type=kind)

    def _build_default_response(
        self, kind: type, call: RecordedCall, path: str, query: Mapping[str, str]
    ) -> object:
        response: object
        route = [call.method, *map(unquote, path.split("/")[2:])]
        match route:
            case ["POST", "notifications"]:
                response = self._accept_request(with_defaults(call.body, {}))
            case ["POST", "notifications", "batch"]:
                response = self._accept_batch(**call.body)
            case ["GET", "notifications", name]:
                response = self._get_notification(name)
            case ["POST", "notifications", name, "cancel"]:
                response = self._get_notification(name)
                response["status"] = "cancelled"
            case ["POST", "notifications", "cancel"] if [*call.body.get("filter", ())] == ["replace_key"]:
                response = self._replacements.cancel(call.body["filter"]["replace_key"])
            case ["POST", "notifications", "cancel"] if call.body.get("withdraw"):
                response = {
                    "cancelled": 0,
                    "withdrawn": 0,
                    "refused": 0,
                    "left": 0,
                    "unknown": [],
                    "items": [],
                }
            case ["POST", "users", _, "inbox", "mark"]:
                response = {"counts": {"unseen": 0, "unread": 0, "revision": 0, "newest": None}}
            case ["GET", "senders"]:
                response = {"senders": []}
            case [_, "users", name, "mutes" | "preferences"]:
                response = self._answer_about_mutes(kind, call, route, name, query.get("topic"))
            case _:
                response = self._answer_about_users(kind, call, route, query)
        return response

    def _answer_about_mutes(
        self, kind: type, call: RecordedCall, route: list[str], name: str, topic: str | None
    ) -> object:
        user_id = self._external_id_of(name)
        match call.method, route[-1]:
            case "GET", "mutes":
                return self._mutes.page(user_id)
            case "POST", "mutes":
                self._mutes.change(user_id, call.body)
            case "PATCH", "preferences" if topic:
                self._mutes.choose(user_id, topic, call.body)
        return _answer_other_call(kind, call, route)

    def _external_id_of(self, name: str) -> str:
        return str(self._users.export(name)["user"].get("external_id", name))

    def _answer_about_users(
        self, kind: type, call: RecordedCall, route: list[str], query: Mapping[str, str]
    ) -> object:
        response: object = None
        match route:
            case ["GET", "users"] if "external_id" in query:
                response = self._users.find(query["external_id"])
            case ["PUT", "users", "external", name]:
                response = self._users.put(name, call.body)
            case ["POST", "users", "identify"]:
                _check_identification(call.body)
                response = self._users.identify(call.body)
            case ["PUT", "audiences", name]:
                self._users.put_audience(name, call.body)
                response = _build_plausible_response(kind, call.body, name)
            case ["POST", "audiences", name, "subscribe" | "unsubscribe" as verb]:
                response = self._users.subscribe(name, call.body, subscribed=verb == "subscribe")
            case ["POST", "users", name, "merge", *rest]:
                response = self._users.merge(name, call.body["from"], dry_run=bool(rest))
            case ["GET", "users", name, "export"]:
                response = self._users.export(name)
            case ["POST", "users", "erase"]:
                response = self._users.erase(call.body)
                self._mutes.forget(call.body.get("external_id", ""))
            case ["DELETE", "users", name]:
                external_id = self._external_id_of(name)
                self._users.delete(name, query.get("include_paired"))
                self._mutes.forget(external_id)
            case _:
                response = _answer_other_call(kind, call, route)
        return response

    def _accept_batch(
        self, notifications: list[dict[str, Any]], defaults: dict[str, Any], *, all_or_nothing: bool = False
    ) -> dict[str, Any]:
        most = 100 if all_or_nothing else 1_000
        if not 1 <= len(notifications) <= most:
            raise invalid_field("$.notifications", f"This batch can have 1 to {most:,} notifications")
        own_only = (f"$.{name}" for name in ("request_id", "dedupe_key") if name in defaults)
        for field in (*own_only, *unknown_fields(defaults)):
            raise invalid_field(field.replace("$", "$.defaults", 1), explain_unknown_field(field))
        requests = [merge_item(one, defaults) for one in notifications]
        if all_or_nothing:
            self._check_together(requests)
        items: list[dict[str, Any]] = []
        for index, request in enumerate(requests):
            try:
                items.append(self._accept_request(request) | {"index": index})
            except Refused as error:
                items.append({"index": index, "problem": error.problem})
        refused = sum("problem" in one for one in items)
        return {"accepted": len(items) - refused, "refused": refused, "items": items}

    def _check_together(self, requests: list[dict[str, Any]]) -> None:
        keys = [one.get("request_id") for one in requests]
        for index, (key, request) in enumerate(zip(keys, requests, strict=True)):
            try:
                self._check_request(request)
            except Refused as error:
                raise of_whole_batch(index, error) from error
            if key and key in keys[:index]:
                message = "Another notification in this batch has the same `request_id`"
                raise invalid_field(f"$.notifications[{index}].request_id", message)

    def _check_request(self, request: dict[str, Any]) -> None:
        for fault in _find_faults(request):
            raise invalid_field(*fault)
        if "content" in request and "category" not in request:
            raise missing_category()
        _check_channels(request)
        if request.keys().isdisjoint({"to", "user_id"}):
            message = (
                'Name the recipient. To send to all followers of a topic, write `"to": {"followers": true}`'
            )
            raise invalid_field("$.to", message, "missing_recipient")
        if self._requests.get(request.get("request_id")) not in (None, _normalise_request(request)):
            message = "This `request_id` was used for another request"
            raise Refused(Problem(code="idempotency_key_reused", status=422, detail=message))
        if self._templates:
            self._templates.check(request)
        for field, to in _list_recipients(request).items():
            self._users.check_recipient(to, _list_channels(request), field)

    def _accept_request(self, request: dict[str, Any]) -> dict[str, Any]:
        self._check_request(request)
        request_id = request.get("request_id") or str(uuid4())
        is_replaced = (
            "replace_key" in request
            and _name_recipients(request) - self._replacements.find_same(request).keys()
        )
        if is_replaced or request_id not in self._by_request_id:
            response = self._build_new_response(request) | {"request_id": request_id}
            self._by_request_id[request_id], self._requests[request_id] = (
                response,
                _normalise_request(request),
            )
            if not response.get("deduplicated"):
                self._record_notifications(request, response)
                if "replace_key" in request:
                    names = _name_recipients(request) - self._replacements.find_same(request).keys()
                    response["replaced"] = self._replacements.add(
                        request, names, self._notifications[response["id"]]
                    )
        return self._by_request_id[request_id]

    def _build_new_response(self, request: dict[str, Any]) -> dict[str, Any]:
        """The response to a new request."""
        to, key, at = request.get("to", request.get("user_id")), request.get("dedupe_key"), datetime.now(UTC)
        is_event = isinstance(to, list) or "topic" in request or "actor" in request
        names = _name_recipients(request)
        holders = self._find_key_holders(key)
        if "replace_key" in request:
            holders = self._replacements.find_same(request)
        new = names - holders.keys()
        count = {"recipients": len(new)} if is_event and to != _FOLLOWERS else {}
        if names and not new:
            return holders[min(names)] | count | {"deduplicated": True}
        response = {"id": str(uuid4()), "status": "accepted" if new else "suppressed", "accepted_at": at}
        until = at + timedelta(seconds=request.get("dedupe_seconds") or 3_600)
        self._keys += [(key, name, until, response) for name in new if key]
        return response | count

    def _find_key_holders(self, key: object) -> dict[str, dict[str, Any]]:
        """The recipients who have had a `dedupe_key` within its time, each with the response."""
        at = datetime.now(UTC)
        return {name: response for used, name, until, response in self._keys if used == key and at < until}

    def _record_notifications(self, request: dict[str, Any], response: dict[str, Any]) -> None:
        status, at = "sent" if response["status"] == "accepted" else "suppressed", response["accepted_at"]
        usual = {"channel": "email", "user_id": str(uuid4()), "template_id": "inline-content"}
        finished = {"status": status, "settled": True, "updated_at": at}
        timeline = [{"status": status, "at": at}]
        self._notifications[response["id"]] = usual | request | response | finished | {"timeline": timeline}
        self.sent.append(_complete_request(request) | {"id": response["id"]})
        for to in _list_recipients(request).values():
            self._users.store_recipient(to)

    def _get_notification(self, name: str) -> dict[str, Any]:
        if name not in self._notifications:
            message = "The fake has not accepted a notification with this id"
            raise Refused(Problem(code="unknown_notification", status=404, detail=message))
        return self._notifications[name]


@contextmanager
def fake_tidings(*, templates: str | PathLike[str] | None = None) -> Iterator[FakeTidings]:
    """Replace the gateway until the block ends, for all clients and threads. It needs no settings.

    `templates` is the folder of `tidings templates pull`, usually `"templates"`. With it, the double rejects
    an unknown template and a missing variable, as the gateway does. Without it, both pass.
    """
    fake = FakeTidings(templates=templates)

    def call[T](_: Tidings, kind: type[T], method: str, path: str, body: object = None, **__: object) -> T:
        return fake.answer(kind, method, path, body)

    async def call_async[T](
        _: AsyncTidings, kind: type[T], method: str, path: str, body: object = None, **__: object
    ) -> T:
        return fake.answer(kind, method, path, body)

    # The classes change, because applications have imported `tidings` or created their clients before.
    with patch.object(Tidings, "_call_api", call), patch.object(AsyncTidings, "_call_api", call_async):
        _forget_senders()
        try:
            yield fake
        finally:
            _forget_senders()


def _list_recipients(request: dict[str, Any]) -> dict[str, object]:
    """The entries of `to` by their paths."""
    to = request.get("to")
    return {f"$.to[{index}]": one for index, one in enumerate(to)} if isinstance(to, list) else {"$.to": to}


def _list_channels(request: dict[str, Any]) -> list[str]:
    """The channels that a request names."""
    fallback = request.get("fallback") or {}
    return [
        one for one in (request.get("channel"), *(request.get("also") or ()), fallback.get("channel")) if one
    ]


def _check_channels(request: dict[str, Any]) -> None:
    named = {f"$.also[{index}]": one for index, one in enumerate(request.get("also") or ())}
    if fallback := request.get("fallback"):
        named["$.fallback.channel"] = fallback["channel"]
    seen = [request.get("channel")]
    for field, channel in named.items():
        if channel in seen:
            raise invalid_field(field, f"The channel {channel} is named twice", "repeated_channel")
        seen.append(channel)


def _name_recipients(request: dict[str, Any]) -> set[str]:
    """A name for each recipient of a request. The followers of a topic have one together."""
    to = request.get("to", request.get("user_id"))
    named = [{"topic": request["topic"]}] if to == _FOLLOWERS else to if isinstance(to, list) else [to]
    names = {
        str(one.get("external_id", one.get("email", one)) if isinstance(one, dict) else one) for one in named
    }
    return names - {request.get("actor", "")}


def _find_faults(request: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """The reasons why the gateway rejects a notification, whatever it has stored: a field and a message."""
    for field in unknown_fields(request):
        yield field, explain_unknown_field(field)
    for name, choices in (("channel", get_args(Channel)), ("priority", get_args(Priority))):
        if name in request and request[name] not in choices:
            yield f"$.{name}", f"{request[name]!r} is not one of {', '.join(choices)}"
    if b"\\u0000" in msgspec.json.encode(request).replace(b"\\\\", b""):
        yield "$", "The request contains the character U+0000, which cannot be stored"
    yield from _faults_of_times(request)
    try:
        msgspec.convert(request, _Typed)
    except msgspec.ValidationError as error:
        message, _, field = str(error).partition(" - at ")
        yield field.strip("`").removesuffix("[...]"), message
    yield from _faults_of_recipients(request)
    yield from _faults_of_content(request)


def _faults_of_content(request: dict[str, Any]) -> Iterator[tuple[str, str]]:
    if ("template_id" in request) == ("content" in request):
        yield "$.template_id", "Give either `template_id` or `content`"
    if "content" not in request:
        if request.get("confidential"):
            yield "$.confidential", "Remove `confidential`, which is only for `content`"
        return
    if request.get("variables"):
        yield "$.variables", "Variables only work with a template"
    for channel in _list_channels(request):
        if not request["content"].get(channel):
            yield f"$.content.{channel}", "This part is missing"
    match request:
        case {"content": {"email": dict() as email}} if not email.get("subject"):
            yield "$.content.email.subject", "An email needs a subject"
        case {"content": {"chat": {"fields": list() as fields}}} if len(fields) > _MAX_CHAT_FIELDS:
            yield "$.content.chat.fields", f"A chat message can have up to {_MAX_CHAT_FIELDS} fields"


def _faults_of_times(request: dict[str, Any]) -> Iterator[tuple[str, str]]:
    if "send_at" in request and "send_at_local" in request:
        yield "$.send_at_local", "Give either `send_at` or `send_at_local`, not both"
    if "dedupe_seconds" in request and "dedupe_key" not in request:
        yield "$.dedupe_seconds", "`dedupe_seconds` only works with a `dedupe_key`"
    if str(request.get("replace_key")).isspace():
        yield "$.replace_key", "A `replace_key` needs more than white space"
    if "replace_key" in request and "dedupe_key" in request:
        yield "$.replace_key", "Give either `replace_key` or `dedupe_key`"


def _faults_of_recipients(request: dict[str, Any]) -> Iterator[tuple[str, str]]:
    to = request.get("to")
    if "to" in request and "user_id" in request:
        yield "$.to", "Give either `to` or `user_id`, not both"
    if to == _FOLLOWERS and "topic" not in request:
        yield "$.topic", "To send to followers, name their `topic`"
    for one in to if isinstance(to, list) else [] if to in (None, _FOLLOWERS) else [to]:
        names = [one.get(name) for name in _NAMING] if isinstance(one, dict) else [one]
        if not any(names) or (isinstance(one, dict) and "followers" in one):
            yield "$.to", "Name each recipient by an address, an id or a device"


def _normalise_request(request: dict[str, Any]) -> dict[str, Any]:
    """A request as it is compared with a repeated one."""
    return {name: value for name, value in request.items() if name != "written_at"}


def _complete_request(request: dict[str, Any]) -> dict[str, Any]:
    """A request with the defaults that decide who can read it, and whether its fallback is sent."""
    is_secret = "content" in request and request.get("category") == "security"
    whole = {"confidential": True, **request} if is_secret else dict(request)
    if request.get("fallback"):
        whole["fallback"] = {"unless": "reached", **request["fallback"]}
    return whole


def _check_identification(request: dict[str, Any]) -> None:
    for name in request.keys() - {"external_id", *UserChanges.__annotations__}:
        raise invalid_field(f"$.{name}", "Unknown field")


def _answer_other_call(kind: type, call: RecordedCall, route: list[str]) -> object:
    match route:
        case ["POST", "tokens"] if (call.body or {}).get("recipient", "") is None:
            raise invalid_field("$.recipient", "Give the user's id")
        case ["POST", "tokens"] if all(
            (call.body or {}).get(name) is None for name in ("scopes", "recipient")
        ):
            raise invalid_field("$.scopes", "List the `scopes`, or name a `recipient`", "missing_scopes")
        case [method, first, *rest] if method != "GET" and first in _STORING:
            return _build_plausible_response(kind, call.body, rest[-1] if rest else "")
    message = f'Set a response: `fake.respond("{call.method}", "{call.path}", …)`'
    raise Refused(Problem(code="not_faked", detail=message))


def _build_plausible_response(kind: type, body: dict[str, Any] | None, name: str) -> object:
    """The response to a call that stores something: its request, with any values for the other fields."""
    if get_origin(kind) is dict:
        return {"access_token": "fake", "token_type": "Bearer", "expires_in": 900}
    if not issubclass(kind, msgspec.Struct):
        return None
    values = {UUID: uuid4(), str: name, int: 0}
    required = {
        field.name: values.get(field.type) for field in msgspec.structs.fields(kind) if field.required
    }
    given = {field: value for field, value in (body or {}).items() if value is not None}
    if "categories" in given:  # None restores the default
        given["categories"] = {key: choice for key, choice in given["categories"].items() if choice}
    counts = {"added": len(given.get("add", ())), "removed": len(given.get("remove", ()))}
    return required | counts | {"status": "active"} | given


def _forget_senders() -> None:
    # Django's backends remember senders for a minute, which is longer than a test.
    if senders := sys.modules.get("tidings_client.django.senders"):
        senders.selection.forget()

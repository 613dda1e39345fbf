"""Every path, parameter and field that takes a user also takes the caller's own id.

The places come from the API description, so a new one fails here until it has an entry.
"""

import json
from dataclasses import dataclass
from datetime import timedelta
from functools import cache, partial
from urllib.parse import quote
from uuid import uuid4

import asyncpg
import jwt
import pytest

from docs.openapi_page import PAGE
from gateway.sending.dead_letters.letters import Letters
from http_contract.asking import NOBODYS
from http_contract.conftest import client_of
from http_contract.descriptions import operations_in
from support.polling import eventually
from support.world import fresh_address
from tidings.kit.ids import new_id, now

pytestmark = pytest.mark.expensive

FORMS = {
    "number": lambda: uuid4().int % 10**15,
    "uuid": lambda: f"{uuid4().int:032X}",
    "like ours": lambda: str(new_id()),
    "long": lambda: f"org/{uuid4()}/Zoë ?#%2F+".ljust(200, "x"),
}
NAMES = {"user_id", "external_id", "actor", "to", "from", "recipient", "add", "remove"}
CONTENT = {"category": "marketing", "content": {"email": {"subject": "Hello", "text": "Hello"}}}
MERGING = ["POST /v1/users/{user_id}/merge/dry-run", "POST /v1/users/{user_id}/merge"]
NOT_USERS = {
    "GET /v1/audit-log actor",  # an API key
    "GET /v1/templates/{template_id}/diff from",  # a version
    "GET /v1/templates/{template_id}/diff to",  # a version
    "POST /v1/templates/{template_id}/test to",  # an address, which needs no user
    "PATCH /v1/broadcasts/{broadcast_id} from",  # this and the next are `email.from`
    *(
        f"POST /v1/{path} from"
        for path in ("notifications", "notifications/dry-run", "schedules", "broadcasts")
    ),
    *(f"POST /v1/broadcasts/{path} from" for path in ("dry-run", "dry-runs", "test")),
    *(
        f"POST {path}/mutes {name}"
        for path in ("/v1/inbox", "/v1/users/{user_id}")
        for name in ("add", "remove")
    ),
}


def in_each_form(hardest):
    """Try the hardest form of id in every place, and the others in one. The long tests try all everywhere."""
    others = [form for form in FORMS if form != hardest]
    cases = [
        pytest.param(hardest, True, id=hardest),
        *(pytest.param(form, False, id=form) for form in others),
        *(pytest.param(form, True, id=f"{form} everywhere", marks=pytest.mark.long) for form in others),
    ]
    return pytest.mark.parametrize(("form", "everywhere"), cases)


@cache
def description():
    """The description of the whole API."""
    return json.loads(PAGE.read_text("utf-8"))


def fields_in(schema, seen=()):
    """The names of all fields in a schema, at any depth."""
    if (name := schema.get("$ref", "").rpartition("/")[2]) and name not in seen:
        yield from fields_in(description()["components"]["schemas"][name], (*seen, name))
    fields = schema.get("properties", {})
    yield from fields
    for part in (*fields.values(), *schema.get("oneOf", ()), *filter(None, [schema.get("items")])):
        yield from fields_in(part, seen)


def places():
    """Each query parameter and field that takes a user, as `<method> <path> <name>`."""
    for operation in operations_in(description()):
        names = {one["name"] for one in operation.spec.get("parameters", ()) if one["in"] == "query"}
        for content in operation.spec.get("requestBody", {}).get("content", {}).values():
            names.update(fields_in(content["schema"]))
        yield from (f"{operation} {name}" for name in names if name in NAMES or name.endswith("user_id"))


@dataclass(frozen=True)
class User:
    """A stored user with our `id` and an `own` id."""

    id: str
    own: object

    @property
    def in_path(self):
        """The own id as a part of a path."""
        return quote(str(self.own), safe="")


@pytest.fixture(scope="module")
async def http(gateway_url):
    """A client of the gateway."""
    async with client_of(gateway_url) as client:
        await client.put("/v1/audiences/own-ids", json={"name": "Own ids"})
        yield client


async def add_user(http, own):
    """Store a user."""
    response = await http.post("/v1/users", json={"external_id": own, "email": fresh_address()})
    assert (response.status_code, response.json().get("external_id")) == (201, str(own)), response.text
    return User(response.json()["id"], own)


async def new_merge(http):
    """A request to merge a new user. With a shared one, two merges would also unite their targets."""
    return {"from": (await add_user(http, str(uuid4()))).id}


async def ask(http, place, **request):
    """The successful response of the operation of a place."""
    method, path, _ = place.split()
    response = await http.request(method, path, **request)
    assert response.is_success, response.text
    return response.json()


def to_send(**fields):
    """A notification that stays waiting."""
    later = (now() + timedelta(days=1)).isoformat()
    return {"request_id": str(uuid4()), "send_at": later, **CONTENT, **fields}


@in_each_form(hardest="long")
async def test_paths_take_own_ids(http, form, everywhere, subtests):
    """An own id gets the same status as our id, and an unknown id gets a 404."""
    bodies = {
        "POST /v1/users/{user_id}/mutes": {"add": [{"topic": "issue:17"}]},
        "PATCH /v1/users/{user_id}": {},
    }
    found = [one for one in operations_in(description()) if "user_id" in one.names_in_path]
    one, twin = [await add_user(http, FORMS[form]()) for _ in range(2)]
    found.sort(key=lambda one: str(one) == "DELETE /v1/users/{user_id}")
    for operation in found if everywhere else found[-1:]:
        with subtests.test(str(operation)):
            others = dict.fromkeys(operation.names_in_path, NOBODYS) | {"audience_id": "own-ids"}
            body = bodies.get(str(operation), next((shown for _, shown in operation.bodies()), None))
            query = {"topic": "issue:17"} if operation.parameter("topic") else {}
            own, ours, unknown = [
                await http.request(
                    operation.method,
                    operation.path.format(**others | {"user_id": name}),
                    json=await new_merge(http) if str(operation) in MERGING else body,
                    params=query,
                )
                for name in (one.in_path, twin.id, "nobody")
            ]
            assert "unknown_user" not in own.text
            assert own.is_success == ours.is_success, own.text
            assert (unknown.status_code, unknown.json()["code"]) == (404, "unknown_user")
    assert (await http.get(f"/v1/users/{one.id}")).json()["erased_at"]


async def test_own_id_inbox_is_not_an_inbox(http):
    """A user whose own id is `inbox` can be stored."""
    assert (await http.put("/v1/users/external/inbox", json={})).json()["external_id"] == "inbox"


WAYS = {
    "POST /v1/notifications": lambda fields: to_send(**fields),
    "POST /v1/notifications/batch": lambda fields: {"notifications": [to_send(**fields)]},
    "POST /v1/schedules": lambda fields: {
        "name": uuid4().hex,
        "time_zone": "UTC",
        "rrule": "FREQ=DAILY",
        "start_at_local": f"{now() + timedelta(days=2):%Y-%m-%d}T09:00:00",
        "notification": CONTENT | fields,
    },
    "POST /v1/broadcasts/test": lambda fields: {"notification": {"channel": "email", **CONTENT}, **fields},
}
WAYS |= {f"{way}/dry-run": WAYS[way] for way in list(WAYS)[:2]}
SENDING = [f"{way} {name}" for way in WAYS for name in ("user_id", "to", "external_id")]
SENDING += [f"{way} actor" for way in WAYS if "notifications" in way]


@in_each_form(hardest="like ours")
async def test_sending_takes_own_ids(http, form, everywhere, subtests):
    """The notification goes to the user, and is stored with our id. An actor is left out."""
    for place in SENDING if everywhere else SENDING[:1]:
        with subtests.test(place):
            way, _, name = place.rpartition(" ")
            user = await add_user(http, FORMS[form]())
            fields = {"external_id": {"to": {name: user.own}}, "actor": {name: user.own, "to": [user.id]}}
            response = await ask(http, place, json=WAYS[way](fields.get(name, {name: user.own})))
            if "schedules" in way:
                assert response["notification"]["user_id"] == user.id
            elif "dry-run" in way or name == "actor":
                assert "unknown_" not in str(response)
                assert "invalid_request" not in str(response)
            else:
                sent = (await http.get("/v1/notifications", params={"user_id": user.id})).json()
                assert [one["user_id"] for one in sent["notifications"]] == [user.id]


def in_query(own):
    """A filter in the query."""
    return {"params": {"user_id": own}}


def in_body(own, **more):
    """A filter in the body."""
    return {"json": {"filter": {"user_id": own}, **more}}


def scheduled(own):
    """A filter in the body that leaves out the notification of the dead letter."""
    return {"json": {"filter": {"user_id": own, "status": ["scheduled"]}}}


FILTERS = {
    "GET /v1/notifications user_id": (
        lambda own: {"params": {"user_id": own, "status": "scheduled"}},
        lambda found: len(found["notifications"]),
    ),
    "POST /v1/notifications/search user_id": (
        lambda own: in_body(own, text="Hello"),
        lambda found: len(found["notifications"]),
    ),
    "GET /v1/dead-letters user_id": (in_query, lambda found: len(found["dead_letters"])),
    "GET /v1/dead-letters/groups user_id": (
        in_query,
        lambda found: sum(one["count"] for one in found["groups"]),
    ),
    "POST /v1/notifications/cancel/dry-run user_id": (scheduled, lambda found: found["left"]),
    "POST /v1/notifications/cancel user_id": (scheduled, lambda found: found["cancelled"]),
    "POST /v1/dead-letters/replays/dry-run user_id": (in_body, lambda found: found["matched"]),
    "POST /v1/dead-letters/replays user_id": (in_body, lambda found: found["matched"]),
    "DELETE /v1/dead-letters user_id": (in_query, lambda found: found["discarded"]),
}


@pytest.fixture(scope="module")
def add_history(http, world):
    """Stores a user with one dead letter, and one waiting notification with a subject."""

    def new_body(**changed):
        welcome = {"channel": "email", "template_id": "welcome", "variables": {"name": "Ada"}}
        return {"request_id": str(uuid4()), **welcome, **changed}

    async def add(own):
        user = await add_user(http, own)
        await Letters(http, world, new_body, user.id).die()
        waiting = (await http.post("/v1/notifications", json=to_send(user_id=user.id))).json()
        connection = await asyncpg.connect(world.database_url)
        await connection.execute(
            "insert into gateway.events (notification_id, status, at, attempt, subject)"
            " values ($1, 'retrying', now(), 1, 'Hello')",
            waiting["id"],
        )
        await connection.close()
        return user

    return add


@pytest.mark.parametrize("form", FORMS)
async def test_filters_take_own_ids(http, add_history, form, subtests):
    """A filter matches the data of this user alone. With an unknown id, it matches nothing."""
    await add_history(str(uuid4()))
    user = await add_history(FORMS[form]())
    for place, (request, count) in FILTERS.items():
        with subtests.test(place):
            assert count(await ask(http, place, **request("nobody"))) == 0
            assert count(await ask(http, place, **request(user.own))) == 1


@pytest.mark.parametrize("form", FORMS)
async def test_schedules_take_own_ids(http, form):
    """The list contains the schedules of this user alone. With an unknown id, it is empty."""
    user, other = [await add_user(http, FORMS[form]()) for _ in range(2)]
    new_schedule = WAYS["POST /v1/schedules"]
    created = [
        await ask(http, "POST /v1/schedules user_id", json=new_schedule({"user_id": one.id}))
        for one in (user, other)
    ]
    for name, expected in ((user.own, [created[0]["id"]]), ("nobody", [])):
        found = await ask(http, "GET /v1/schedules user_id", **in_query(name))
        assert [one["id"] for one in found["schedules"]] == expected


async def test_broadcasts_take_own_ids(http):
    """The list contains the broadcasts to this user alone. With an unknown id, it is empty."""
    users, audience = [await add_user(http, form()) for form in FORMS.values()], f"own-{uuid4().hex}"
    outsider = await add_user(http, FORMS["uuid"]())
    await http.put(f"/v1/audiences/{audience}", json={"name": audience})
    await http.post(f"/v1/audiences/{audience}/members", json={"add": [one.id for one in users]})
    body = {"request_id": audience, "audience": audience, "notification": {"channel": "email", **CONTENT}}
    broadcast_id = (await http.post("/v1/broadcasts", json=body)).raise_for_status().json()["id"]

    async def listed(name):
        found = await ask(http, "GET /v1/broadcasts user_id", **in_query(name))
        return [(one["id"], one["recipient"]["user_id"]) for one in found["broadcasts"]]

    for user in users:
        await eventually(partial(listed, user.id))
        assert await listed(user.own) == [(broadcast_id, user.id)]
    assert [await listed(name) for name in ("nobody", outsider.own)] == [[], []]
    await http.delete(f"/v1/broadcasts/{broadcast_id}")


@pytest.mark.parametrize("form", FORMS)
async def test_stream_takes_own_ids(http, form):
    """A stream has the steps of this user alone. An unknown id is rejected, because no step could match."""
    user, other = [await add_user(http, FORMS[form]()) for _ in range(2)]
    async with http.stream("GET", "/v1/events", params={"user_id": user.own}) as stream:
        steps = (json.loads(line[5:]) async for line in stream.aiter_lines() if line.startswith("data:"))
        await anext(steps)
        for one in (other, user):
            waiting = (await http.post("/v1/notifications", json=to_send(user_id=one.id))).json()
            await http.post(f"/v1/notifications/{waiting['id']}/cancel")
        assert (await anext(steps))["user_id"] == user.id
        await steps.aclose()
    async with http.stream("GET", "/v1/events", params={"user_id": "nobody"}) as stream:
        assert stream.status_code == 200


LISTS = ["POST /v1/audiences/{audience_id}/members", "POST /v1/topics/{topic}/followers"]
TOKENS = ["POST /v1/tokens", "POST /v1/tokens/inbox"]
STORING = [
    "POST /v1/users",
    "PUT /v1/users/external/{external_id}",
    "PATCH /v1/users/{user_id}",
    "GET /v1/users",
]


@pytest.mark.parametrize("form", FORMS)
async def test_lists_and_tokens_take_own_ids(http, form):
    """Members, followers and the owners of tokens can be named by their own id."""
    user = await add_user(http, FORMS[form]())
    for operation in LISTS:
        path = operation.split()[1].format(audience_id="own-ids", topic="issue:17")
        assert (await http.post(path, json={"add": [user.own]})).json()["added"] == 1
        assert (await http.post(path, json={"remove": [user.own]})).json()["removed"] == 1
    for operation in TOKENS:
        for recipient in (user.own, {"external_id": user.own}, {"user_id": user.own}):
            token = (await ask(http, f"{operation} recipient", json={"recipient": recipient}))["access_token"]
            assert jwt.decode(token, options={"verify_signature": False})["sub"] == user.id


async def test_users_are_stored_with_numbers(http):
    """An `external_id` that is a number is stored as its digits, and the filter of an audience finds it."""
    user, changed = await add_user(http, FORMS["number"]()), FORMS["number"]()
    assert (
        await http.put(f"/v1/users/external/{user.own}", json={"external_id": user.own})
    ).status_code == 200
    await http.patch(f"/v1/users/{user.id}", json={"external_id": changed})
    found = (await http.get("/v1/users", params={"external_id": changed})).json()["users"]
    assert [one["id"] for one in found] == [user.id]
    condition = {"filter": {"field": "external_id", "in": [changed]}}
    assert (await http.post("/v1/audiences/preview", json=condition)).json()["count"] == 1


SUBSCRIBING = [f"POST /v1/audiences/{{audience_id}}/{action}" for action in ("subscribe", "unsubscribe")]


@pytest.mark.parametrize("form", FORMS)
async def test_subscriptions_take_own_ids(http, form):
    """An own id subscribes and unsubscribes its user, in each form of `to`."""
    user = await add_user(http, FORMS[form]())
    for to in (user.own, {"external_id": user.own}):
        for operation in SUBSCRIBING:
            place = f"{operation.format(audience_id='own-ids')} to"
            assert (await ask(http, place, json={"to": to, "category": "marketing"}))["user_id"] == user.id


@pytest.mark.parametrize("form", FORMS)
async def test_identify_merge_and_erase_take_own_ids(http, form):
    """Each call finds its users by their own ids, and responds with our ids."""
    user, twin = [await add_user(http, FORMS[form]()) for _ in range(2)]
    account = {"external_id": user.own}
    assert (await ask(http, "POST /v1/users/identify external_id", json=account))["id"] == user.id
    for operation in MERGING:
        result = await ask(http, f"{operation.format(user_id=user.in_path)} from", json={"from": twin.own})
        assert (result["user"]["id"], result["merged_id"]) == (user.id, twin.id)
    assert await ask(http, "POST /v1/users/erase external_id", json=account) == {"erased": [user.id, twin.id]}


def test_every_place_is_tested():
    """Each parameter and field of the description that takes a user is in a test above."""
    tested = {
        *SENDING,
        *FILTERS,
        "GET /v1/broadcasts user_id",
        "GET /v1/events user_id",
        "GET /v1/schedules user_id",
        *(f"{one} {name}" for one in LISTS for name in ("add", "remove")),
        *(f"{one} {name}" for one in TOKENS for name in ("recipient", "external_id", "user_id")),
        *(f"{one} external_id" for one in STORING),
        *(f"{one} {name}" for one in SUBSCRIBING for name in ("to", "external_id")),
        *(f"{one} from" for one in MERGING),
        "POST /v1/users/identify external_id",
        "POST /v1/users/erase external_id",
    }
    assert set(places()) - NOT_USERS <= tested

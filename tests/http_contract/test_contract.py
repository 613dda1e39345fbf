"""Every operation of every service keeps the promises of the OpenAPI description.

The tests read everything about an operation from its description, so they include new operations
automatically.
"""

import json
import re
from collections import defaultdict
from dataclasses import replace

import httpx
import pytest

from http_contract.asking import EVERYTHING, NOBODYS
from http_contract.conftest import API_KEY, SHORTENED
from http_contract.copying import commands_on, copied
from http_contract.descriptions import examples_of, operations_in, parts_of
from http_contract.hostile import hostile_bodies, hostile_queries
from http_contract.stocking import TIMES
from support.programs import require_program
from support.timeouts import TIMEOUT
from tidings.contracts.scopes import RECIPIENT_SCOPE
from tidings.gateway.notifications.callbacks.examples import NEW as CALLED_BACK

pytestmark = pytest.mark.expensive

NO_IDS = ("No such form", "%00", "%ff", "x" * 300)
NO_CURSORS = ("", "No such form", "\0", "x" * 300)
UNREADABLE = ("application/json", "{")
ALSO_USERS = ("/users/identify", "/users/confirm", "/users/erase")
"""With GET, these paths read the user who has that external id."""


@pytest.fixture(
    params=[
        "gateway",
        SHORTENED,
        "users",
        "templates",
        "inbox",
        "users through the gateway",
        "templates through the gateway",
    ]
)
def api(request, apis):
    """Each service, directly and through the gateway, and sending without its fast path."""
    return apis[request.param]


def assert_refused(api, operation, answer, status, code, *fields):
    """Check that the response is a documented problem with a documented code."""
    problem = answer.json()
    assert (answer.status_code, problem["code"]) == (status, code), answer.text
    assert code in operation.codes(status)
    assert answer.headers["Content-Type"] == "application/problem+json"
    api.validate({"$ref": "#/components/schemas/Problem"}, problem)
    assert (problem["status"], problem["instance"]) == (status, answer.path)
    assert problem["correlation_id"] == answer.headers["X-Correlation-ID"]
    assert [fault["field"] for fault in problem.get("errors", [])] == list(fields)
    assert problem["detail"]
    return problem


async def test_operations_and_bodies_are_documented(api, subtests):
    """Each operation has a summary, and each text body but an error has an example that fits."""
    for operation in api.operations:
        with subtests.test(str(operation)):
            assert operation.spec["summary"]
            answers = operation.spec["responses"]
            for status, answer in answers.items():
                assert status < "400" or answer["content"].keys() == {"application/problem+json"}
            successes = [answer for status, answer in answers.items() if status < "400"]
            for body in (operation.spec.get("requestBody", {}), *successes):
                for content in body.get("content", {}).values():
                    assert examples_of(content) or content["schema"].get("format") == "binary"
                    for example in examples_of(content):
                        api.validate(content["schema"], example)


async def test_examples_are_not_random(api):
    """The description contains none of the random values that Litestar generates."""
    assert "examples" not in api.document["components"]["schemas"]["Problem"]


async def test_operation_names(api):
    """Generated clients have functions named by a verb and its object, which never clash with types."""
    names = [one.spec["operationId"] for one in operations_in(api.document)]
    assert len(names) == len(set(names))
    assert [name for name in names if not re.fullmatch("[a-z]+([A-Z][a-z]+){1,3}", name)] == []
    types = api.document["components"]["schemas"].keys()
    # In Go, `NewNotification` is what makes a `Notification`.
    assert {f"New{name}" for name in types} & types == set()


async def test_lowest_success_status_has_main_response(api):
    """Java and Go clients use the type of the lowest status, so it must not be that of a dry run."""
    for operation in api.operations:
        bodies = {}
        for status in operation.statuses_of_success:
            bodies[status] = [
                one["schema"] for one in operation.spec["responses"][status].get("content", {}).values()
            ]
        assert all(bodies[status] == bodies[min(bodies)] for status in bodies.keys() - {"2XX"}), str(
            operation
        )


async def test_schemas_work_for_generated_clients(api):
    """No schema uses features that generators read in another way than validators."""
    for place, node in parts_of(api.document):
        # Go has no look-ahead.
        assert "(?!" not in str(node.get("pattern", "")), place
        assert len(node.get("oneOf", ("one", "or another"))) > 1, place
        assert "format" not in node or "date-time" not in str(node.get("oneOf")), place
        if {"content", "required"} <= node.keys() and '{"type": "null"}' in json.dumps(node["content"]):
            assert not node["required"], place
        # For openapi-typescript, optional fields with a default are required.
        members = node.get("properties", {})
        optional = members.keys() - node.get("required", ()) if members else ()
        assert [name for name in optional if "default" in members[name]] == [], place


async def test_responses_require_all_their_fields(api, subtests):
    """A field that can be null is never missing, so clients need not check for that."""
    schemas = api.document["components"]["schemas"]
    for operation in api.operations:
        for answer in operation.spec["responses"].values():
            for content in answer.get("content", {}).values():
                named = content["schema"].get("$ref", "").rpartition("/")[2]
                required = schemas[named]["required"] if named else ()
                for example in examples_of(content) if required else ():
                    with subtests.test(str(operation)):
                        assert {name for name, value in example.items() if value is None} <= set(required)


async def test_examples_are_accepted(apis, stock):
    """Each example of a new resource is accepted with existing ids."""
    assert apis
    assert stock.refused == []


@pytest.mark.parametrize("page", ["/schema/gateway", "/schema/users", "/schema/templates"])
async def test_commands_work_as_they_are_copied(gateway_url, apis, stock, page, subtests):
    """All commands on the gateway's pages without placeholders succeed with an API key."""
    require_program("curl")
    assert apis  # templates exist after the first start
    async with httpx.AsyncClient(base_url=gateway_url, timeout=TIMEOUT) as http:
        commands = commands_on((await http.get(page)).text)
    known = {"TIDINGS_URL": gateway_url, "TIDINGS_API_KEY": API_KEY}
    whole = [one for one in commands if set(re.findall(r"\$([A-Z_]+)", one)) <= known.keys()]
    assert whole
    for command in whole:
        if "/v1/sessions/openid" not in command:  # needs a provider and one of its tokens
            with subtests.test(command.partition(" \\")[0]):
                # The address for callbacks in the example must not get any.
                status = await copied(command.replace(CALLED_BACK.url, stock.url), known)
                assert 200 <= status < 300


async def test_requests_without_a_credential(api, subtests):
    """The response is a 401 that says how to send one."""
    for operation in api.operations:
        with subtests.test(str(operation)):
            answer = await api.ask(operation, None)
            assert_refused(api, operation, answer, 401, "missing_credential")
            assert answer.headers["WWW-Authenticate"] == "Bearer"


async def test_operations_on_a_resource_need_the_same_scopes(api):
    """Below one name, all reads need one scope, and all writes another. Some accept a second one instead."""
    things = defaultdict(set)
    for operation in api.operations:
        for scope in operation.scopes[:1]:
            thing, _, action = scope.partition(":")
            things[operation.path.removeprefix("/v1").split("/")[1]].add(thing)
            # A POST that is answered 200 may be a question that is too long for a query.
            is_question = operation.method == "POST" and operation.statuses_of_success == {"200"}
            if not is_question and scope != RECIPIENT_SCOPE:
                assert action == ("read" if operation.method == "GET" else "write"), str(operation)
    assert all(len(found) == 1 for found in things.values()), things


async def test_documented_scope_is_needed_and_sufficient(api, apis, subtests):
    """With all other scopes, the response is a 403 that names it."""
    scopes = {scope for each in apis.values() for one in each.operations for scope in one.scopes}
    scopes -= {RECIPIENT_SCOPE}  # API keys cannot have it
    for operation in api.operations:
        with subtests.test(str(operation)):
            assert bool(operation.scopes) == ("missing_scope" in operation.codes(403))
            for scope in operation.scopes:
                answer = await api.ask(operation, scopes - {*operation.scopes})
                assert scope in assert_refused(api, operation, answer, 403, "missing_scope")["detail"]
                # Writes have no body, so that they change nothing.
                answer = await api.ask(operation, {scope}, body=UNREADABLE)
                assert answer.status_code != httpx.codes.FORBIDDEN, answer.text


async def test_unknown_ids(api, subtests):
    """For each id in a path, the 404 has the code for the missing resource."""
    for operation in api.operations:
        for position, name in enumerate([] if operation.creates_what_it_names else operation.names_in_path):
            if name == "topic":  # topics are not created, so none is unknown
                continue
            for wrong in (NOBODYS, *NO_IDS):
                with subtests.test(f"{operation}, {name}={wrong[:20]!r}"):
                    # A credential with the scope `*` reaches the data of all keys.
                    answer = await api.ask(operation, EVERYTHING, ids=api.ids | {name: wrong})
                    if wrong == NOBODYS and operation.ignores_missing(position):
                        assert answer.status_code == httpx.codes.NO_CONTENT
                    elif wrong == NOBODYS and name == "user_id" and "/inbox" in operation.path:
                        # The inbox service does not store users, so the inbox of an unknown one is empty.
                        assert "unknown_user" not in answer.text
                    elif wrong != NOBODYS and name in {"key_id", "session_id"}:  # the router reads these ids
                        assert (answer.status_code, answer.json()["code"]) == (404, "no_such_path")
                    else:
                        assert_refused(api, operation, answer, 404, operation.codes(404)[position])


async def test_bodies_with_another_media_type(api, subtests):
    """JSON declared as text gets a 415. As a form, which `curl -d` sends, it is accepted."""
    for operation in api.operations:
        for media_type, _ in operation.bodies()[:1]:
            if media_type == "application/json":
                with subtests.test(str(operation)):
                    for kind, is_refused in (
                        ("text/plain", True),
                        ("application/x-www-form-urlencoded", False),
                    ):
                        answer = await api.ask(operation, EVERYTHING, body=(kind, UNREADABLE[1]))
                        assert (answer.status_code == 415) == is_refused, answer.text


@pytest.mark.parametrize("service", ["gateway", "users", "templates", "inbox"])
async def test_values_that_cannot_be_stored(apis, service, subtests):
    """NUL characters, lone surrogates and extreme times never lead to a 500."""
    api = apis[service]
    for operation in api.operations:
        for name, wrong in hostile_queries(operation):
            with subtests.test(f"{operation}, {name}={wrong[:30]!r}"):
                answer = await api.ask(operation, EVERYTHING, ids=api.ids, **{name: wrong})
                assert answer.status_code < 500, answer.text
        for place, body in hostile_bodies(operation, api.document["components"]["schemas"]):
            with subtests.test(f"{operation}, {place}"):
                answer = await api.ask(operation, EVERYTHING, ids=api.ids, body=body)
                # Half a character is replaced, so a cancel goes on to the ledger, which no worker has used.
                assert answer.status_code < 500 or answer.json()["code"] == "cache_unavailable", answer.text


async def test_unknown_query_parameters(api, subtests):
    """The response is a 422 that names the parameter, whatever else is wrong."""
    for operation in api.operations:
        with subtests.test(str(operation)):
            answer = await api.ask(operation, EVERYTHING, body=UNREADABLE, misspelt="x")
            assert_refused(api, operation, answer, 422, "unknown_parameter", "$.misspelt")


async def test_head_requests(api, subtests):
    """HEAD returns the status and media type of GET without content."""
    every = operations_in(api.document)
    for path, operation in {one.path: one for one in every}.items():
        reading = next((one for one in every if one.path == path and one.method == "GET"), None)
        if path.endswith(ALSO_USERS):
            reading = replace(operation, method="GET", spec={})
        with subtests.test(path):
            head = await api.ask(replace(operation, method="HEAD", spec={}), EVERYTHING, ids=api.ids)
            assert head.text == ""
            if reading is None:
                assert head.status_code == httpx.codes.METHOD_NOT_ALLOWED
            else:
                answer = await api.ask(reading, EVERYTHING, ids=api.ids)
                assert head.status_code == answer.status_code != httpx.codes.METHOD_NOT_ALLOWED
                assert head.headers["Content-Type"] == answer.headers["Content-Type"]


async def test_a_limit_out_of_range(api, subtests):
    """A limit below the minimum, above the maximum or that is not a number returns 422 and is named."""
    for operation in api.operations:
        limit = operation.parameter("limit")
        for wrong in (limit["minimum"] - 1, limit["maximum"] + 1, "many") if limit else ():
            with subtests.test(f"{operation}, limit={wrong}"):
                answer = await api.ask(operation, operation.scopes, limit=wrong)
                assert_refused(api, operation, answer, 422, "invalid_request", "$.limit")


async def test_invalid_cursors(api, subtests):
    """The response is a 400 with its own code, or a 422 that names the cursor."""
    for operation in api.operations:
        for wrong in NO_CURSORS if operation.is_list else ():
            with subtests.test(f"{operation}, cursor={wrong[:20]!r}"):
                answer = await api.ask(operation, EVERYTHING, ids=api.ids, cursor=wrong)
                if "bad_cursor" in operation.codes(400):
                    assert_refused(api, operation, answer, 400, "bad_cursor")
                else:
                    assert_refused(api, operation, answer, 422, "invalid_request", "$.cursor")


@pytest.mark.usefixtures("broadcasts_created")
async def test_pages_contain_everything_once(api, subtests):
    """Pages list each entry once, newest first or by id, and the last one has no cursor."""
    for operation in api.operations:
        if operation.is_list:
            with subtests.test(str(operation)):
                most = int(operation.parameter("limit")["maximum"])
                whole, following = await page(api, operation, limit=most)
                assert following is None
                assert len(whole) >= TIMES, "nothing that the descriptions show creates enough of these"
                assert whole == sorted(set(whole), reverse=operation.newest_first)
                # Pages of one entry use every cursor that the list can have.
                for size in (1, max(2, len(whole) // 3)):
                    found, following = [], {}
                    while following is not None:
                        entries, following = await page(api, operation, limit=size, **following)
                        assert len(entries) == size or (entries and following is None)
                        found += entries
                    assert found == whole


async def page(api, operation, **query):
    """Read a page. Returns the keys of its entries and the cursor for the next one, if there is one."""
    answer = await api.ask(operation, EVERYTHING, ids=api.ids, **query)
    assert answer.status_code == httpx.codes.OK, answer.text
    lists = {name: value for name, value in answer.json().items() if isinstance(value, list)}
    lists.pop("unavailable", None)  # services that are missing from a list of all audit logs
    [entries] = lists.values()
    own = {"followers": ["user_id"], "topics": ["topic"], "mutes": ["topic"], "hashes": ["path"]}  # no ids
    names = own.get(*lists, ["id", "name", "version"])
    keys = [tuple(entry[name] for name in names if name in entry) for entry in entries]
    cursor = answer.json()["next_cursor"]
    return keys, None if cursor is None else {"cursor": cursor}

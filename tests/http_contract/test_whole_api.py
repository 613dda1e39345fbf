"""`/schema/openapi.json` describes the whole API, and docs/openapi.json is its copy."""

import json
import re

import httpx
import jsonschema_rs
import pytest

from docs.openapi_page import PAGE, as_copy
from http_contract.conftest import DESCRIPTION, OF_GATEWAY, client_of
from http_contract.descriptions import operations_in
from support.timeouts import TIMEOUT

pytestmark = pytest.mark.expensive

COMMAND = "make reference"
TO, TEMPLATE = {"to": "ada@example.com"}, {"template_id": "welcome"}
CONTENT = {"category": "marketing", "content": {"email": {"subject": "Hello", "text": "Hello"}}}


@pytest.fixture(scope="module")
def copy():
    """The description in the repository."""
    return json.loads(PAGE.read_text("utf-8"))


def test_names_are_unique_and_references_lead_somewhere(copy):
    """Generators can read it: no two operations share a name, and each type and credential is defined."""
    operations = operations_in(copy)
    assert len({one.spec["operationId"] for one in operations}) == len(operations)
    assert (
        set(re.findall(r'"#/components/schemas/([^"]+)"', json.dumps(copy)))
        <= copy["components"]["schemas"].keys()
    )
    schemes = {scheme for one in operations for needed in one.security for scheme in needed}
    assert schemes <= copy["components"]["securitySchemes"].keys()


def test_each_operation_has_one_type_of_success(copy):
    """Callers can read a response without asking which type it has."""
    for operation in operations_in(copy):
        responses = [operation.spec["responses"][status] for status in operation.statuses_of_success]
        kinds = [[body["schema"] for body in one.get("content", {}).values()] for one in responses]
        assert kinds == [kinds[0]] * len(kinds), str(operation)
        assert not any({"type": "null"} in one.get("oneOf", ()) for one in kinds[0]), str(operation)


def test_alternatives_are_hidden_from_openapi_generator(copy):
    """OpenAPI Generator would require all alternatives, unless they have a limit and no type."""
    conditions = [one for schema in copy["components"]["schemas"].values() for one in schema.get("allOf", ())]
    assert {frozenset(one) for one in conditions} == {
        frozenset({"description"}),
        frozenset({"anyOf", "minProperties"}),
    }


async def test_copy_is_what_the_gateway_serves(gateway_url, copy):
    """They only differ in the version, and in test emails, which this template service cannot send."""
    async with client_of(gateway_url) as http:
        served = json.loads(as_copy((await http.get(DESCRIPTION)).json()))
    assert copy["paths"].keys() - served["paths"].keys() == {"/v1/templates/{template_id}/test"}, COMMAND
    for part, names in (("paths", served["paths"]), ("webhooks", served["webhooks"])):
        assert [name for name, one in names.items() if copy[part].get(name) != one] == [], COMMAND
    schemas = copy["components"]["schemas"]
    assert [name for name, one in served["components"]["schemas"].items() if schemas.get(name) != one] == []
    assert served["info"] == copy["info"]


async def test_a_name_means_one_type(gateway_url, places, copy):
    """Schemas of several services with the same name have the same fields, so one can stand for all."""
    whole = copy["components"]["schemas"]
    urls = [gateway_url + OF_GATEWAY, *(url + description for url, description, _ in places.values())]
    async with httpx.AsyncClient(timeout=TIMEOUT) as http:
        documents = [(await http.get(url)).json() for url in urls]
    for document in documents:
        for name, schema in document["components"]["schemas"].items():
            if name in whole:
                for key in ("properties", "enum"):
                    assert list(schema.get(key, ())) == list(whole[name].get(key, ())), name


async def test_credentials_of_the_inbox(gateway_url, copy):
    """Each operation below `/v1/inbox` rejects API keys, and accepts a token with the described scope."""
    operations = [one for one in operations_in(copy) if one.path.startswith("/v1/inbox")]
    assert {"stream", "preferences", "choices", "mutes"} <= {one.path.split("/")[-1] for one in operations}
    async with client_of(gateway_url) as http:

        async def status(operation, **wanted):
            headers = {}
            if wanted:
                token = (await http.post("/v1/tokens", json={"recipient": "reader", **wanted})).json()
                headers["Authorization"] = f"Bearer {token['access_token']}"
            path = operation.path.format(item_id="unknown")
            async with http.stream(operation.method, path, headers=headers) as answer:
                return answer.status_code

        for operation in operations:
            assert operation.security in ([{"recipient": ["inbox"]}], [{"recipient": ["preferences"]}])
            assert await status(operation) == httpx.codes.UNAUTHORIZED, str(operation)
            is_refused = await status(operation, preferences=False) == httpx.codes.FORBIDDEN
            assert is_refused == (operation.scopes == ["preferences"]), str(operation)
            found = await status(operation, preferences=True)
            assert str(found) in operation.spec["responses"].keys() - {"401", "403"}, str(operation)


@pytest.mark.parametrize(
    ("fields", "is_valid"),
    [
        (TO | TEMPLATE, True),
        ({"user_id": "17", "to": None} | CONTENT, True),
        ({"topic": "issue:17"} | TEMPLATE, False),
        (TO | {"content": CONTENT["content"]}, False),
        (TEMPLATE, False),
        (TO, False),
        ({"to": None} | TEMPLATE, False),
    ],
)
def test_required_alternatives(copy, fields, is_valid):
    """A notification needs a recipient, and a template or content with its category."""
    schema = {"$ref": "#/components/schemas/NotificationRequest", "components": copy["components"]}
    assert jsonschema_rs.is_valid(schema, fields) == is_valid

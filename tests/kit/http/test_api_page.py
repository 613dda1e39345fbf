"""The API description as a page."""

import re
import shlex
from html import unescape
from html.parser import HTMLParser

import httpx
import pytest

from tidings.kit.http.api_page.openapi import curl_of
from tidings.kit.http.api_page.page import page_of
from tidings.kit.http.api_page.shapes import describe_type, limits_of


class Links(HTMLParser):
    """The links, anchors and external resources of a page."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.targets: set[str] = set()
        self.places: list[str] = []
        self.loaded: set[str] = set()
        self.feed(page)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = {name: value or "" for name, value in attrs}
        self.places += [given["id"]] if "id" in given else []
        if tag == "a":
            self.targets.add(given["href"])
        elif tag in {"script", "img", "iframe", "link"} and not given.get("href", "").startswith("data:"):
            self.loaded.add(tag)


@pytest.fixture
async def page(client: httpx.AsyncClient) -> str:
    answer = await client.get("/schema")
    assert answer.headers["content-type"].startswith("text/html")
    assert "default-src 'none'" in answer.headers["content-security-policy"]
    return answer.text


async def test_page_shows_every_operation(client: httpx.AsyncClient, page: str) -> None:
    """Each operation has a path, a summary and a command."""
    document = (await client.get("/schema/openapi.json")).json()
    described = {
        operation["operationId"]
        for path, item in document["paths"].items()
        if not path.startswith("/schema")
        for operation in item.values()
    }
    assert described
    assert set(re.findall(r'<article id="([^"]+)">', page)) == described
    assert page.count('class="curl"') == len(described)


async def test_page_loads_nothing_else(page: str) -> None:
    """The page loads no script, image or style, and every link on it works."""
    links = Links(page)
    assert links.loaded == set()
    assert len(links.places) == len(set(links.places))
    assert links.targets - {f"#{place}" for place in links.places} == {"schema/openapi.json"}


def test_texts_of_description_are_escaped() -> None:
    """Texts in a description cannot become markup."""
    message = "<script>alert(1)</script> & `<b>`"
    operation = {"operationId": "a", "summary": message, "description": message, "responses": {}}
    document = {"info": {"title": message, "version": "1"}, "paths": {"/a": {"get": operation}}}
    page = page_of(document, json_url="schema/openapi.json")
    assert "<script>" not in page
    assert "<b>" not in page
    assert "&amp; <code>&lt;b&gt;</code>" in page


@pytest.mark.parametrize(
    ("words", "href"),
    [("[it](schema/users)", "schema/users"), ("[it](javascript:alert)", None), ('[it](a"b)', None)],
)
def test_links_of_description_stay_on_own_pages(words: str, href: str | None) -> None:
    """A link to one of our own pages works. All others stay text."""
    document = {"info": {"title": "it", "version": "1", "description": words}, "paths": {}}
    page = page_of(document, json_url="schema/openapi.json")
    assert (f'<a href="{href}">it</a>' in page) == (href is not None)


def test_command_works_in_a_shell() -> None:
    """Quotes in a body are kept by the shell, and values to fill in are variables."""
    body = '{"name": "O\'Neill $HOME"}'
    command = curl_of(
        "POST",
        "/users/{user_id}",
        credential="TIDINGS_API_KEY",
        query={"kind": "$KIND"},
        body=("application/json", body),
    ).replace("\\\n", "")
    assert shlex.split(command) == [
        *("curl", "-X", "POST", "$TIDINGS_URL/users/$USER_ID?kind=$KIND"),
        *("-H", "Authorization: Bearer $TIDINGS_API_KEY", "-H", "Content-Type: application/json"),
        *("--data-binary", body),
    ]
    assert curl_of("GET", "/health", credential=None, query={}, body=None) == 'curl "$TIDINGS_URL/health"'


@pytest.mark.parametrize(
    ("security", "shown"),
    [
        ([{"bearer": ["users:read"]}], "Bearer $TIDINGS_API_KEY"),
        ([{"session": []}], "Bearer $SESSION_TOKEN"),
        ([{}, {"bearer": ["metrics:read"]}], None),
    ],
)
def test_command_contains_the_right_credential(
    security: list[dict[str, list[str]]], shown: str | None
) -> None:
    """It is an API key if the operation accepts one, and none if it needs none."""
    page = page_of(_with_one(security), json_url="schema/openapi.json")
    assert (f"Authorization: {shown}" in unescape(page), "Bearer" in page) == (bool(shown), bool(shown))


def test_internal_operations_have_no_command() -> None:
    """There is no command for operations that only services may call."""
    page = page_of(_with_one([{"service": ["audit-log:read"]}]), json_url="schema/openapi.json")
    assert "<article" not in page


def test_each_titled_example_is_a_command() -> None:
    """Examples with a title are commands of their own. Of those without, only the first is shown."""
    examples = {
        "a": {"summary": "By email", "value": {"n": 1}},
        "b": {"summary": "By push", "value": {"n": 2}},
        "c": {"value": {"n": 3}},
    }
    body = {"content": {"application/json": {"examples": examples}}}
    operation = {"operationId": "a", "responses": {}, "requestBody": body}
    document = {"info": {"title": "it", "version": "1"}, "paths": {"/a": {"post": operation}}}
    page = unescape(page_of(document, json_url="schema/openapi.json"))
    assert page.count('class="curl"') == 2
    assert page.index("By email") < page.index('"n": 1') < page.index("By push") < page.index('"n": 2')


def _with_one(security: list[dict[str, list[str]]]) -> dict[str, object]:
    operation = {"operationId": "a", "responses": {}, "security": security}
    return {"info": {"title": "it", "version": "1"}, "paths": {"/a": {"get": operation}}}


@pytest.mark.parametrize(
    ("schema", "words"),
    [
        ({"type": "string"}, "string"),
        ({"type": "string", "format": "date-time"}, "date-time"),
        ({"oneOf": [{"$ref": "#/components/schemas/Channel"}, {"type": "null"}]}, "Channel or null"),
        (
            {"type": "array", "items": {"type": "array", "items": {"type": "integer"}}},
            "list of list of integer",
        ),
        ({"type": "object", "additionalProperties": {"type": "string"}}, "object of string"),
        ({"type": "object", "additionalProperties": {}}, "object"),
        ({"enum": ["a", 1]}, '"a" | 1'),
        ({}, "anything"),
    ],
)
def test_names_of_types(schema: dict[str, object], words: str) -> None:
    """Every schema has a short description."""
    assert "".join(part.text for part in describe_type(schema)) == words


def test_limits_of_values() -> None:
    """Limits are described in everyday words."""
    schema = {"minLength": 1, "maxLength": 255, "minItems": 1, "maxItems": 1, "maximum": 2_592_000}
    assert limits_of(schema) == ["1 to 255 characters", "exactly 1 item", "at most 2,592,000"]
    assert limits_of({"minLength": 2, "default": 5}) == ["at least 2 characters", "default 5"]


def test_pattern_is_explained_in_words() -> None:
    """Readers see what a text should look like. Patterns of other libraries stay unchanged."""
    assert limits_of({"pattern": r"^[0-9a-f]{12}(?!\n)$"}) == [
        "text of 12 hexadecimal digits, as the `group` of a dead letter has it"
    ]
    assert limits_of({"pattern": "a+"}) == ["matches a+"]

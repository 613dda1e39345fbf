"""Importing users in two formats, in batches, with a report on every line."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from typing import Any

import aiohttp
import asyncpg
import httpx
import msgspec
import pytest

from support.patience import patient
from support.ports import free_port
from support.postgres import PostgresNode
from support.servers import SERVICE_SECRET, create_database, provision
from support.serving import serving
from support.timeouts import TIMEOUT
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings

pytestmark = pytest.mark.expensive

AddUser = Callable[..., Awaitable[str]]
Event = dict[str, Any]

NDJSON = "application/x-ndjson"
CSV = "text/csv"


async def send(users: httpx.AsyncClient, body: bytes | str, media_type: str = NDJSON) -> list[Event]:
    answer = await users.post("/users/import", content=body, headers={"Content-Type": media_type})
    assert answer.status_code == 200, answer.text
    assert answer.headers["content-type"] == NDJSON
    return events_of(answer.content)


def events_of(content: bytes) -> list[Event]:
    return [msgspec.json.decode(line) for line in content.splitlines()]


def errors(events: list[Event]) -> list[tuple[int, str]]:
    return [(event["error"]["line"], event["error"]["field"]) for event in events if "error" in event]


def lines(*people: dict[str, Any]) -> bytes:
    return b"\n".join(msgspec.json.encode(person) for person in people)


async def find(users: httpx.AsyncClient, external_id: str) -> dict[str, Any]:
    (found,) = (await users.get("/users", params={"external_id": external_id})).json()["users"]
    assert isinstance(found, dict)
    return found


async def test_importing_new_and_known_users(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """For a known external id, omitted fields do not change, and attributes are merged."""
    user_id = await add_user(external_id="i-1", name="Ada", attributes={"plan": "free", "seats": 1})
    events = await send(
        users,
        lines(
            {"external_id": "i-1", "email": "ada@EXAMPLE.org", "name": None, "attributes": {"plan": "gold"}},
            {"external_id": "i-2", "name": "Grace", "locale": "en-us"},
            {"name": "No id", "email": "no-id@example.org"},
        ),
    )
    ada, grace = await find(users, "i-1"), await find(users, "i-2")

    counts = {"lines": 3, "created": 2, "updated": 1, "failed": 0}
    assert [one["warning"]["kind"] for one in events[:2]] == ["changed_addresses", "kept_values"]
    assert events[2:] == [
        {"progress": counts},
        {"summary": counts | {"adjustments": {"changed_addresses": 1, "kept_values": 1}}},
    ]
    assert (ada["id"], ada["name"], ada["email"]) == (user_id, "Ada", "ada@example.org")
    assert ada["attributes"] == {"plan": "gold", "seats": 1}
    assert (grace["name"], grace["locale"]) == ("Grace", "en-US")


async def test_invalid_lines_are_reported(users: httpx.AsyncClient) -> None:
    """Each error has its line, counted with empty ones, and its field. The others are stored."""
    body = b"\n".join(
        [
            b'{"external_id": "f-1"}',
            b"",
            b'{"external_id": "f-2", "email": "ada", "time_zone": "Mars/Olympus"}',
            b'{"external_id": 3.5}',
            b"{broken",
            b'{"external_id": "f-5", "surname": "L"}',
            b'{"external_id": "f-6", "name": "nul\\u0000"}',
            b'{"name": "\\x"}',
            b'["f-8"]',
            b'{"external_id": "f-9"}\r',
        ]
    )
    events = await send(users, body)
    assert errors(events) == [
        (3, "$.email"),
        (3, "$.time_zone"),
        (4, "$.external_id"),
        (5, "$"),
        (6, "$"),
        (7, "$.name"),
        (8, "$"),
        (9, "$"),
    ]
    assert all(event["error"]["message"] for event in events if "error" in event)
    assert events[-1] == {"summary": {"lines": 9, "created": 2, "updated": 0, "failed": 7}}
    assert (await find(users, "f-9"))["external_id"] == "f-9"


async def test_csv_from_spreadsheets(users: httpx.AsyncClient) -> None:
    """Byte-order marks, CRLF and quoted cells with line breaks are read. Empty cells are left out."""
    body = (
        "\ufeffexternal_id,name,email,attributes.plan,attributes.note\r\n"
        'c-1,"Lovelace, ""Ada""",ada@example.com,gold,"two\r\nlines"\r\n'
        "c-2,,,,\r\n"
        "\r\n"
        "c-4,,no address,,\r\n"
        "c-5,Grace,,,\r\n"
    )
    events = await send(users, body, "text/csv; charset=utf-8")
    first, second = await find(users, "c-1"), await find(users, "c-2")

    assert errors(events) == [(6, "$.email")]
    assert events[-1]["summary"] == {"lines": 4, "created": 3, "updated": 0, "failed": 1}
    assert (first["name"], first["email"]) == ('Lovelace, "Ada"', "ada@example.com")
    assert first["attributes"] == {"plan": "gold", "note": "two\r\nlines"}
    assert (second["name"], second["email"], second["attributes"]) == (None, None, {})


async def test_unreadable_file_is_rejected(users: httpx.AsyncClient) -> None:
    """With an unknown column or encoding, nothing is stored, and the response says what to do."""
    for body, line, message in (
        (b"external_id,nickname\nwhole-1,Ada\n", 1, "attributes.nickname"),
        ("external_id,name\nwhole-1,Ada\nwhole-2,Zo\u00eb\n".encode("cp1252"), 3, "charset=windows-1252"),
    ):
        answer = await users.post("/users/import", content=body, headers={"Content-Type": CSV})
        problem = answer.json()
        assert (answer.status_code, problem["code"]) == (422, "unreadable_import")
        assert problem["errors"][0]["message"].startswith(f"Line {line}: ")
        assert message in problem["detail"]
        assert (await users.get("/users", params={"external_id": "whole-1"})).json()["users"] == []


@pytest.mark.parametrize(
    ("body", "words"),
    [
        ("external_id,name\nx,Ada\n", "text/csv"),
        ('[\n {"name": "Ada"}\n]', "JSON array"),
        ("[" + '{"name": "Ada"},' * 5_000 + "{}]", "JSON array"),
    ],
    ids=["CSV", "array", "array in a long line"],
)
async def test_invalid_ndjson_is_rejected_as_a_whole(users: httpx.AsyncClient, body: str, words: str) -> None:
    """There is one error, not one for each line."""
    answer = await users.post("/users/import", content=body, headers={"Content-Type": NDJSON})
    assert (answer.status_code, answer.json()["code"]) == (422, "unreadable_import")
    assert words in answer.json()["detail"]


@pytest.mark.parametrize(
    ("media_type", "first", "row", "last"),
    [
        (CSV, "email,name", "{}@example.com,Ada", "zoe@example.com,Zo?"),
        (NDJSON, "", '{{"email": "{}@example.com"}}', '{"email": "zoe@example.com", "name": "Zo?"}'),
        ("application/json", "[", '"{}@example.com",', '{"email": "zoe@example.com", "name": "Zo?"}]'),
    ],
    ids=["CSV", "NDJSON", "JSON"],
)
@pytest.mark.parametrize(("encoding", "invalid"), [("utf-8", b"\xeb"), ("utf-16-le", b"\0\xd8")])
async def test_invalid_bytes_after_the_first_batch(
    users: httpx.AsyncClient,
    *,
    media_type: str,
    first: str,
    row: str,
    last: str,
    encoding: str,
    invalid: bytes,
) -> None:
    """In every format, the file is refused with that line, and the lines before it are not stored."""
    text = "\n".join([first, *(row.format(f"early-{number}") for number in range(600)), last])
    answer = await users.post(
        "/suppressions/import?reason=manual",
        content=text.encode(encoding).replace("?".encode(encoding), invalid),
        headers={"Content-Type": f"{media_type}; charset={encoding}"},
    )
    assert (answer.status_code, answer.json()["code"]) == (422, "unreadable_import")
    (fault,) = answer.json()["errors"]
    assert fault["message"].startswith(f"Line 602: This line is not in {encoding.upper()}")
    assert [one["parameter"] for one in fault["remedies"]] == ["charset"]
    assert "early-" not in (await users.get("/suppressions")).text


async def test_import_with_charset(users: httpx.AsyncClient) -> None:
    """A CSV file from Excel is read with its `charset`."""
    body = "external_id;name\r\nnamed-1;Zo\u00eb\r\n".encode("cp1252")
    events = await send(users, body, "text/csv; charset=windows-1252")
    assert events[-1]["summary"]["created"] == 1
    assert (await find(users, "named-1"))["name"] == "Zo\u00eb"


async def test_empty_import(users: httpx.AsyncClient) -> None:
    """An empty upload is not an error, but causes a warning."""
    for content, media_type in ((b"", NDJSON), (b"", CSV), (b"email\n", CSV)):
        first, last = await send(users, content, media_type)
        assert ("nothing was imported" in first["warning"]["message"], last["summary"]["lines"]) == (True, 0)


async def test_import_in_another_format(users: httpx.AsyncClient) -> None:
    """The error lists the supported formats."""
    answer = await users.post("/users/import", content=b"x", headers={"Content-Type": "application/json"})
    assert (answer.status_code, answer.json()["code"]) == (415, "unsupported_media_type")
    assert NDJSON in answer.json()["detail"]


async def test_too_long_line_in_import(users: httpx.AsyncClient) -> None:
    """A line over 64 KiB is reported by its number, and the others are stored."""
    long = b'{"name": "' + b"x" * 5_000_000
    events = await send(
        users, b'{"external_id": "long-1"}\n' + long + b'\n{"external_id": "long-3"}\n' + long
    )
    assert errors(events) == [(2, "$"), (4, "$")]
    assert "64 KiB" in events[0]["error"]["message"]
    assert events[-1]["summary"] == {"lines": 4, "created": 2, "updated": 0, "failed": 2}


async def test_import_over_the_size_limit(users: httpx.AsyncClient) -> None:
    """The file is refused, and none of its lines is stored."""
    line = b'{"email": "large@example.com", "attributes": {"note": "' + b"x" * 60_000 + b'"}}\n'

    async def upload() -> AsyncIterator[bytes]:
        for _ in range(1_200):
            yield line

    answer = await users.post("/users/import", content=upload(), headers={"Content-Type": NDJSON})
    assert (answer.status_code, "up to 64 MiB" in answer.text) == (413, True)
    assert (await users.get("/users", params={"email": "large@example.com"})).json()["users"] == []


async def test_user_on_two_lines(users: httpx.AsyncClient) -> None:
    """Later lines change earlier ones, in the same batch or another."""
    people = [
        {"external_id": f"twice-{number % 300}", "name": f"{number}"}
        | ({"locale": "en"} if number < 300 else {})
        for number in range(900)
    ]
    events = await send(users, lines(*people))
    assert [event["progress"]["lines"] for event in events if "progress" in event] == [500, 900]
    assert events[-1]["summary"].pop("adjustments") == {"merged_lines": 600}
    assert sum("warning" in event for event in events) == 100
    assert events[-1]["summary"] == {"lines": 900, "created": 300, "updated": 600, "failed": 0}
    last = await find(users, "twice-299")
    assert (last["name"], last["locale"]) == ("899", "en")


@pytest.mark.parametrize(("field", "form"), [("external_id", "crowd-{}"), ("email", "crowd-{}@example.com")])
async def test_concurrent_imports_of_the_same_users(users: httpx.AsyncClient, field: str, form: str) -> None:
    """Imports in different orders do not deadlock."""
    people = [{field: form.format(number)} for number in range(500)]
    orders = (people, people[::-1], people[250:] + people[:250])
    results = await asyncio.gather(*(send(users, lines(*order)) for order in orders))
    assert sum(events[-1]["summary"]["created"] for events in results) == 500
    assert sum(events[-1]["summary"]["updated"] for events in results) == 1_000


@pytest.mark.parametrize("row", [",\n", "ada@example.com,Ada\n"], ids=["empty", "filled"])
async def test_others_get_turns_while_rows_are_checked(users: httpx.AsyncClient, row: str) -> None:
    """An import pauses by time, even before it stores anything, and for rows that it ignores."""
    turns = []

    async def upload() -> AsyncIterator[bytes]:
        yield b"email,name\n" + row.encode() * 50_000 + b'"'
        asyncio.get_running_loop().call_soon(turns.append, "other")

    answer = await users.post("/users/import", content=upload(), headers={"Content-Type": CSV})
    assert (answer.status_code, turns) == (422, ["other"])


async def test_import_with_too_many_lines(
    users_settings: UsersSettings, service_token: Callable[..., str]
) -> None:
    """100,000 lines are read. A client that sends all before it reads still gets the response."""
    async with open_app(users_settings, background=False) as app, serving(app, free_port()) as url:
        headers = {"Authorization": f"Bearer {service_token('users')}"}
        async with httpx.AsyncClient(base_url=url, headers=headers, timeout=TIMEOUT) as users:
            events = await send(users, b"1\n" * 150_000)
    assert [line for line, _ in errors(events)] == list(range(1, 100_002))
    assert "up to 100,000 rows" in events[-2]["error"]["message"]
    assert events[-1]["summary"] == {"lines": 100_000, "created": 0, "updated": 0, "failed": 100_000}


async def test_database_fails_during_import(
    postgres: PostgresNode, valkey_url: str, service_token: Callable[..., str]
) -> None:
    """Earlier batches are stored, and the error names the first line that is not."""
    database_url = await provision(await create_database(postgres.admin_dsn), "users")
    settings = patient(
        UsersSettings,
        port=0,
        service_secret=SERVICE_SECRET,
        database_url=database_url,
        cache_url=valkey_url,
    )
    content = lines(*({"external_id": f"c-{number}"} for number in range(1_001)))
    headers = {"Authorization": f"Bearer {service_token('users')}", "Content-Type": NDJSON}
    async with (
        asyncio.timeout(TIMEOUT),
        open_app(settings, background=False) as app,
        serving(app, free_port()) as url,
        aiohttp.ClientSession(headers=headers) as session,
    ):
        # The second batch waits for this user, so the database fails between the first and the second.
        blocker = await asyncpg.connect(database_url)
        await blocker.execute(
            "begin; insert into users.users (id, external_id) values (gen_random_uuid(), 'c-500')"
        )
        async with session.post(f"{url}/users/import", data=content) as answer:
            events = events_of(await answer.content.readline())
            postgres.kill()
            blocker.terminate()
            events += events_of(await answer.read())
    assert [list(event) for event in events] == [["progress"], ["error"], ["summary"]]
    assert errors(events) == [(501, "$")]
    assert "not imported" in events[1]["error"]["message"]
    assert events[-1]["summary"] == {"lines": 500, "created": 500, "updated": 0, "failed": 0}


@pytest.fixture
def postgres() -> Iterator[PostgresNode]:
    """A PostgreSQL server that this test can kill."""
    node = PostgresNode()
    node.start()
    yield node
    node.remove()

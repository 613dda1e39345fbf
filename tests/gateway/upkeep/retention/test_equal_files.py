"""Equal files of one API key are stored once, and deleted with their last use."""

import asyncio
import secrets
from base64 import b64encode
from collections.abc import AsyncIterator
from datetime import timedelta
from typing import Any
from uuid import UUID

import pytest

from gateway.conftest import Gateway, NewBody, OpenGateway
from gateway.keys import add_key
from gateway.upkeep.retention.stored import Stored, days_ago, storing
from gateway.upkeep.retention.test_erasures import apply_erasures, erase
from support.file_server import FileServer, attaching, stored_files
from support.locks import until_waiting
from support.polling import eventually
from support.world import World, fresh_address
from tidings.gateway.notifications.redaction import redact
from tidings.kit.ids import now

TERMS = b"Our terms"
USE = "insert into attachment_uses select $1, id from attachments where content = $2"


@pytest.fixture
async def gateway(opened: OpenGateway) -> AsyncIterator[Gateway]:
    """A gateway on this test's database."""
    async with opened() as client:
        yield client


@pytest.fixture
async def other(database_url: str) -> AsyncIterator[Stored]:
    """A second connection, for the transactions of another gateway."""
    async with storing(database_url) as stored:
        yield stored


def inline(*contents: bytes, filename: str = "terms.pdf") -> dict[str, Any]:
    return {"attachments": [{"filename": filename, "content": b64encode(one).decode()} for one in contents]}


async def schedule(gateway: Gateway, body: dict[str, Any], **options: Any) -> str:
    """Accept a notification that waits, so that an erasure needs no worker."""
    later = {"send_at": (now() + timedelta(days=1)).isoformat()}
    response = await gateway.post("/v1/notifications", json=body | later, **options)
    assert response.status_code == 202, response.text
    return response.json()["id"]


async def copies_of(stored: Stored, content: bytes) -> int:
    return await stored.connection.fetchval("select count(*) from attachments where content = $1", content)


@pytest.mark.expensive
async def test_concurrent_requests_share_their_files(
    *, gateway: Gateway, opened: OpenGateway, stored: Stored, files: FileServer, new_body: NewBody
) -> None:
    """Two gateways store each new file once, as `content` or by `url`, and in whichever order it comes."""
    contents = [secrets.token_bytes(100_000) for _ in range(3)]
    orders = [contents, contents[::-1]] * 6
    bodies = [new_body(email=inline(*one)) for one in orders]
    bodies += [new_body(email=inline(*one), replace_key=secrets.token_hex()) for one in orders]
    bodies += [new_body(email=attaching(*map(files.add, one))) for one in orders]
    async with opened() as second:
        sends = (schedule(second if index % 3 else gateway, one) for index, one in enumerate(bodies))
        ids = await asyncio.gather(*sends)
    assert [await stored_files(stored.connection, one) for one in ids] == orders * 3
    assert await stored.count("attachments") == len(contents)


async def test_request_waits_for_no_other_use(gateway: Gateway, other: Stored, new_body: NewBody) -> None:
    """It is accepted while another transaction adds one use of its file, and removes another."""
    first, _ = [await schedule(gateway, new_body(email=inline(TERMS))) for _ in range(2)]
    plain = await schedule(gateway, new_body())
    async with other.connection.transaction():
        await other.connection.execute(USE, plain, TERMS)
        await redact(other.connection, [UUID(first)], erased=True)
        await schedule(gateway, new_body(email=inline(TERMS)))


async def test_keys_share_no_files(
    gateway: Gateway, stored: Stored, files: FileServer, new_body: NewBody
) -> None:
    """Each key has its own copy, so the time of a response reveals nothing about another key."""
    for _ in range(2):
        headers = {"Authorization": f"Bearer {await add_key(stored.connection, 'notifications:write')}"}
        for email in (inline(TERMS), attaching(files.add(TERMS))):
            await schedule(gateway, new_body(email=email), headers=headers)
    assert await copies_of(stored, TERMS) == 2


async def test_erasure_deletes_a_file_with_its_last_use(
    gateway: Gateway, stored: Stored, world: World, new_body: NewBody
) -> None:
    """Until then the file stays, but without the name that it had for the erased user."""
    ada, bob = [await world.add_user(email=fresh_address()) for _ in range(2)]
    await schedule(gateway, new_body(user_id=ada, email=inline(TERMS, filename="for-ada.pdf")))
    to_bob = await schedule(gateway, new_body(user_id=bob, email=inline(TERMS)))
    await erase(world, ada)
    await apply_erasures(gateway)
    assert await stored_files(stored.connection, to_bob) == [TERMS]
    assert "for-ada" not in await stored.connection.fetchval("select a::text from attachments a")
    await erase(world, bob)
    await apply_erasures(gateway)
    assert await copies_of(stored, TERMS) == 0


async def test_last_two_uses_end_together(
    gateway: Gateway, stored: Stored, other: Stored, new_body: NewBody
) -> None:
    """The file is deleted, although each transaction began while the other use existed."""
    first, second = [UUID(await schedule(gateway, new_body(email=inline(TERMS)))) for _ in range(2)]
    async with other.connection.transaction():
        await redact(other.connection, [first], erased=True)
        removal = asyncio.create_task(redact(stored.connection, [second], erased=True))
        await until_waiting(other.connection, "attachment_uses")
    await removal
    assert await copies_of(stored, TERMS) == 0


async def test_new_use_precedes_the_erasure(
    gateway: Gateway, other: Stored, world: World, new_body: NewBody
) -> None:
    """The file stays for a request that commits while its only other use is erased."""
    ada = await world.add_user(email=fresh_address())
    await schedule(gateway, new_body(user_id=ada, email=inline(TERMS)))
    plain = await schedule(gateway, new_body())
    await erase(world, ada)
    async with other.connection.transaction():
        await other.connection.execute(USE, plain, TERMS)
        erasure = asyncio.create_task(apply_erasures(gateway))
        await until_waiting(other.connection, "attachment_uses")
    await erasure
    assert await other.connection.fetchval("select notification_id::text from attachment_uses") == plain
    assert await copies_of(other, TERMS) == 1


@pytest.mark.parametrize("form", ["content", "url"])
async def test_erasure_precedes_the_new_use(
    *, gateway: Gateway, other: Stored, files: FileServer, new_body: NewBody, form: str
) -> None:
    """A request that arrives while its file is being deleted stores the file again."""
    email = inline(TERMS) if form == "content" else attaching(files.add(TERMS))
    first = await schedule(gateway, new_body(email=email))
    async with other.connection.transaction():
        await redact(other.connection, [UUID(first)], erased=True)
        second = asyncio.create_task(schedule(gateway, new_body(email=email)))
        await until_waiting(other.connection, "from attachments")
    assert await stored_files(other.connection, await second) == [TERMS]


async def test_erasure_between_download_and_commit(
    gateway: Gateway, stored: Stored, files: FileServer, new_body: NewBody
) -> None:
    """The request is not accepted without its file. It gets a 503, and its retry has the file."""
    terms, slow = files.add(TERMS), files.add(b"slow", hangs=True)
    first = await schedule(gateway, new_body(email=attaching(terms)))
    body = new_body(email=attaching(terms, slow))
    read_locker = "select xmax::text from attachments"
    before = await stored.connection.fetchval(read_locker)
    request = asyncio.create_task(gateway.post("/v1/notifications", json=body))

    async def has_found_the_file() -> bool:
        return await stored.connection.fetchval(read_locker) != before

    await eventually(has_found_the_file)
    await redact(stored.connection, [UUID(first)], erased=True)
    slow.ready.set()
    refused = await request
    assert (refused.status_code, refused.json()["code"]) == (503, "attachment_unavailable")
    assert await stored_files(stored.connection, await schedule(gateway, body)) == [TERMS, b"slow"]


async def test_retention_deletes_a_file_with_its_last_use(gateway: Gateway, stored: Stored) -> None:
    """The uses of deleted notifications do not pile up while a younger notification keeps their file."""
    old = await stored.notification(days_ago(200))
    waiting = await stored.notification(days_ago(150), status="parked")
    file = await stored.connection.fetchval("select id from attachments where notification_id = $1", old)
    uses = "insert into attachment_uses select unnest($1::uuid[]), $2"
    await stored.connection.execute(uses, [old, waiting], file)
    await gateway.run("retention")
    left = await stored.connection.fetch("select notification_id, attachment_id from attachment_uses")
    assert list(map(tuple, left)) == [(waiting, file)]
    await stored.connection.execute("update notifications set status = 'sent' where id = $1", waiting)
    await gateway.run("retention")
    assert await stored.count("attachments") == 0

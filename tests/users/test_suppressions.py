"""The suppression list: its entries, their expiry, and the effect of successful sends."""

import asyncio
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import UUID, uuid4

import asyncpg
import httpx
import msgspec
import pytest

from support.servers import ValkeyNode, client_of
from tidings.contracts.users import SuppressionReason
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings
from users.conftest import fresh_phone

AddUser = Callable[..., Awaitable[str]]


def fresh_address() -> str:
    return f"{uuid4().hex}@example.com"


BY_ADDRESS = pytest.mark.parametrize(
    ("field", "fresh"), [("email", fresh_address), ("phone", fresh_phone)], ids=["email", "phone"]
)


def soon(**delta: float) -> str:
    return (datetime.now(UTC) + timedelta(**delta)).isoformat()


async def suppress(users: httpx.AsyncClient, **fields: object) -> dict[str, Any]:
    answer = await users.post("/suppressions", json={"reason": "manual", **fields})
    assert answer.status_code in {200, 201}, answer.text
    found: dict[str, Any] = answer.json()
    return found


async def listed(users: httpx.AsyncClient, **params: str | int | bool) -> list[dict[str, Any]]:
    answer = await users.get("/suppressions", params=params)
    assert answer.status_code == 200, answer.text
    found: list[dict[str, Any]] = answer.json()["suppressions"]
    return found


async def expire(database_url: str, entry_id: str) -> None:
    """Let an entry expire."""
    connection = await asyncpg.connect(database_url)
    for table in ("suppressions", "suppressed_phones"):
        statement = f"update users.{table} set expires_at = now() where id = $1"  # noqa: S608 - two of ours
        await connection.execute(statement, entry_id)
    await connection.close()


async def why_suppressed(users: httpx.AsyncClient, user_id: str, field: str = "email") -> str | None:
    answer = await users.get(f"/users/{user_id}/contact")
    reason: str | None = answer.json()[f"{field}_suppressed"]
    return reason


@BY_ADDRESS
async def test_adding_an_address(users: httpx.AsyncClient, field: str, fresh: Callable[[], str]) -> None:
    """The list contains the entry as it was sent, with an id and a date."""
    body = {field: fresh(), "reason": "complaint", "source": "feedback loop"}
    answer = await users.post("/suppressions", json=body)
    entry = answer.json()
    assert answer.status_code == 201
    assert body.items() <= entry.items()
    assert UUID(entry["id"]).version == 7
    assert (entry["token"], entry["expires_at"]) == (None, None)
    assert await listed(users, **{field: body[field]}) == [entry]


@pytest.mark.parametrize("reason", list(SuppressionReason))
async def test_expiry_depends_on_reason(users: httpx.AsyncClient, reason: SuppressionReason) -> None:
    """Presumably dead addresses expire after 30 days; choices of recipients never do."""
    entry = await suppress(users, phone=fresh_phone(), reason=reason)
    if reason in {SuppressionReason.HARD_BOUNCE, SuppressionReason.INVALID}:
        lifetime = datetime.fromisoformat(entry["expires_at"]) - datetime.fromisoformat(entry["created_at"])
        assert timedelta(days=30, minutes=-1) < lifetime < timedelta(days=30, minutes=1)
    else:
        assert entry["expires_at"] is None


@pytest.mark.parametrize(
    ("first", "second", "kept"),
    [
        ({"days": 2}, {"days": 9}, {"days": 9}),
        ({"days": 9}, {"days": 2}, {"days": 9}),
        ({"days": 2}, None, None),
        (None, {"days": 2}, None),
    ],
)
async def test_later_expiry_counts(
    users: httpx.AsyncClient,
    first: dict[str, float] | None,
    second: dict[str, float] | None,
    kept: dict[str, float] | None,
) -> None:
    """Adding the same address and reason again keeps the entry, with the later expiry."""
    address = fresh_address()
    given = [soon(**delta) if delta else None for delta in (first, second)]
    answers = [
        await users.post("/suppressions", json={"email": address, "reason": "manual", "expires_at": moment})
        for moment in given
    ]
    before, after = (answer.json() for answer in answers)
    assert [answer.status_code for answer in answers] == [201, 200]
    assert after["id"] == before["id"]
    if kept is None:
        assert after["expires_at"] is None
    else:
        assert datetime.fromisoformat(after["expires_at"]) == max(
            datetime.fromisoformat(moment) for moment in given if moment
        )


@pytest.mark.parametrize(
    ("stored", "asked"),
    [
        ("Ada.{}@Example.COM", "ada.{}@example.com"),
        ("ada.{}@example.com", "ADA.{}@EXAMPLE.com"),
        ("ada.{}@bücher.example", "ada.{}@xn--bcher-kva.example"),
        ("ada.{}@XN--BCHER-KVA.example", "Ada.{}@Bücher.example"),
        ("ada.{}@bu\u0308cher.example", "ada.{}@b\u00fccher.example"),
    ],
)
async def test_spellings_of_a_suppressed_address(
    users: httpx.AsyncClient, add_user: AddUser, stored: str, asked: str
) -> None:
    """Case, punycode and Unicode are the same address in the list, in contacts and for successes."""
    unique = uuid4().hex
    stored, asked = stored.format(unique), asked.format(unique)
    user_id = await add_user(email=asked)
    entry = await suppress(users, email=stored, reason="hard_bounce")
    assert [found["id"] for found in await listed(users, email=asked)] == [entry["id"]]
    assert await why_suppressed(users, user_id) == "hard_bounce"
    await users.post("/suppressions/success", json={"email": asked})
    assert await listed(users, email=stored) == []


async def test_spellings_of_a_suppressed_phone(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Spaces and hyphens do not matter, nor does a plus sign that became a space in the query string."""
    phone = fresh_phone()
    spelled = f"+44 (0){phone[3:7]}-{phone[7:]}"
    user_id = await add_user(phone=phone)
    entry = await suppress(users, phone=spelled, reason="stopped")
    answers = [await users.get(f"/suppressions?phone={one}") for one in (phone, phone.replace("+", "%2B"))]
    assert [answer.json()["suppressions"] for answer in answers] == [[entry]] * 2
    assert await why_suppressed(users, user_id, "phone") == "stopped"


async def test_spellings_of_a_token(users: httpx.AsyncClient) -> None:
    """An APNs token in capital letters, or with white space, is the same entry."""
    token = uuid4().hex
    first, *others = [await suppress(users, token=one) for one in (token, token.upper(), f" {token}\n")]
    assert [first["id"]] * 2 == [one["id"] for one in others]
    assert [found["token"] for found in await listed(users, token=token.upper())] == [token]


async def test_suppressing_the_longest_token(users: httpx.AsyncClient) -> None:
    """It is added and found, although it is too long for an index entry."""
    token = uuid4().hex * 128
    first = await suppress(users, token=token)
    again = await suppress(users, token=token)
    assert first["token"] == token
    assert again["id"] == first["id"]
    assert [found["id"] for found in await listed(users, token=token)] == [first["id"]]


async def test_suppression_updates_cached_contacts(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A cached contact changes when its address or device is added to the list or removed."""
    address, phone, token = fresh_address(), fresh_phone(), uuid4().hex.upper()
    user_id = await add_user(email=address, phone=phone)
    await users.post(f"/users/{user_id}/tokens", json={"provider": "fcm", "token": token})

    async def contact() -> tuple[str | None, str | None, int]:
        found = (await users.get(f"/users/{user_id}/contact")).json()
        return found["email_suppressed"], found["phone_suppressed"], len(found["tokens"])

    seen, entries = [await contact()], []
    for named in ({"email": address}, {"phone": phone}, {"token": token}):
        entries.append(await suppress(users, **named))
        seen.append(await contact())
    assert seen == [(None, None, 1), ("manual", None, 1), ("manual", "manual", 1), ("manual", "manual", 0)]
    for entry in entries:
        await users.delete(f"/suppressions/{entry['id']}")
        seen.append(await contact())
    assert seen[4:] == [(None, "manual", 0), (None, None, 0), (None, None, 1)]


@BY_ADDRESS
async def test_successful_send_removes_entries(
    users: httpx.AsyncClient, add_user: AddUser, field: str, fresh: Callable[[], str]
) -> None:
    """It disproves bounces and invalid addresses, but not the choice of a recipient."""
    named = {field: fresh()}
    user_id = await add_user(**named)
    reasons = [one for one in SuppressionReason if field == "phone" or one is not SuppressionReason.STOPPED]
    for reason in reasons:
        await suppress(users, **named, reason=reason)
    answers = [await users.post("/suppressions/success", json=named) for _ in range(2)]
    assert [answer.status_code for answer in answers] == [204, 204]
    kept = {entry["reason"] for entry in await listed(users, **named)}
    assert kept == {*reasons} - {"hard_bounce", "invalid"}
    assert await why_suppressed(users, user_id, field) == ("stopped" if field == "phone" else "complaint")


@BY_ADDRESS
async def test_expired_entries(
    users: httpx.AsyncClient, module_database: str, field: str, fresh: Callable[[], str]
) -> None:
    """An expired entry is only listed on request, and the address can be added again."""
    named = {field: fresh()}
    first = await suppress(users, **named, expires_at=soon(days=1), source="first")
    await expire(module_database, first["id"])
    assert await listed(users, **named) == []
    assert [entry["id"] for entry in await listed(users, **named, expired=True)] == [first["id"]]
    answer = await users.post("/suppressions", json={**named, "reason": "manual", "source": "second"})
    assert answer.status_code == 201
    assert await listed(users, **named) == [answer.json()]
    assert answer.json()["source"] == "second"
    assert answer.json()["expires_at"] is None


async def test_deleting_an_entry_twice(users: httpx.AsyncClient) -> None:
    """Deleting an entry that does not exist is not an error; only an invalid id is a 404."""
    entry = await suppress(users, email=fresh_address())
    ids = [entry["id"], entry["id"], str(uuid4()), "no-uuid"]
    answers = [await users.delete(f"/suppressions/{one}") for one in ids]
    assert [answer.status_code for answer in answers] == [204, 204, 204, 404]
    assert answers[-1].json()["code"] == "unknown_suppression"


async def test_pages_of_suppressions(users: httpx.AsyncClient) -> None:
    """Pages are sorted newest first, can be filtered by reason, and contain each entry once."""
    named = [{"phone": fresh_phone()} if number % 2 else {"email": fresh_address()} for number in range(5)]
    added = [await suppress(users, **one, reason="unsubscribe") for one in named]
    seen: list[str] = []
    params: dict[str, str | int] = {"reason": "unsubscribe", "limit": 2}
    while True:
        page = (await users.get("/suppressions", params=params)).json()
        assert {entry["reason"] for entry in page["suppressions"]} <= {"unsubscribe"}
        seen += [entry["id"] for entry in page["suppressions"]]
        if page["next_cursor"] is None:
            break
        params["cursor"] = page["next_cursor"]
    assert seen[:5] == [entry["id"] for entry in reversed(added)]
    assert len(seen) == len(set(seen))


@pytest.mark.parametrize(
    ("entry", "fields"),
    [
        ({"reason": "manual"}, ["$"]),
        ({"reason": "manual", "email": "ada@example.com", "token": "t"}, ["$"]),
        ({"reason": "manual", "email": "ada@example.com", "phone": "+447900900123"}, ["$"]),
        ({"reason": "stopped", "email": "ada@example.com"}, ["$.reason"]),
        ({"reason": "manual", "phone": "07900 900123"}, ["$.phone"]),
        ({"reason": "manual", "email": "ada"}, ["$.email"]),
        ({"reason": "manual", "token": ""}, ["$.token"]),
        ({"reason": "manual", "token": "nul\0", "source": "\0"}, ["$.token", "$.source"]),
        ({"reason": "manual", "token": "t" * 4097}, ["$.token"]),
        ({"reason": "bored", "token": "t"}, ["$.reason"]),
        ({"token": "t"}, ["$.reason"]),
        ({"reason": "manual", "token": "t", "expires_at": "2020-01-01T00:00:00Z"}, ["$.expires_at"]),
        ({"reason": "manual", "token": "t", "expires_at": "2090-01-01T00:00:00"}, ["$.expires_at"]),
        ({"reason": "manual", "token": "t", "expires_at": "9999-12-31T23:59:59-12:00"}, ["$.expires_at"]),
        ({"reason": "manual", "token": "t", "expires_at": "0001-01-01T00:00:00+12:00"}, ["$.expires_at"]),
    ],
)
async def test_invalid_suppressions(
    users: httpx.AsyncClient, entry: dict[str, Any], fields: list[str]
) -> None:
    """Each error is a 422 that names the field."""
    answer = await users.post("/suppressions", json=entry)
    assert answer.status_code == 422, answer.text
    assert [fault["field"] for fault in answer.json()["errors"]] == fields


@pytest.mark.parametrize(
    ("query", "status", "code"),
    [
        ("email=ada", 422, "invalid_request"),
        ("email=%00", 422, "invalid_request"),
        ("reason=bored", 422, "invalid_request"),
        ("expired=maybe", 422, "invalid_request"),
    ],
)
async def test_invalid_filters_for_suppressions(
    users: httpx.AsyncClient, query: str, status: int, code: str
) -> None:
    """They are rejected, because an empty list would be misleading."""
    answer = await users.get(f"/suppressions?{query}")
    assert (answer.status_code, answer.json()["code"]) == (status, code)


@pytest.mark.parametrize("query", ["token=%00", "token=%ff", f"token={'t' * 4096}"])
async def test_searching_an_impossible_token(users: httpx.AsyncClient, query: str) -> None:
    """A token that could not be stored is simply not on the list."""
    answer = await users.get(f"/suppressions?{query}")
    assert (answer.status_code, answer.json()["suppressions"]) == (200, [])


async def test_concurrent_reports_create_one_entry(users: httpx.AsyncClient) -> None:
    """If several workers report the same bounce, there is one entry with the latest expiry."""
    address = fresh_address()
    expiries = [soon(days=days) for days in range(1, 9)]
    answers = await asyncio.gather(
        *(
            users.post("/suppressions", json={"email": address, "reason": "manual", "expires_at": moment})
            for moment in expiries
        )
    )
    (entry,) = await listed(users, email=address)
    assert sorted(answer.status_code for answer in answers) == [200] * 7 + [201]
    assert {answer.json()["id"] for answer in answers} == {entry["id"]}
    assert datetime.fromisoformat(entry["expires_at"]) == datetime.fromisoformat(expiries[-1])


async def test_concurrent_bounce_and_success(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """In either order, the contact and the list agree."""
    address = fresh_address()
    user_id = await add_user(email=address)
    for _ in range(5):
        await asyncio.gather(
            suppress(users, email=address, reason="invalid"),
            users.post("/suppressions/success", json={"email": address}),
            users.get(f"/users/{user_id}/contact"),
        )
        on_list = bool(await listed(users, email=address))
        assert (await why_suppressed(users, user_id) is not None) == on_list


async def test_suppression_while_redis_is_down(
    users_settings: UsersSettings, service_token: Callable[..., str], add_user: AddUser
) -> None:
    """The next look-up still includes the new entry."""
    valkey = ValkeyNode()
    settings = msgspec.structs.replace(users_settings, cache_url=valkey.url)
    address = fresh_address()
    user_id = await add_user(email=address)
    try:
        async with (
            open_app(settings, background=False) as app,
            client_of(app, service_token("users")) as client,
        ):
            assert await why_suppressed(client, user_id) is None
            valkey.stop()
            await suppress(client, email=address, reason="complaint")
            assert await why_suppressed(client, user_id) == "complaint"
    finally:
        valkey.stop()


async def test_checking_several_addresses(users: httpx.AsyncClient, module_database: str) -> None:
    """The given addresses with a valid entry are returned, in their original spelling."""
    bounced, expired, unknown = fresh_address(), fresh_address(), fresh_address()
    await suppress(users, email=bounced, reason="hard_bounce")
    entry = await suppress(users, email=expired, expires_at=soon(days=1))
    phone = fresh_phone()
    spelled = f"+44 {phone[3:]}"
    await suppress(users, phone=phone)
    asked = {"emails": [bounced.upper(), expired, unknown], "phones": [spelled, fresh_phone(), "07900"]}
    before = await users.post("/suppressions/check", json=asked)
    await expire(module_database, entry["id"])
    after = await users.post("/suppressions/check", json=asked)
    assert sorted(before.json()["suppressed"]) == sorted([bounced.upper(), expired, spelled])
    assert sorted(after.json()["suppressed"]) == sorted([bounced.upper(), spelled])


async def test_reading_a_suppression(users: httpx.AsyncClient) -> None:
    """It has the same fields as in the list. A deleted one is not found."""
    entry = await suppress(users, email=fresh_address())
    path = f"/suppressions/{entry['id']}"
    assert (await users.get(path)).json() == entry
    await users.delete(path)
    assert (await users.get(path)).json()["code"] == "unknown_suppression"


async def test_deleted_suppression_is_audited_with_reason(users: httpx.AsyncClient) -> None:
    """The reason is the caller's text, which must not contain an address."""
    path = f"/suppressions/{(await suppress(users, phone=fresh_phone()))['id']}"
    refused = await users.delete(path, params={"why": "ada@example.com asked"})
    assert refused.status_code == httpx.codes.UNPROCESSABLE_ENTITY
    await users.delete(path, params={"why": "The mailbox works again"})
    log = (await users.get("/audit-log", params={"subject": path.rpartition("/")[2]})).json()
    assert log["entries"][0]["detail"] == {
        "reason": "manual",
        "of": "phone",
        "why": "The mailbox works again",
    }

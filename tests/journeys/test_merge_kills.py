"""Services and PostgreSQL are killed during merges and an erasure, and nothing is lost or misdirected."""

import asyncio
import json
import os
import random
import secrets
import signal
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Any

import httpx
import pytest

from support.commands import folder_for_homes
from support.polling import eventually
from support.postgres import PostgresNode
from support.servers import ValkeyNode, create_database
from support.stack import QUICK_RETRIES, Stack
from tidings.contracts.codes import Status

pytestmark = [pytest.mark.journey, pytest.mark.long]

PEOPLE = 500
"""Each person has three accounts, and so needs two merges."""
CALLERS = 6
VICTIMS = ["users", "gateway", "inbox"] * 3 + ["postgresql"] * 2
SETTINGS = {
    **QUICK_RETRIES,
    "TIDINGS_GATEWAY_LIMIT_REQUESTS_PER_SECOND": "100000",
    "TIDINGS_GATEWAY_LIMIT_NOTIFICATIONS_PER_MINUTE": "100000",
}


@dataclass(frozen=True)
class Person:
    """The account `first` is merged into `second`, and at the same time `second` into `remaining`."""

    first: str
    second: str
    remaining: str
    opts_out: str | None
    """`before` or `during` the merges."""

    @property
    def accounts(self) -> tuple[str, str, str]:
        """The three external ids."""
        return self.first, self.second, self.remaining


@pytest.fixture
def postgres_node() -> Iterator[PostgresNode]:
    """A server that no other test uses, and that keeps its commits if it is killed."""
    node = PostgresNode(durable=True)
    try:
        node.start()
        yield node
    finally:
        node.remove()


@pytest.fixture
def cache() -> Iterator[ValkeyNode]:
    """A Valkey server that no other test uses."""
    node = ValkeyNode(hz="1")
    yield node
    node.stop()


@pytest.fixture
async def own_stack(postgres_node: PostgresNode, cache: ValkeyNode) -> AsyncIterator[Stack]:
    """A system whose database, which is also its broker, the test can kill."""
    options = {"database": await create_database(postgres_node.admin_dsn), "cache": cache.url}
    with folder_for_homes() as folder:
        stack = await Stack.start(folder / "home", env=SETTINGS, options=options)
        yield stack
        await stack.stop()


async def call(stack: Stack, method: str, path: str, body: object = None) -> dict[str, Any]:
    """Repeat a request during an outage, as a caller should. Any other error fails the test."""
    result: dict[str, Any] = {}

    async def is_answered() -> bool:
        try:
            response = await stack.http.request(method, f"{stack.gateway}/v1{path}", json=body)
        except httpx.TransportError:
            return False
        if response.status_code == httpx.codes.SERVICE_UNAVAILABLE:
            return False
        assert response.is_success, response.text
        result.update(response.json())
        return True

    await eventually(is_answered)
    return result


async def for_each(people: Iterable[Person], step: Callable[[Person], Awaitable[None]]) -> None:
    waiting = iter(people)

    async def run_caller() -> None:
        for person in waiting:
            await step(person)

    async with asyncio.TaskGroup() as callers:
        for _ in range(CALLERS):
            callers.create_task(run_caller())


def notification(account: str, channel: str) -> dict[str, object]:
    """A request whose subject or title is the external id that it is sent to."""
    content = {"subject": account, "text": "News"} if channel == "email" else {"title": account}
    return {
        "request_id": f"{account}-{channel}",
        "user_id": account,
        "channel": channel,
        "category": "general",
        "content": {channel: content},
    }


async def opt_out(stack: Stack, person: Person, moment: str) -> None:
    if person.opts_out == moment:
        await call(stack, "PATCH", f"/users/{person.first}/preferences?by=recipient", {"email": False})


async def store_people(stack: Stack, people: list[Person]) -> None:
    """Store the accounts, with the notifications and opt-outs from before the merges."""
    accounts = [account for person in people for account in person.accounts]
    lines = "\n".join(json.dumps({"external_id": one, "email": f"{one}@example.com"}) for one in accounts)
    headers = {"Content-Type": "application/x-ndjson"}
    (
        await stack.http.post(f"{stack.gateway}/v1/users/import", content=lines, headers=headers)
    ).raise_for_status()
    for batch in (
        [notification(one.first, "email") for one in people],
        [notification(one.first, "inbox") for one in people],
        [notification(one.remaining, "inbox") for one in people],
    ):
        assert (await call(stack, "POST", "/notifications/batch", {"notifications": batch}))[
            "accepted"
        ] == PEOPLE
    await for_each(people, lambda person: opt_out(stack, person, "before"))


async def merge_with_kills(
    stack: Stack, postgres: PostgresNode, people: list[Person], kills: dict[Person, str]
) -> None:
    """One caller kills a process, while the others are in the middle of their merges."""
    restarting = asyncio.Lock()

    async def kill(victim: str) -> None:
        async with restarting:
            if victim == "postgresql":
                await asyncio.to_thread(postgres.kill)
                await asyncio.to_thread(postgres.start)
            else:
                await stack.restart(victim)

    async def merge(person: Person) -> None:
        if person in kills:
            await kill(kills[person])
        await asyncio.gather(
            call(stack, "POST", "/notifications", notification(person.second, "inbox")),
            call(stack, "POST", f"/users/{person.second}/merge", {"from": person.first}),
            call(stack, "POST", f"/users/{person.remaining}/merge", {"from": person.second}),
            opt_out(stack, person, "during"),
        )

    await for_each(people, merge)


async def are_all_finished(stack: Stack) -> bool:
    unfinished = "&".join(f"status={status}" for status in Status if not status.settled)
    return not (await call(stack, "GET", f"/notifications?limit=1&{unfinished}"))["notifications"]


async def check_person(stack: Stack, person: Person) -> None:
    user = await call(stack, "GET", f"/users/{person.first}")
    assert (user["external_id"], len(user["merged_ids"])) == (person.remaining, 2)
    assert [one["channel"] for one in user["opt_outs"]] == (["email"] if person.opts_out else [])
    inbox = await call(stack, "GET", f"/users/{user['id']}/inbox")
    assert sorted(one["title"] for one in inbox["items"]) == sorted(person.accounts)
    assert inbox["counts"]["unread"] == len(person.accounts)
    history = await call(stack, "GET", f"/notifications?user_id={user['id']}")
    assert sorted(one["channel"] for one in history["notifications"]) == ["email", "inbox", "inbox", "inbox"]


async def test_kills_during_merges(own_stack: Stack, postgres_node: PostgresNode) -> None:
    """Each person ends as one user with all messages. Waiting emails use its address and opt-outs."""
    people = [
        Person(
            f"first-{one}",
            f"second-{one}",
            f"remaining-{one}",
            secrets.choice([None, None, "before", "during"]),
        )
        for one in range(PEOPLE)
    ]
    gap = PEOPLE // (len(VICTIMS) + 1)
    kills = dict(zip(people[gap::gap], random.sample(VICTIMS, len(VICTIMS)), strict=False))
    email_service = own_stack.service_pid("email")
    os.kill(email_service, signal.SIGSTOP)  # so that the emails wait until all merges are done
    try:
        await store_people(own_stack, people)
        await merge_with_kills(own_stack, postgres_node, people, kills)
    finally:
        os.kill(email_service, signal.SIGCONT)

    await eventually(lambda: are_all_finished(own_stack))
    await for_each(people, lambda person: check_person(own_stack, person))
    expected = [(one.first, [f"{one.remaining}@example.com"]) for one in people if not one.opts_out]
    assert sorted((one["subject"], one["to"]) for one in await own_stack.inbox()) == sorted(expected)


async def test_kills_while_an_erasure_waits(own_stack: Stack, postgres_node: PostgresNode) -> None:
    """The goodbye still arrives, no other email does, and the user is then erased."""
    user = await call(
        own_stack, "POST", "/users/identify", {"external_id": "ada", "email": "ada@example.com"}
    )

    async def is_erased() -> bool:
        return (await call(own_stack, "GET", f"/users/{user['id']}"))["erased_at"] is not None

    email_service = own_stack.service_pid("email")
    os.kill(email_service, signal.SIGSTOP)
    try:
        await call(own_stack, "POST", "/notifications", notification(user["id"], "email"))
        goodbye = await call(own_stack, "POST", "/notifications", notification("ada", "email"))
        await call(own_stack, "POST", "/users/erase", {"external_id": "ada", "after": goodbye["id"]})
        await asyncio.to_thread(postgres_node.kill)
        await asyncio.to_thread(postgres_node.start)
        for service in ("users", "gateway"):
            await own_stack.restart(service)
        assert not await is_erased()
    finally:
        os.kill(email_service, signal.SIGCONT)

    await eventually(is_erased)
    await eventually(lambda: are_all_finished(own_stack))
    assert [one["subject"] for one in await own_stack.inbox()] == ["ada"]

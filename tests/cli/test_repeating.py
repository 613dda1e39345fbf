"""Commands repeat the requests that the API tells them to repeat."""

from collections.abc import AsyncIterator
from dataclasses import replace

import pytest

from client.remote import Remote, Reply, problem, running_server
from support.commands import run_command
from tidings.cli.repeating import open_repeating_session
from tidings.cli.setup.templates import ready_made
from tidings.client.http import RemoteUnavailable, ServiceHttp

BUSY = replace(problem(503, "database_unavailable"), headers={"Retry-After": "0"})
PARTIAL = {"source": "", "updated_at": "2026-01-01T00:00:00Z"}


@pytest.fixture
async def remote() -> AsyncIterator[Remote]:
    async with running_server() as remotes:
        yield remotes.fresh()


async def test_write_is_repeated_unchanged(remote: Remote) -> None:
    """A write is sent again with its body and its key, more often than a circuit breaker would allow."""
    running = replace(problem(409, "idempotency_in_progress"), headers={"Retry-After": "0"})
    remote.replies(*[BUSY] * 6, running, Reply({}, 201))
    async with open_repeating_session() as session:
        answer = await ServiceHttp(session, remote.url, str, seconds=60).once("POST", "/a", body={"b": 1})
    assert answer.status == 201
    assert [one.body for one in remote.asked] == [{"b": 1}] * 8
    assert len({one.headers["idempotency-key"] for one in remote.asked}) == 1


@pytest.mark.parametrize(
    "reply", [problem(500, "internal"), replace(problem(429, "limited"), headers={"Retry-After": "3600"})]
)
async def test_other_errors_are_not_repeated(remote: Remote, reply: Reply) -> None:
    """An error without `Retry-After`, or with one that is too long to wait for, ends the call."""
    remote.replies(reply)
    async with open_repeating_session() as session:
        with pytest.raises(RemoteUnavailable):
            await ServiceHttp(session, remote.url, str, seconds=60).call("POST", "/a")
    assert len(remote.asked) == 1


async def test_init_templates_on_a_busy_database(remote: Remote) -> None:
    """A template that was stored despite a 503 counts as created, and the command says that it waits."""
    unknown = problem(404, "unknown_template")
    remote.fixed["/v1/templates"] = problem(409, "template_exists")
    remote.replies(*[BUSY] * 7, unknown)
    remote.fixed |= {
        f"/v1/partials/{name}": Reply(PARTIAL | {"name": name}) for name in ready_made().partials
    }
    code, shown = await run_command("init", "templates", "--url", remote.url, "--api-key", "tdg_live_key")
    assert (code, shown.count(" created")) == (0, 8), shown
    assert "Waiting for Tidings (database_unavailable)" in shown

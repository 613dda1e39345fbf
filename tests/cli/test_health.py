"""`tidings health` checks the services on this machine."""

from collections.abc import AsyncIterator

import pytest

from support.commands import run_command
from support.ports import free_port
from support.servers import SERVICE_SECRET
from support.serving import serving
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.security.auth import Authenticator, ServiceTokens


async def _no_database() -> None:
    raise ConnectionError("the database does not answer")


@pytest.fixture
async def environ() -> AsyncIterator[dict[str, str]]:
    """The variables of a user service without a database. Its ports are free."""
    app = build_app(
        HttpApi(name="users", version="0", routes=[]),
        authenticator=Authenticator(ServiceTokens("users", SERVICE_SECRET)),
        checks={"database": _no_database},
        provides=[],
    )
    port = free_port()
    async with serving(app, port):
        yield {"TIDINGS_HOST": "0.0.0.0", "TIDINGS_PORT": str(port)}


async def test_running_service_is_healthy(environ: dict[str, str]) -> None:
    """The port comes from the environment, with or without the service's name."""
    for arguments in (["users"], []):
        assert await run_command("health", *arguments, env=environ) == (0, "users: pass\n")


async def test_ready_checks_dependencies(environ: dict[str, str]) -> None:
    """With `--ready`, the service must also reach its dependencies."""
    shown = "users: fail (database: the database does not answer)\n"
    for arguments in (["users"], []):
        assert await run_command("health", "--ready", *arguments, env=environ) == (1, shown)


async def test_another_service_on_the_port(environ: dict[str, str]) -> None:
    """It does not count as the requested one."""
    assert await run_command("health", "email", env=environ) == (1, "email: not responding\n")


async def test_no_running_service() -> None:
    """The exit code is 1. An invalid port is named, with exit code 2."""
    nowhere = {"TIDINGS_PORT": str(free_port())}
    assert await run_command("health", env=nowhere) == (1, "no service responds on this machine\n")
    assert (await run_command("health", "push", env={"TIDINGS_PUSH_PORT": "many"}))[0] == 2

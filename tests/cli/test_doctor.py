"""`tidings doctor`."""

import json
import re
from collections.abc import Awaitable, Callable

import pytest
from msgspec.structs import replace

from support.commands import run_command
from support.patience import patient
from support.polling import eventually
from support.ports import free_port
from support.postgres import PostgresNode
from support.servers import SERVICE_SECRET, provision
from support.serving import service_process
from support.stack import Stack
from tidings.cli.doctor.commands import show_diagnosis
from tidings.gateway.settings import GatewaySettings
from tidings.kit.diagnosis.findings import Area, Diagnosis, Severity, Subject
from tidings.kit.ids import now

pytestmark = [pytest.mark.journey, pytest.mark.expensive]


async def test_doctor_on_a_laptop(stack: Stack) -> None:
    """A running `tidings up` has no problems, in the text and in JSON."""
    code, shown = await run_command("doctor", "--home", str(stack.home))
    assert code == 0, shown
    assert "Database\n  ok       postgresql: " in shown

    async def sees_one_of_each() -> bool:
        code, shown = await run_command("doctor", "--json", "--home", str(stack.home))
        diagnosis = json.loads(shown)
        assert (code, diagnosis["severity"]) == (0, "ok")
        assert {one["severity"] for one in diagnosis["findings"]} == {"ok"}
        (processes,) = [one for one in diagnosis["findings"] if one["subject"] == "processes"]
        each = ("chat", "console", "email", "gateway", "inbox", "intake", "push", "sms", "templates", "users")
        return ", ".join(f"1 {service}" for service in each) in processes["detail"]

    # A process that another test has killed counts until its last report expires.
    await eventually(sees_one_of_each)


def test_different_findings_of_services(capsys) -> None:
    """If services disagree about a subject, each line names its service."""
    server = Subject(Area.DATABASE, "postgresql")
    found = [
        replace(server.error("It is not responding", "See its log"), services=["email", "push"]),
        replace(server.ok("It responds"), services=["users"]),
        replace(Subject(Area.DATABASE, "schema users").ok("The schema is up to date"), services=["users"]),
    ]
    show_diagnosis(Diagnosis(severity=Severity.ERROR, checked_at=now(), findings=found))
    shown = capsys.readouterr().out
    assert "error    postgresql (email, push): It is not responding" in shown
    assert "ok       postgresql (users): It responds" in shown
    assert "ok       schema users: The" in shown


async def test_gateway_that_could_not_start(
    valkey_url: str, service_database: Callable[[str], Awaitable[str]]
) -> None:
    """Without a gateway, the command shows why its last start failed, if it has the address of Redis."""
    database = await service_database("gateway")
    settings = patient(
        GatewaySettings,
        port=free_port(),
        service_secret=SERVICE_SECRET,
        database_url=re.sub(r"/test_\w+", "/nowhere", database),
        broker_url=database,
        cache_url=valkey_url,
        users_url="http://127.0.0.1:1",
        templates_url="http://127.0.0.1:1",
    )
    with pytest.raises(AssertionError, match="ended with"):
        async with service_process("gateway", settings):
            pass
    url = f"http://127.0.0.1:{settings.port}"
    code, shown = await run_command(
        "doctor", "--url", url, "--api-key", "tdg_live_x", env={"TIDINGS_CACHE_URL": valkey_url}
    )
    assert code == 3
    assert "TIDINGS_DATABASE_URL" in shown
    assert 'database "nowhere" does not exist' in shown


async def test_doctor_without_postgresql(
    valkey_url: str, service_database: Callable[[str], Awaitable[str]], request: pytest.FixtureRequest
) -> None:
    """If PostgreSQL has ended, as it does without space for its WAL, the command says what to check."""
    node = PostgresNode()
    request.addfinalizer(node.remove)
    node.start()
    settings = patient(
        GatewaySettings,
        port=free_port(),
        service_secret=SERVICE_SECRET,
        database_url=await provision(node.admin_dsn, "gateway"),
        broker_url=await service_database("broker"),
        cache_url=valkey_url,
        users_url="http://127.0.0.1:1",
        templates_url="http://127.0.0.1:1",
    )
    async with service_process("gateway", settings):
        node.kill()
        url = f"http://127.0.0.1:{settings.port}"
        code, shown = await run_command("doctor", "--url", url, "--api-key", "tdg_live_x")
    assert code == 3
    assert "Check whether PostgreSQL runs, its log and its free disk space" in shown


async def test_doctor_without_a_gateway(stack: Stack) -> None:
    """If the gateway is down or rejects the request, the command says what to try. The exit code is 3."""
    url = f"http://127.0.0.1:{free_port()}"
    code, shown = await run_command("doctor", "--url", url, "--api-key", "tdg_live_x")
    assert (code, url in shown, "TIDINGS_HOST" in shown) == (3, True, True)
    code, shown = await run_command("doctor", "--url", stack.gateway, "--api-key", "tdg_live_x")
    assert (code, "unknown_api_key" in shown) == (3, True)
    code, shown = await run_command("doctor", "--home", str(stack.home / "nowhere"))
    assert (code, "tidings up" in shown) == (3, True)

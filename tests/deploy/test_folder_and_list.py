"""An installation that is configured by the secrets folder and the list of optional services alone."""

import json
from collections.abc import AsyncIterator

import pytest

from deploy.installation import PORTS, SMS_PROVIDERS, Installation
from simulator.running import running, settings_in
from support.commands import folder_for_homes, run_command
from support.polling import eventually

TEXT = {
    "request_id": "1",
    "channel": "sms",
    "to": "+447900900123",
    "category": "transactional",
    "content": {"sms": {"text": "Hello"}},
}
CORE = [service for service in PORTS if service not in {"inbox", "sms", "chat"}]


@pytest.fixture(scope="module")
async def installation() -> AsyncIterator[Installation]:
    """An installation whose folder has the files for text messages. Nothing runs yet."""
    with folder_for_homes() as folder:
        async with (
            running(settings_in(folder)) as simulator,
            Installation(folder, simulator, rabbitmq=False) as installation,
        ):
            await installation.run('tidings init secrets; tidings init database --broker --database "$ADMIN"')
            secrets = folder / "secrets"
            (secrets / "cache_url").write_text(installation.settings()["TIDINGS_CACHE_URL"])
            (secrets / "sms_providers.toml").write_text(f'countries = ["GB"]\n{SMS_PROVIDERS.read_text()}')
            (secrets / "simulator_url").write_text(installation.settings()["SIMULATOR_URL"])
            (secrets / "email_smtp_pasword").write_text("hidden")
            yield installation


def variables(installation: Installation, listed: str) -> dict[str, str]:
    """The installation's variables, with the folder and the list instead of all addresses and files."""
    given = installation.settings()
    replaced = [name for name in given if name.startswith("TIDINGS_") and name.endswith(("_URL", "_FILE"))]
    return {
        **given,
        **dict.fromkeys([*replaced, "TIDINGS_SMS_COUNTRIES", "SIMULATOR_URL"], ""),
        "TIDINGS_SECRETS_FOLDER": str(installation.folder / "secrets"),
        "TIDINGS_OPTIONAL_SERVICES": listed,
    }


def logged(installation: Installation, event: str) -> list[dict[str, str]]:
    lines = map(json.loads, (installation.folder / "all.log").read_text().splitlines())
    return [line for line in lines if line["event"] == event]


async def send_text(installation: Installation, request_id: str) -> None:
    """Send a text message, and wait until the provider has it."""
    await installation.start()  # reads the API key
    accepted = await installation.http.post("/v1/notifications", json=TEXT | {"request_id": request_id})
    assert accepted.is_success, accepted.text

    async def is_sent() -> bool:
        found = await installation.http.get(f"/v1/notifications/{accepted.json()['id']}")
        return found.json()["status"] in {"sent", "delivered"}

    await eventually(is_sent)


async def test_one_process(installation: Installation) -> None:
    """A listed service joins the inbox, commands need no settings, and only a misspelt file is reported."""
    env = variables(installation, "sms")
    code, shown = await run_command("migrate", env=env)
    assert (code, "users: up to date" in shown, "inbox: up to date" in shown) == (0, True, True), shown
    await installation.spawn("all", **env)
    await installation.until_ready(*CORE, "inbox", "sms")
    await send_text(installation, "together")
    for command in ("health all --ready", "init templates", "search"):
        code, shown = await run_command(*command.split(), env=env)
        assert code == 0, shown
    findings = (await installation.http.get("/v1/diagnosis")).json()["findings"]
    responding = {one["subject"] for one in findings if (one["area"], one["severity"]) == ("services", "ok")}
    assert {"console", "intake", "sms"} <= responding
    assert await installation.stop("all") == 0
    unused = {one["file"]: one["remedy"] for one in logged(installation, "file_not_used")}
    assert unused == {"email_smtp_pasword": "Rename it to email_smtp_password"}


async def test_separate_processes(installation: Installation) -> None:
    """Each service works with its own copies of the secrets, and finds the others."""
    services = ("gateway", "users", "templates", "sms")
    for service in services:
        await installation.run(f"tidings secrets copy --from secrets --to copies/{service} {service}")
        own = {"TIDINGS_SECRETS_FOLDER": str(installation.folder / "copies" / service)}
        await installation.spawn(service, **variables(installation, "sms") | own)
    await installation.until_ready(*services)
    await send_text(installation, "apart")
    for service in services:
        await installation.stop(service)


async def test_listed_service_without_its_file(installation: Installation) -> None:
    """The process does not start, and names the file."""
    process = await installation.spawn("all", **variables(installation, "outbox"))
    await eventually(process.ended)
    assert await installation.stop("all") == 2
    assert "has no file outbox_api_key" in (installation.folder / "all.log").read_text()

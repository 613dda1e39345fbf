"""`tidings run all`: every service in one process, on PostgreSQL and Redis alone."""

import asyncio
import json
import secrets
from collections import Counter
from collections.abc import AsyncIterator
from functools import partial

import httpx
import pytest

from delivery.outside import fault_fired, misbehave
from deploy.installation import PORTS, Installation
from simulator.running import running, settings_in
from support.commands import folder_for_homes, run_command
from support.polling import eventually
from support.ports import free_port
from tidings.contracts.codes import Channel

WORKERS = ("users", "templates", "email", "push", "console")


class Callers:
    """Callers that repeat each request until it is accepted. `accepted` lists the notifications' ids."""

    def __init__(self, installation: Installation) -> None:
        self._http = installation.http
        self._stopped = False
        self.accepted: list[str] = []

    async def send(self) -> None:
        """Send one email after the other until `stop`."""
        while not self._stopped:
            await self.send_to("ada@example.com")
            await asyncio.sleep(0.1)  # the intended rate

    async def send_to(self, address: str) -> None:
        request = {
            "request_id": secrets.token_hex(8),
            "channel": "email",
            "to": address,
            "category": "transactional",
            "content": {"email": {"subject": "Hello", "text": "Hello"}},
        }
        self.accepted.append(await self._until_accepted(request))

    def stop(self) -> None:
        self._stopped = True

    async def _until_accepted(self, request: dict[str, object]) -> str:
        while True:
            try:
                response = await self._http.post("/v1/notifications", json=request)
                if response.status_code == httpx.codes.ACCEPTED:
                    return str(response.json()["id"])
                assert response.status_code == httpx.codes.SERVICE_UNAVAILABLE, response.text
            except httpx.TransportError:
                pass  # the gateway restarts
            await asyncio.sleep(0.1)


@pytest.fixture(scope="module")
async def installation() -> AsyncIterator[Installation]:
    """An installation whose only servers are PostgreSQL and Redis. Nothing runs yet."""
    with folder_for_homes() as folder:
        async with (
            running(settings_in(folder)) as simulator,
            Installation(folder, simulator, rabbitmq=False) as installation,
        ):
            await installation.run('tidings init secrets; tidings init database --broker --database "$ADMIN"')
            yield installation


async def arrived(installation: Installation) -> Counter[str]:
    """How often the simulator received the email of each notification."""
    messages: list[dict[str, str]] = []
    cursor: str | None = ""
    while cursor is not None:
        page = (
            await installation.simulator.http.get(
                "/api/inbox", params={"limit": "1000", **({"cursor": cursor} if cursor else {})}
            )
        ).json()
        messages += page["messages"]
        cursor = page["next_cursor"]
    return Counter(one["message_id"].strip("<>").split("@")[0] for one in messages)


async def test_stop_gives_sends_the_whole_time(installation: Installation) -> None:
    """A send that needs more than half of the shutdown time is finished before the process ends."""
    await installation.spawn("all", TIDINGS_SHUTDOWN_SECONDS="12")
    await installation.until_ready(*PORTS)
    await installation.start()  # reads the API key
    await misbehave(installation.simulator, {"latency_s": 9, "stage": "data", "match": "late@example.com"})
    callers = Callers(installation)
    await callers.send_to("late@example.com")
    await eventually(partial(fault_fired, installation.simulator))
    assert await installation.stop("all") == 0
    lines = [json.loads(line) for line in (installation.folder / "all.log").read_text().splitlines()]
    sent = [line.get("notification_id") for line in lines if line.get("status") == "sent"]
    assert callers.accepted[0] in sent


async def test_split_under_load(installation: Installation) -> None:
    """A process for each service replaces `all`, with the same settings, and no notification is lost."""
    await installation.start("all")
    code, shown = await run_command("health", "all", "--ready", env=installation.settings())
    assert (code, len(shown.splitlines())) == (0, len(PORTS)), shown
    metrics = {}
    for name in PORTS:
        metrics[name] = (await installation.http.get(f"{installation.url(name)}/metrics")).text
    assert [name for name, text in metrics.items() if "tidings_accepted_total" in text] == ["gateway"]

    # When the process has to stop, the mail server has not yet responded to one of the emails.
    callers = Callers(installation)
    await misbehave(installation.simulator, {"hang": True, "match": "slow@example.com"})
    await callers.send_to("slow@example.com")
    await eventually(partial(fault_fired, installation.simulator))
    async with asyncio.TaskGroup() as tasks:
        for _ in range(4):
            tasks.create_task(callers.send())
        await eventually(lambda: len(callers.accepted) >= 50)
        assert await installation.stop("all") == 0
        await misbehave(installation.simulator)
        before = len(callers.accepted)
        await installation.start("gateway", *WORKERS)
        await eventually(lambda: len(callers.accepted) >= before + 50)
        callers.stop()

    async def all_arrived() -> bool:
        return set(callers.accepted) <= set(await arrived(installation))

    await eventually(all_arrived)
    counts = await arrived(installation)
    assert [one for one in callers.accepted if counts[one] != 1] == []
    lines = [json.loads(line) for line in (installation.folder / "all.log").read_text().splitlines()]
    listening = {line["service"]: line["port"] for line in lines if line["event"] == "listening"}
    assert listening == {name: httpx.URL(installation.url(name)).port for name in PORTS}
    assert {line["service"] for line in lines if line["event"] == "delivery"} == {"email"}
    assert {line["service"] for line in lines if line.get("path") == "/recipients"} == {"users"}
    for service in ("gateway", *WORKERS):
        await installation.stop(service)


async def test_installation_without_optional_channels(installation: Installation) -> None:
    """With the list `none`, all other services run, and these channels are rejected."""
    optional = [channel for channel in Channel if channel.is_optional]
    settings = ("DATABASE_URL_FILE", "PROVIDERS_FILE", "URL")
    unset = {f"TIDINGS_{channel.upper()}_{setting}": "" for channel in optional for setting in settings}
    await installation.spawn("all", **unset, TIDINGS_OPTIONAL_SERVICES="none")
    await installation.until_ready(*(PORTS.keys() - set(optional)))
    key = (installation.folder / "secrets" / "gateway_bootstrap_api_key").read_text()
    installation.http.headers["Authorization"] = f"Bearer {key}"
    await Callers(installation).send_to("ada@example.com")
    for channel in optional:
        request = {"request_id": "1", "channel": channel, "to": "ada@example.com", "template_id": "welcome"}
        response = await installation.http.post("/v1/notifications", json=request)
        assert (response.status_code, response.json()["code"]) == (422, "channel_not_set_up")
        with pytest.raises(httpx.ConnectError):
            await installation.http.get(installation.url(channel))
    assert await installation.stop("all") == 0


async def test_outbox_without_its_database(installation: Installation) -> None:
    """If it is listed, the relay runs too. If its database is down, only the doctor's findings change."""
    port = free_port()
    key = (installation.folder / "secrets" / "gateway_bootstrap_api_key").read_text()
    relay = {"DATABASE_URL": f"postgresql://relay:hidden@127.0.0.1:{free_port()}/shop", "API_KEY": key}
    relay |= {"PORT": str(port), "URL": f"http://127.0.0.1:{port}"}
    settings = {f"TIDINGS_OUTBOX_{name}": value for name, value in relay.items()}
    await installation.spawn("all", **settings, TIDINGS_OPTIONAL_SERVICES="inbox,sms,chat,outbox")
    await installation.until_ready(*PORTS)
    installation.http.headers["Authorization"] = f"Bearer {key}"
    await Callers(installation).send_to("ada@example.com")

    async def is_seen() -> bool:
        diagnosis = await installation.http.get("/v1/diagnosis")
        assert "hidden" not in diagnosis.text
        found = {(one["subject"], one["severity"]) for one in diagnosis.json().get("findings", [])}
        metrics = (await installation.http.get("/metrics")).text
        is_shown = 'tidings_outbox_usable{table="tidings_outbox"} 0.0' in metrics
        return is_shown and {("outbox", "ok"), ("outbox table", "error")} <= found

    await eventually(is_seen)
    assert await installation.stop("all") == 0


async def test_wrong_login(installation: Installation) -> None:
    """If PostgreSQL refuses the login of one service, the process names its setting and ends with code 2."""
    url = (installation.folder / "secrets" / "users_database_url").read_text()
    wrong = {"TIDINGS_USERS_DATABASE_URL": url.replace("tidings_users", "nobody")}
    code, shown = await failed_start(installation, TIDINGS_USERS_DATABASE_URL_FILE="", **wrong)
    assert code == 2
    assert "The users service cannot start.\n  TIDINGS_USERS_DATABASE_URL" in shown


async def test_malformed_settings(installation: Installation) -> None:
    """All malformed settings of all services are named at once."""
    code, shown = await failed_start(
        installation, TIDINGS_EMAIL_SMTP_PORT="mail", TIDINGS_GATEWAY_POOL_SIZE="many"
    )
    assert code == 2
    assert "The email service cannot start.\n  TIDINGS_EMAIL_SMTP_PORT is malformed" in shown
    assert "The gateway service cannot start.\n  TIDINGS_GATEWAY_POOL_SIZE is malformed" in shown


async def test_port_in_use(installation: Installation) -> None:
    """If another program has the port of one service, the process names the setting and ends with code 1."""
    port = installation.simulator.http.base_url.port
    code, shown = await failed_start(installation, TIDINGS_PUSH_PORT=str(port))
    assert code == 1
    assert f"The push service cannot listen on 127.0.0.1:{port}" in shown
    assert "set TIDINGS_PUSH_PORT" in shown


async def failed_start(installation: Installation, **settings: str) -> tuple[int, str]:
    """The exit code of `tidings run all` and its output, once the process has ended without a signal."""
    process = await installation.spawn("all", **settings)
    await eventually(process.ended)
    return await installation.stop("all"), (installation.folder / "all.log").read_text()

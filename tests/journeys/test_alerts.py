"""Every alert fires in a real Prometheus, after a fault in a running system."""

import asyncio
import json
import re
from collections.abc import AsyncIterator
from dataclasses import dataclass

import aiosmtplib
import asyncpg
import psutil
import pytest
import yaml

from journeys.conftest import EMAIL_PROVIDERS
from journeys.ledger_of_all import accept_many, counted
from support.bounce_mails import complaint, delivery_report, failure
from support.commands import folder_for_homes
from support.polling import eventually
from support.ports import free_port, free_port_base
from support.postgres import PostgresNode
from support.programs import require_program
from support.prometheus import RULES, Prometheus, watching
from support.rabbitmq import RabbitNode
from support.servers import ValkeyNode, create_database
from support.stack import QUICK_RETRIES, Stack
from support.timeouts import LONG_TIMEOUT
from tidings.outbox.table import table_sql

pytestmark = [pytest.mark.journey, pytest.mark.rabbitmq, pytest.mark.long]

NEIGHBOURS = 40
"""More than the alert allows."""
MANY = 15
"""Long enough for alerts that ignore short failures."""
LATE_SECONDS = 35
"""A critical notification is late after 30 s."""
BOARD = RULES.with_name("dashboard.json")
GONE = "grace@example.com"
ANNOYED = "alan@example.com"
STRICT = "linus@example.com"
BLOCK_LISTED = "smtp; 550 5.7.1 Your network is on our block list"
AN_HOUR_LATER = """
update gateway.notifications set accepted_at = accepted_at - interval '1 hour'
where status in ('queued', 'parked');
update gateway.callback_endpoints set failing_since = failing_since - interval '1 hour';
"""
OVERDUE_ROW = "insert into tidings_outbox (request, send_at) values ($1, now() - interval '1 hour')"

BOUNCE_THE_FIRST = """
with created as (select id from gateway.notifications where broadcast_id is not null order by id)
update gateway.notifications set status = 'bounced'
where id = (select id from created limit 1) and (select count(*) from created) > 1
returning id
"""


@dataclass(frozen=True)
class Watched:
    """A running system with its database, its bounce mailbox and its Prometheus."""

    stack: Stack
    connection: asyncpg.Connection
    postgres: PostgresNode
    cache: ValkeyNode
    bounce_port: int
    prometheus: Prometheus

    async def fires(self, *names: str) -> None:
        """Wait until all of these have fired."""
        fired: set[str] = set()

        async def all_of_them() -> bool:
            fired.update(each["alertname"] for each in await self.prometheus.fired())
            return fired.issuperset(names)

        try:
            await eventually(all_of_them)
        except AssertionError:
            raise AssertionError(f"silent: {sorted(set(names) - fired)}") from None

    async def pages(self, name: str, problem: str = "") -> dict[str, str]:
        """Wait until this one of an alert's rules has paged. Returns the labels of the page."""
        matchers = f'alertname="{name}", problem="{problem}", severity="page", alertstate="firing"'
        found = []

        async def has_paged() -> bool:
            found.extend(await self.prometheus.ask(f"last_over_time(ALERTS{{{matchers}}}[1h])"))
            return bool(found)

        try:
            await eventually(has_paged)
        except AssertionError:
            raise AssertionError(f"no page: {name} {problem}") from None
        return found[0][0]


@pytest.fixture(scope="module")
async def watched(rabbit: RabbitNode) -> AsyncIterator[Watched]:
    """A system on its own servers, because nearly all of it fails."""
    require_program("prometheus")
    rabbit.control("add_vhost", "watched")
    rabbit.control("set_permissions", "--vhost", "watched", "guest", ".*", ".*", ".*")
    postgres, cache = PostgresNode(), ValkeyNode()
    postgres.start()
    database = await create_database(postgres.admin_dsn)
    connection = await asyncpg.connect(database)
    await connection.execute(table_sql())
    base, bounce_port, hook_port = free_port_base(), free_port(), free_port()
    with folder_for_homes() as folder:
        providers_file = folder / "email.toml"
        providers_file.write_text(EMAIL_PROVIDERS.format(http=base + 25, smtp=base + 26))
        stack = await Stack.start(
            folder / "home",
            port_base=base,
            env={
                **QUICK_RETRIES,
                "TIDINGS_GATEWAY_LIMIT_RECIPIENT_PER_HOUR": "0",  # one user gets most of the notifications
                "TIDINGS_GATEWAY_CALLBACK_HOSTS": f"127.0.0.1:{hook_port}",
                "TIDINGS_EMAIL_PROVIDERS_FILE": str(providers_file),
                "TIDINGS_EMAIL_BOUNCE_DOMAIN": "bounces.example.com",
                "TIDINGS_EMAIL_BOUNCE_PORT": str(bounce_port),
                "TIDINGS_OUTBOX_DATABASE_URL": database,
            },
            options={"broker": f"{rabbit.url}watched", "database": database, "cache": cache.url},
        )
        try:
            services = [entry["url"] for entry in stack.ready["services"].values()]
            hook = {"url": f"http://127.0.0.1:{hook_port}/", "events": ["notification.sent"]}
            added = await stack.http.post(f"{stack.gateway}/v1/callback-endpoints", json=hook)
            assert added.is_success, added.text
            async with watching(services) as prometheus:
                yield Watched(stack, connection, postgres, cache, bounce_port, prometheus)
            connection.terminate()
        finally:
            code = await stack.stop()
        assert code == 0, stack.output
    cache.stop()
    postgres.remove()
    rabbit.control("delete_vhost", "watched")


async def test_every_alert_fires(watched: Watched, rabbit: RabbitNode) -> None:
    """A healthy system causes none. Then providers, workers, callbacks, the clock and the database fail."""
    stack = watched.stack
    sent = []
    for address in (ANNOYED, STRICT, GONE):
        person = {"name": "Grace", "email": address}
        user_id = (await stack.http.post(f"{stack.gateway}/v1/users", json=person)).json()["id"]
        sent = await accept_many(stack, MANY, user_id=user_id)
        assert (await counted(stack, sent)).settled == {"sent": MANY}
    # On a busy machine, one diagnosis can find a slow service, and here that is enough for its alert.
    assert {one["alertname"] for one in await watched.prometheus.fired()} <= {"TidingsDoctorFindsProblem"}

    await bounce_all(watched, failure(GONE))
    await bounce_all(watched, complaint("abuse", ANNOYED), kind="feedback-report")
    await bounce_all(watched, failure(STRICT, status="5.7.1", diagnostic=BLOCK_LISTED))
    await stack.faults({"provider": "sendgrid", "status": 400})
    refused = await accept_many(stack, MANY, priority="critical")
    assert (await counted(stack, refused)).settled == {"failed": MANY}
    await watched.fires("TidingsBouncesOrComplaints", "TidingsSenderRefused", "TidingsDeadLettersRising")

    await stack.faults({"provider": "smtp", "smtp_code": 421}, {"provider": "sendgrid", "status": 401})
    waiting = await accept_many(stack, MANY, priority="critical")
    await watched.fires("TidingsProviderResting", "TidingsCredentialRefused", "TidingsCriticalNotSent")
    await sign_up_neighbours(stack)
    await watched.fires("TidingsNeighbouringNumbers")
    await stack.http.post(f"{stack.gateway}/webhooks/sms/simulator?token=outdated", json={"text": "STOP"})
    await stack.faults()
    await stack.restart("email")
    assert (await counted(stack, waiting)).settled == {"sent": MANY}

    await lose_redis(watched)
    await park_push(stack)
    worker = psutil.Process(stack.service_pid("email"))
    worker.suspend()
    late = await accept_many(stack, MANY, priority="critical")
    await asyncio.sleep(LATE_SECONDS)  # the outage itself
    await watched.connection.execute(AN_HOUR_LATER)
    await bounce_in_broadcast(watched)
    await watched.fires("TidingsNotificationsWaiting", "TidingsCallbacksFailing", "TidingsBroadcastPaused")
    supervisor = psutil.Process(stack.pid)
    supervisor.suspend()  # so that it starts no other worker
    worker.kill()
    await watched.fires("TidingsQueueWithoutConsumers", "TidingsServiceDown")
    supervisor.resume()
    await counted(stack, late)
    await watched.fires("TidingsSentLate")

    # An id of the far future, as from a gateway with a wrong clock. A gateway counts these at its start.
    await watched.connection.execute(
        "update gateway.notifications set id = 'ffffffff-ffff-7fff-bfff-ffffffffffff' where id = $1", sent[0]
    )
    await break_outbox(watched)
    await stack.restart("gateway")  # it also runs the doctor's checks without a pause
    await watched.fires("TidingsClockOrPartitions")
    await watched.pages("TidingsDoctorFindsProblem")
    await lose_outbox_gateway_and_broker(watched, rabbit)
    await lose_database(watched)

    await watched.fires(*{rule["alert"] for rule in rules() if "alert" in rule})
    await check_each_paging_rule(watched)


async def test_every_panel_has_data(watched: Watched) -> None:
    """Prometheus returns numbers for each query of the dashboard, after Redis has been down too."""
    await asyncio.to_thread(watched.cache.stop)
    sent = await accept_many(watched.stack, MANY)
    await asyncio.to_thread(watched.cache.start)
    await counted(watched.stack, sent)
    board = json.loads(BOARD.read_text())
    queries = [target["expr"] for panel in board["panels"] for target in panel.get("targets", ())]
    silent = {query.replace("$__rate_interval", "10m").replace("$job", ".*") for query in queries}

    async def all_have() -> bool:
        silent.difference_update([query for query in silent if await watched.prometheus.ask(query)])
        return not silent

    try:
        await eventually(all_have)
    except AssertionError:
        raise AssertionError(f"no data: {silent}") from None


async def check_each_paging_rule(watched: Watched) -> None:
    """Each has fired on the series of the running system, and with the labels that its texts quote."""
    for rule in rules():
        if rule.get("labels", {}).get("severity") == "page":
            labels = await watched.pages(rule["alert"], rule["labels"].get("problem", ""))
            assert set(re.findall(r"\$labels\.(\w+)", str(rule["annotations"]))) <= labels.keys()


async def lose_redis(watched: Watched) -> None:
    """Stop Redis until its alert fires."""
    await asyncio.to_thread(watched.cache.stop)

    async def is_missed() -> bool:
        await accept_many(watched.stack, 5)  # these have to outnumber all earlier requests
        return "TidingsRedisDown" in {one["alertname"] for one in await watched.prometheus.fired()}

    await eventually(is_missed)
    await asyncio.to_thread(watched.cache.start)


async def lose_database(watched: Watched) -> None:
    """Stop PostgreSQL until the failing requests have paged."""
    watched.postgres.stop()

    async def pages() -> bool:
        assert (await watched.stack.post_notification()).status_code == 503
        page = {"alertname": "TidingsAcceptingFails", "severity": "page"}.items()
        return any(page <= one.items() and "problem" not in one for one in await watched.prometheus.fired())

    await eventually(pages, within=LONG_TIMEOUT)
    watched.postgres.start()


async def break_outbox(watched: Watched) -> None:
    """Fill the outbox with invalid requests, and then revoke the relay's API key."""
    stack = watched.stack
    invalid = "insert into tidings_outbox (request) select '{}' from generate_series(1, $1::int)"
    await watched.connection.execute(invalid, MANY)
    await watched.fires("TidingsOutboxRejectsRows")
    keys = f"{stack.gateway}/v1/api-keys"
    shared = (await stack.http.get(f"{keys}/current")).json()  # the relay uses the key of `tidings up`
    own = (await stack.http.post(keys, json={"name": "on call", "scopes": ["*"]})).raise_for_status().json()
    stack.http.headers["Authorization"] = f"Bearer {own['key']}"
    (await stack.http.delete(f"{keys}/{shared['id']}")).raise_for_status()

    async def is_stuck() -> bool:
        await watched.connection.execute(OVERDUE_ROW, json.dumps({"to": GONE, "template_id": "welcome"}))
        return bool(await watched.prometheus.ask("tidings_outbox_oldest_due_seconds > 3600"))

    await eventually(is_stuck)  # the gateway accepts a revoked key for a moment
    await watched.pages("TidingsOutboxStuck", "overdue")


async def park_push(stack: Stack) -> None:
    """Let the provider ask for a long pause, so that a critical push notification is put on hold."""
    await stack.faults({"provider": "fcm", "status": 429, "retry_after": 3600})
    notification_id = await stack.accept("push", priority="critical")

    async def is_parked() -> bool:
        return (await stack.notification(notification_id))["status"] == "parked"

    await eventually(is_parked)


async def lose_outbox_gateway_and_broker(watched: Watched, rabbit: RabbitNode) -> None:
    """Drop the outbox table, and stop the other two until they have paged."""
    await watched.connection.execute("drop table tidings_outbox")
    await watched.pages("TidingsOutboxStuck", "no_table")
    gateway = psutil.Process(watched.stack.service_pid("gateway"))
    gateway.suspend()
    try:
        await watched.pages("TidingsAcceptingFails", "no_gateway")
    finally:
        gateway.resume()
    await asyncio.to_thread(rabbit.control, "stop_app")
    try:
        await watched.pages("TidingsQueueWithoutConsumers", "no_broker")
    finally:
        await asyncio.to_thread(rabbit.control, "start_app")


async def bounce_all(watched: Watched, report: str, kind: str = "delivery-status") -> None:
    """Let the mail server behind the relay report all emails to an address as bounced, or as spam."""
    address = next(one for one in (GONE, STRICT, ANNOYED) if one in report)
    async with aiosmtplib.SMTP(hostname="127.0.0.1", port=watched.bounce_port, start_tls=False) as smtp:
        for email in await watched.stack.inbox(to=address):
            await smtp.sendmail("", email["return_path"], delivery_report(report, kind=kind))


async def sign_up_neighbours(stack: Stack) -> None:
    """Request one-time passwords for phone numbers that only differ in their last digits."""
    for number in range(NEIGHBOURS):
        request = {
            "request_id": f"sign-up-{number}",
            "channel": "sms",
            "to": f"+447900900{number:03}",
            "category": "general",
            "content": {"sms": {"text": "Your code is 417 302"}},
        }
        answer = await stack.http.post(f"{stack.gateway}/v1/notifications", json=request)
        assert answer.is_success, answer.text


async def bounce_in_broadcast(watched: Watched) -> None:
    """Start a broadcast with a limit of zero bounces, and let the first of its notifications bounce.

    The other notifications keep the broadcast running, because a finished one is not paused.
    """
    content = {"email": {"subject": "New terms", "text": "They apply from May."}}
    broadcast = {
        "request_id": "terms",
        "audience": "everyone",
        "stop_if_refused_over": 0,
        "notification": {"channel": "email", "content": content},
    }
    answer = await watched.stack.http.post(f"{watched.stack.gateway}/v1/broadcasts", json=broadcast)
    assert answer.is_success, answer.text
    await eventually(lambda: watched.connection.fetchval(BOUNCE_THE_FIRST))


def rules() -> list[dict[str, object]]:
    """All rules, including recording rules."""
    return [rule for group in yaml.safe_load(RULES.read_text())["groups"] for rule in group["rules"]]

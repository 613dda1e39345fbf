"""The reports that processes leave in Redis."""

from uuid import uuid4

import msgspec
import pytest

from support.polling import eventually
from tidings.kit.diagnosis.check_runner import CheckRunner, DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Subject
from tidings.kit.diagnosis.reports import process_reports, reporting
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.report_exchange import ReportExchange
from tidings.kit.settings import Settings
from tidings.kit.telemetry.outages import log_outage


class Report(msgspec.Struct):
    number: int


class WithCache(Settings, frozen=True, kw_only=True):
    cache_url: str


async def test_report_is_found_again_after_redis_was_emptied(own_valkey_url):
    """Each report replaces the last one, and expires. After a loss of data, the next one is listed again."""
    async with open_redis(own_valkey_url) as redis:
        exchange = ReportExchange(redis, "reports", Report, seconds=3600)
        for number in (1, 2):
            await exchange.put("worker", Report(number))
        assert await exchange.read() == [Report(2)]
        assert await redis.ttl("reports:worker") > 0
        await redis.flushall()
        await exchange.put("worker", Report(3))
        assert await exchange.read() == [Report(3)]


async def test_report_is_found_again_after_a_cluster_lost_the_names(cluster):
    """The node with the list of names may be emptied, while the one with the report is not."""
    names = f"reports-{uuid4()}"
    async with open_redis(cluster.url) as redis:
        exchange = ReportExchange(redis, names, Report, seconds=3600)
        await exchange.put("worker", Report(1))
        await redis.delete(names)
        await exchange.put("worker", Report(2))
        assert await exchange.read() == [Report(2)]


@pytest.mark.expensive
async def test_outage_of_a_server_is_in_the_next_report(own_valkey_url):
    """A process whose calls fail checks its servers together with its next check of itself."""
    subject = Subject(Area.BROKER, "connection")
    problems = []
    rounds = 0

    async def ask_server():
        return problems

    async def count_round():
        nonlocal rounds
        rounds += 1
        return [subject.warning(f"Round {rounds}", "Wait")]

    checks = [
        DiagnosticCheck(subject, ask_server, quick=True, asks_server=True),
        DiagnosticCheck(subject, count_round, quick=True),
    ]
    settings = WithCache(cache_url=own_valkey_url)
    async with (
        open_redis(own_valkey_url) as redis,
        reporting("test", "1", settings, CheckRunner("test", checks)),
    ):

        async def read_details():
            return {one.detail for report in await process_reports(redis).read() for one in report.problems()}

        await eventually(read_details)
        problems.append(subject.error("It is down", "Start it"))
        log_outage("consumer_waits_for_broker", error="refused")
        earlier = {f"Round {number}" for number in range(1, rounds + 1)}

        async def has_reported_again():
            return earlier.isdisjoint(await read_details())

        await eventually(has_reported_again)
        assert "It is down" in await read_details()


async def test_own_checks_ask_no_server():
    """The checks that a process repeats most often leave out those that are slow or call a server."""

    def build_check(name, **options):
        subject = Subject(Area.SERVICES, name)

        async def examine():
            return [subject.ok("It works")]

        return DiagnosticCheck(subject, examine, **options)

    checks = [
        build_check("slow"),
        build_check("own", quick=True),
        build_check("server", quick=True, asks_server=True),
    ]
    runner = CheckRunner("test", checks)
    assert [one.subject for one in await runner.run_own_checks()] == ["own"]
    assert [one.subject for one in await runner.run_server_checks()] == ["server"]

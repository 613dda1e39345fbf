"""The reports that processes leave in Redis."""

import msgspec

from tidings.kit.diagnosis.check_runner import CheckRunner, DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Subject
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.report_exchange import ReportExchange


class Report(msgspec.Struct):
    number: int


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

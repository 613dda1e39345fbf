"""`GET /v1/diagnosis`: the findings of all services."""

import re
from contextlib import AsyncExitStack
from uuid import uuid4

import msgspec
import pytest
from litestar import Litestar, Response, get
from msgspec.structs import replace
from prometheus_client import REGISTRY

from docs.markdown import ROOT, anchors
from support.patience import patient
from support.polling import eventually
from support.ports import free_port
from support.servers import SERVICE_SECRET
from support.serving import service_process, serving
from tidings.email.settings import EmailSettings
from tidings.kit.data_format import DATA_FORMAT
from tidings.kit.diagnosis.api import PROCESS
from tidings.kit.diagnosis.findings import Area, Diagnosis
from tidings.kit.diagnosis.reports import ProcessReport, process_reports
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

pytestmark = pytest.mark.expensive


async def diagnosis_of(gateway):
    """The whole diagnosis."""
    answer = await gateway.get("/v1/diagnosis")
    assert answer.is_success, answer.text
    assert not re.search(rf"{SERVICE_SECRET}|tdg_live_|://[^/\s]*@", answer.text)
    return msgspec.json.decode(answer.content, type=Diagnosis)


async def finding(gateway, subject):
    """The only finding about a subject."""
    (found,) = [one for one in (await diagnosis_of(gateway)).findings if one.subject == subject]
    return found


async def test_services_are_checked(open_gateway):
    """The diagnosis reports a service that is down as an error, and one without an address as unknown."""
    down = f"http://127.0.0.1:{free_port()}"
    async with open_gateway(
        environment="development", email_url=down, inbox_url=down, intake_url=down
    ) as gateway:
        diagnoses = []

        async def are_right():
            # A service that takes too long to respond is an error, too.
            diagnoses.append(await diagnosis_of(gateway))
            found = {one.subject: one.severity for one in diagnoses[-1].findings if one.area == "services"}
            return {name: found[name] for name in expected} == expected

        expected = {"users": "ok", "templates": "ok", "email": "error", "push": "unknown"}
        expected |= {"intake": "error", "console": "unknown"}
        await eventually(are_right)
    diagnosis = diagnoses[-1]
    found = {(one.area, one.subject): one for one in diagnosis.findings}
    assert "TIDINGS_EMAIL_URL" in found["services", "email"].remedy
    assert "TIDINGS_INTAKE_URL" in found["services", "intake"].remedy
    assert "add no-inbox to TIDINGS_OPTIONAL_SERVICES" in found["services", "inbox"].remedy
    for service in ("gateway", "users", "templates"):
        own = found["database", f"schema {service}"]
        assert (own.severity, own.services) == ("ok", [service])
    assert found["clocks", "postgresql"].services == ["gateway", "templates", "users"]
    assert diagnosis.severity == "error"
    assert [one.area for one in diagnosis.findings] == sorted(
        (one.area for one in diagnosis.findings), key=list(Area).index
    )


async def test_worker_with_another_setting(open_gateway, world):
    """The reports of all processes show the worker that differs, whichever one responds to the gateway."""
    settings = patient(
        EmailSettings,
        port=free_port(),
        **world.connections,
        public_url="https://notify.acme.com",
        sender="Tidings <hello@mail.example.com>",
        smtp_host="127.0.0.1",
        smtp_port=free_port(),
        smtp_tls="none",
    )
    workers = [replace(settings, port=free_port()) for _ in range(2)]
    workers.append(replace(settings, port=free_port(), public_url="https://staging.acme.com"))
    async with AsyncExitStack() as stack:
        for worker in workers:
            await stack.enter_async_context(service_process("email", worker))
        email_url = f"http://127.0.0.1:{workers[0].port}"

        async def noticed():
            # The diagnosis is cached for ten seconds, so each look needs its own gateway.
            async with open_gateway(cache_url=world.cache_url, email_url=email_url) as gateway:
                found = [one for one in (await diagnosis_of(gateway)).findings if one.subject == "public_url"]
            return any("staging.acme.com" in one.detail and len(one.processes) == 1 for one in found)

        await eventually(noticed)


@pytest.mark.parametrize("shares_redis", [True, False])
async def test_worker_that_reports_during_the_diagnosis(open_gateway, world, shares_redis):
    """A worker that has just started is only said to use another Redis if its report does not arrive."""
    process = f"new:{uuid4()}"
    report = ProcessReport(service="email", process=process, data_format=DATA_FORMAT, at=now())

    @get("/diagnosis")
    async def diagnose() -> Response[list[str]]:
        if shares_redis:
            await process_reports(redis).put(report.name, report)
        return Response([], headers={PROCESS: process})

    async with (
        open_redis(world.cache_url) as redis,
        serving(Litestar([diagnose], logging_config=None), free_port(), with_fast_path=False) as email_url,
        open_gateway(cache_url=world.cache_url, email_url=email_url) as gateway,
    ):
        findings = (await diagnosis_of(gateway)).findings
        await process_reports(redis).withdraw(report.name)
    assert any(f"{process} uses another Redis" in one.detail for one in findings) is not shares_redis


async def test_postgresql_without_fsync(open_gateway):
    """A commit may then be lost: this is an error, but not in development."""
    async with open_gateway() as gateway:
        found = [one for one in (await diagnosis_of(gateway)).findings if "gateway" in one.services]
    (server,) = [one for one in found if one.subject == "postgresql" and one.area == "database"]
    assert (server.severity, "fsync" in server.detail, "fsync = on" in server.remedy) == ("error", True, True)


async def test_secrets_without_an_expiry(open_gateway, world):
    """The diagnosis names a security template that has secret variables but no expiry."""
    content = {"en": {"email": {"subject": "Hi", "text": "{{ code }}"}}}
    code = {
        "category": "security",
        "content": content,
        "schema": {"properties": {"code": {"writeOnly": True}}},
    }
    # The diagnosis names only the first ids.
    await world.templates.add("/templates", code | {"id": "0-lasting"})
    await world.templates.add("/templates", code | {"id": "0-expiring", "expires_after": {"minutes": 5}})
    await world.templates.add("/templates", code | {"id": "0-receipt", "category": "transactional"})
    async with open_gateway() as gateway:
        found = await finding(gateway, "expiry of codes")
    assert "0-receipt" not in found.detail
    assert (found.severity, "0-lasting" in found.detail, "0-expiring" in found.detail) == (
        "warning",
        True,
        False,
    )
    assert "expires_after" in found.remedy


async def test_schema_without_a_migration(open_gateway, admin):
    """After a restore from an older backup, the diagnosis names the command that updates the schema."""
    async with open_gateway() as gateway:
        last = await admin.fetchval("select max(number) from applied_migrations")
        await admin.execute("delete from applied_migrations where number = $1", last)
        try:
            found = await finding(gateway, "schema gateway")
        finally:
            await admin.execute("insert into applied_migrations (number) values ($1)", last)
    assert (found.severity, last in found.detail) == ("error", True)
    assert "tidings migrate gateway" in found.remedy


async def test_settings_that_are_unsafe_in_production(open_gateway):
    """The diagnosis contains the warnings of `/health/ready`, with separate advice."""
    async with open_gateway(service_secret="please-change-me-please-change-me") as gateway:
        found = [one for one in (await diagnosis_of(gateway)).findings if one.subject == "service_secret"]
        refused = await finding(gateway, "users")
    assert [(one.severity, one.services) for one in found] == [("error", ["gateway"])]
    assert found[0].remedy == "Set the output of: openssl rand -hex 32"
    assert (refused.severity, "TIDINGS_SERVICE_SECRET" in refused.remedy) == ("error", True)


async def test_scrape_starts_a_diagnosis(open_gateway):
    """The findings are then up to date for the next scrape."""
    done = {"name": "gateway.diagnosis", "outcome": "done"}
    async with open_gateway(background=True) as gateway:
        before = REGISTRY.get_sample_value("tidings_job_runs_total", done) or 0
        await gateway.get("/metrics")
        await eventually(lambda: (REGISTRY.get_sample_value("tidings_job_runs_total", done) or 0) > before)


async def test_findings_are_metrics(open_gateway):
    """Scrapes show the errors of the last diagnosis, so that alerts see them. The intake is watched, too."""
    async with open_gateway(intake_url=f"http://127.0.0.1:{free_port()}") as gateway:
        await gateway.run("diagnosis")

        async def are_shown():
            lines = (await gateway.get("/metrics")).text.splitlines()
            return {
                'tidings_doctor_findings{area="services",level="error",subject="intake"} 1.0',
                'tidings_service_answers{service="intake"} 0.0',
            } <= set(lines)

        await eventually(are_shown)


async def test_diagnosis_is_cached(open_gateway):
    """Frequent requests get the same diagnosis, without new checks."""
    async with open_gateway() as gateway:
        assert (await diagnosis_of(gateway)).checked_at == (await diagnosis_of(gateway)).checked_at


@pytest.mark.parametrize("area", Area)
def test_manual_covers_all_areas(area):
    """The page that findings link to has an anchor for each area."""
    assert area in anchors(ROOT / "docs" / "doctor.md")

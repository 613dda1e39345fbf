"""Findings from the reports of all processes."""

import msgspec
import pytest

from tidings.kit.data_format import DATA_FORMAT
from tidings.kit.diagnosis.findings import Area, Severity, Subject
from tidings.kit.diagnosis.processes import check_processes
from tidings.kit.diagnosis.reports import ProcessReport, url_without_login
from tidings.kit.ids import now


def report(service, process, **changed):
    """The report of a process."""
    usual = {"release": "2", "data_format": DATA_FORMAT, "at": now()}
    return ProcessReport(service=service, process=process, **usual | changed)


def problems(*reports, **answered):
    """The findings that are not ok, by subject."""
    found = check_processes(reports, answered)
    return {one.subject: one for one in found if one.severity is not Severity.OK}


def test_equal_processes_have_no_findings():
    """Hosts may have several names, and services may have separate databases."""
    gateway = {"broker_url": "amqp://mq:5672/tidings", "database_url": "postgresql://db/one"}
    users = {"database_url": "postgresql://db/two"}
    email = {"broker_url": "amqps://10.0.0.7:5671/tidings"}
    reports = [report("gateway", "a:1", uses=gateway), report("users", "a:2", uses=users)]
    assert problems(*reports, report("email", "b:1", uses=email), email="b:1") == {}


@pytest.mark.parametrize(
    ("setting", "usual", "wrong"),
    [
        ("broker_url", "amqp://mq/tidings", "amqp://mq/staging"),
        ("broker_url", "amqp://mq/tidings", "amqp://mq/"),
        ("public_url", "https://notify.acme.com", "https://staging.acme.com"),
        ("database_url", "postgresql://db/tidings", "postgresql://db/postgres"),
    ],
)
def test_process_with_other_setting_is_named(setting, usual, wrong):
    """The finding names the process that differs from the majority, and its setting."""
    reports = [report("email", f"host:{number}", uses={setting: usual}) for number in range(2)]
    found = problems(*reports, report("email", "host:9", uses={setting: wrong}))
    assert list(found) == [setting]
    assert found[setting].processes == ["email at host:9"]
    assert wrong in found[setting].detail
    assert f"TIDINGS_{setting.upper()}" in found[setting].remedy


def test_several_releases_are_reported():
    """An unfinished upgrade is a warning."""
    found = problems(report("email", "a:1"), report("email", "b:1", release="1"))
    assert found["releases"].severity == "warning"


def test_other_release_with_the_same_version_is_reported():
    """The data format tells the releases apart, because a build can have any version."""
    found = problems(report("email", "a:1", data_format=DATA_FORMAT + 1), report("email", "b:1"))
    assert "Several releases are running" in found["releases"].detail


def test_outdated_process_is_not_an_unfinished_upgrade():
    """A process with an older data format is an error, because it has to be stopped."""
    outdated = report("email", "b:1", release="1", data_format=DATA_FORMAT - 1)
    ((subject, finding),) = problems(report("email", "a:1"), outdated).items()
    assert (subject, finding.severity, finding.processes) == ("outdated release", "error", [outdated.name])


@pytest.mark.parametrize(
    ("service", "setting", "beside"),
    [("push", "email_sender", "email"), ("sms", "gateway_url", "gateway")],
)
def test_setting_that_another_service_makes_necessary(service, setting, beside):
    """It is only missed while that service runs."""
    lacking = report(service, "a:1", lacks=[setting])
    assert problems(lacking) == {}
    assert problems(lacking, report(beside, "a:2"))[setting].services == [service]


def test_process_with_other_redis_is_reported():
    """A process that responds but leaves no report uses another Redis."""
    found = problems(report("gateway", "a:1"), gateway="a:1", email="b:1", users=None)
    assert "TIDINGS_CACHE_URL" in found["redis"].remedy


def test_findings_of_later_release_are_readable():
    """Unknown codes hide neither the report nor its other findings."""
    known = Subject(Area.BROKER, "connection").error("It is not usable", "Start it")
    later = msgspec.json.encode(known).replace(b'"error"', b'"catastrophe"')
    stored = msgspec.json.encode(
        report("email", "b:1", findings=[msgspec.Raw(later), msgspec.Raw(msgspec.json.encode(known))])
    ).replace(b'"schema":1', b'"schema":2,"mood":"fine"')
    found = problems(report("email", "a:1"), msgspec.json.decode(stored, type=ProcessReport), email="a:1")
    assert found["connection"].processes == ["email at b:1"]


@pytest.mark.parametrize(
    ("url", "place"),
    [
        ("amqp://user:hushhush@mq:5672/tidings?heartbeat=5", "amqp://mq:5672/tidings"),
        ("postgresql://user:hush@hush@db1,db2/tidings?password=hushhush", "postgresql://db1,db2/tidings"),
        ("postgresql://user@/tidings?host=/run/postgresql", "postgresql:///run/postgresql/tidings"),
        ("unix:///run/redis.sock?password=hushhush", "unix:///run/redis.sock"),
    ],
)
def test_reports_contain_no_logins(url, place):
    """Reports name the servers of a service without their logins."""
    assert url_without_login(url) == place

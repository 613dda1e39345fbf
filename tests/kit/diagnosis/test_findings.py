"""Findings of several services, merged into one diagnosis."""

import msgspec

from tidings.kit.diagnosis.findings import Area, Subject, merge_findings


def seen_by(service, *findings):
    """The findings of a service."""
    return [msgspec.structs.replace(one, services=[service]) for one in findings]


def test_valid_settings_are_only_reported_by_all():
    """If one service has a wrong setting, the valid settings of others are left out."""
    right = Subject(Area.SETTINGS, "production").ok("No wrong settings found")
    wrong = Subject(Area.SETTINGS, "sender").error("It is an example", "Set yours")
    alike = [*seen_by("gateway", right), *seen_by("users", right)]
    assert [(one.subject, one.services) for one in merge_findings(alike)] == [
        ("production", ["gateway", "users"])
    ]
    assert [one.subject for one in merge_findings([*alike, *seen_by("email", wrong)])] == ["sender"]


def test_other_findings_may_differ_between_services():
    """If one service reaches a server and another does not, both findings are shown."""
    server = Subject(Area.DATABASE, "postgresql")
    found = merge_findings(
        [*seen_by("users", server.ok("Yes")), *seen_by("gateway", server.error("No", "Look"))]
    )
    assert [(one.severity, one.services) for one in found] == [("error", ["gateway"]), ("ok", ["users"])]


def test_finding_names_processes_that_differ():
    """A finding lists processes only if the process that responded does not have it."""
    server = Subject(Area.BROKER, "connection").error("It is not usable", "Start it")
    other = msgspec.structs.replace(server, services=["email"], processes=["email at b:1"])
    assert [one.processes for one in merge_findings([other])] == [["email at b:1"]]
    assert [one.processes for one in merge_findings([other, *seen_by("email", server)])] == [[]]

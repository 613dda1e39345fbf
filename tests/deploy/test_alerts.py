"""The alerts are valid, fire when they should, and have a runbook each."""

import os
import re
import subprocess
from pathlib import Path

import promql_parser
import yaml

from support.programs import require_program

ROOT = Path(__file__).parents[2]
RULES = ROOT / "deploy/chart/files/alerts.yaml"
TESTS = Path(__file__).with_name("alerts.test.yaml")


def rules():
    """All rules, including recording rules."""
    return [rule for group in yaml.safe_load(RULES.read_text())["groups"] for rule in group["rules"]]


def alerts():
    """The rules that alert."""
    return [rule for rule in rules() if "alert" in rule]


def promtool(*arguments):
    """The exit code and output of promtool."""
    command = [require_program("promtool"), *arguments]
    environ = {**os.environ, "GOGC": "1000"}  # collecting garbage would take a quarter of its time
    done = subprocess.run(command, env=environ, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def test_prometheus_accepts_the_rules():
    """Prometheus finds no error in the file, such as two rules with the same name and labels."""
    code, output = promtool("check", "rules", "--lint-fatal", str(RULES))
    assert code == 0, output


def test_alerts_fire_on_time():
    """Each alert is silent a minute before its time, and then fires with its labels, texts and runbook."""
    code, output = promtool("test", "rules", str(TESTS))
    assert code == 0, output


def test_each_alert_is_tested():
    """There is a test case in which it fires."""
    cases = [one for test in yaml.safe_load(TESTS.read_text())["tests"] for one in test["alert_rule_test"]]
    assert {one["alertname"] for one in cases if one["exp_alerts"]} == {rule["alert"] for rule in alerts()}


def test_queries_of_alerts_are_valid():
    """A second parser accepts them too."""
    for rule in rules():
        promql_parser.parse(rule["expr"])


def test_targets_have_no_labels_of_their_own():
    """Such a label replaces that of a metric, so `service` would hide a service that is down."""
    (job,) = yaml.safe_load((ROOT / "deploy/prometheus/prometheus.yaml").read_text())["scrape_configs"]
    assert set(job) == {"job_name", "authorization", "dns_sd_configs"}


def test_each_alert_has_its_runbook():
    """The runbooks are in the order of the alerts, and each alert links to its own."""
    text = (ROOT / "docs/runbooks.md").read_text()
    names = list(dict.fromkeys(rule["alert"] for rule in alerts()))
    assert re.findall(r"^## (Tidings\w+)$", text, re.MULTILINE) == names
    for rule in alerts():
        assert rule["labels"]["severity"] in {"page", "ticket"}
        assert set(rule["annotations"]) == {"summary", "description", "runbook_url"}
        assert rule["annotations"]["runbook_url"] == f"docs/runbooks.md#{rule['alert'].lower()}"


def test_each_runbook_has_its_parts():
    """A runbook contains the meaning, the impact on users, the diagnosis and the mitigation."""
    _, *runbooks = re.split(r"^## Tidings\w+$", (ROOT / "docs/runbooks.md").read_text(), flags=re.MULTILINE)
    for runbook in runbooks:
        parts = re.findall(r"^\*\*(\w+)\.\*\*", runbook, re.MULTILINE)
        assert parts == ["Meaning", "Impact", "Diagnosis", "Mitigation"], runbook

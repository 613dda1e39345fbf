"""`.ci/run`, in a project whose stages take no time."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from support.programs import require_program

ROOT = Path(__file__).parents[2]
USUAL = ["packages", "check", "test", "test-expensive", "test-system"]
FURTHER = ["test-oldest-servers", "test-shipped-servers", "test-long"]
CPU_TIME = '<properties><property name="cpu_seconds" value="7"/></properties>'
PASSED = f'<testcase file="tests/test_slow.py" time="60">{CPU_TIME}</testcase>'
FAILED = '<testcase file="tests/test_wrong.py" time="1"><failure/></testcase>'
SKIPPED = '<testcase file="tests/test_absent.py" time="0"><skipped/></testcase>'


def reporting(tests):
    """A recipe that writes a report of these tests."""
    return f"echo '<testsuite>{tests}</testsuite>' > $(subst --junitxml=,,$(firstword $(ARGS)))"


def run_ci(folder, *options, test=None, check="true"):
    """Run the script with these recipes. Returns its exit code, the stages that ran, and its output."""
    require_program("python3")
    for name in (".ci/run", "scripts/ci_stage.py", "scripts/ci_summary.py"):
        (folder / name).parent.mkdir(exist_ok=True)
        shutil.copy(ROOT / name, folder / name)
    passing = reporting(PASSED)
    recipes = {"packages": "true", "check": check, "test": test or passing, "test-%": passing}
    rules = [f"{target}:\n\t@echo $@ >> ran; {recipe}\n" for target, recipe in recipes.items()]
    (folder / "Makefile").write_text("".join(rules))
    (folder / "ran").touch()
    done = subprocess.run(["bash", folder / ".ci/run", *options], capture_output=True, text=True, check=False)
    return done.returncode, (folder / "ran").read_text().split(), done.stdout + done.stderr


def test_usual_run(tmp_path):
    """It leaves out the long tests, and prints the files with the most CPU time."""
    code, stages, shown = run_ci(tmp_path)
    assert (code, stages) == (0, USUAL), shown
    assert "21 s  tests/test_slow.py" in shown
    assert "\nCI: 3 passed, 0 failed\n" in shown


def test_workflow_runs_all_stages(tmp_path):
    """GitHub runs the same targets as `--all`. Each of them installs its packages."""
    workflow = yaml.safe_load((ROOT / ".github/workflows/checks.yml").read_text())
    code, stages, _ = run_ci(tmp_path, "--all")
    assert (code, stages) == (0, [*USUAL, *FURTHER])
    assert workflow["jobs"]["make"]["strategy"]["matrix"]["target"] == stages[1:]


@pytest.mark.parametrize(
    ("stage", "recipe", "result"),
    [
        ("check", "false", "3 passed, 1 failed"),
        ("test", f"{reporting(PASSED + 2 * FAILED)}; false", "3 passed, 2 failed"),
        ("test", f"{reporting(PASSED)}; false", "3 passed, 1 failed"),
        ("test", "false", "2 passed, 1 failed"),
    ],
    ids=["check", "tests", "after-the-report", "without-a-report"],
)
def test_run_continues_after_a_failed_stage(tmp_path, stage, recipe, result):
    """No stage is repeated, all later ones run, and the run ends with an error."""
    code, stages, shown = run_ci(tmp_path, **{stage: recipe})
    assert (code, stages) == (1, USUAL)
    assert f"make {stage}: failed\n" in shown
    assert f"\nCI: {result}\n" in shown


def test_named_stages(tmp_path):
    """Only the named stages run, in the given order."""
    code, stages, shown = run_ci(tmp_path, "test-long", "check")
    assert (code, stages) == (0, ["test-long", "check"]), shown


def test_cpu_time_includes_daemons(tmp_path):
    """The CPU time of a stage includes a process whose parent has ended, as that of PostgreSQL has."""
    (tmp_path / "daemon.py").write_text("import time\nwhile time.process_time() < 1: pass")
    start = "(python3 daemon.py & echo $$! > pid)"
    wait = "while kill -0 $$(cat pid); do sleep 0.1; done"
    _, _, shown = run_ci(tmp_path, "check", check=f"{start}; {wait}")
    assert int(re.search(r"(\d+) s  make check", shown)[1]) >= 1


def test_stage_that_runs_no_test_fails(tmp_path):
    """Skipped tests prove nothing."""
    code, _, shown = run_ci(tmp_path, test=reporting(SKIPPED))
    assert (code, "make test: failed" in shown) == (1, True)


@pytest.mark.parametrize("options", [["-all"], ["check", "test-sytsem"], ["check", "--all"], ["check test"]])
def test_unknown_stage(tmp_path, options):
    """After a typing mistake, no stage starts, and the error lists them all."""
    code, stages, shown = run_ci(tmp_path, *options)
    assert (code, stages) == (2, [])
    assert f"'{options[-1]}' is not a stage. The stages are: {' '.join(USUAL + FURTHER)}\n" in shown

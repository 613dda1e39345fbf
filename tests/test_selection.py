"""Each test runs in the right target of `make`, and CI skips none without a listed reason."""

import os
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from support.programs import require_program

CONFTEST = """
from support.needs import Needs
from support.skips import NoSilentSkips

def pytest_configure(config):
    config.addinivalue_line("markers", "system")
    config.pluginmanager.register(Needs())
    config.pluginmanager.register(NoSilentSkips())
"""
SKIPS = """
import pytest
from support.skips import NOT_ROOT

@pytest.fixture(scope="module")
def server():
    pytest.skip("no server")

def test_fixture(server): ...

@pytest.mark.skip(reason="no time")
def test_mark(): ...

def test_call():
    pytest.skip("no luck")

@pytest.mark.skipif(True, reason=NOT_ROOT)
def test_listed(): ...
"""
NEEDS = """
import subprocess
import pytest
from support import programs

def test_basic_program():
    subprocess.run(["sh", "-c", ":"], check=True)

def test_other_program():
    subprocess.run(["ls"], check=True)

def test_hidden_call():
    vars(programs)["require_program"]("ls")

@pytest.mark.system
def test_marked(): ...
"""


@pytest.fixture
def outcomes(tmp_path):
    """Runs sample modules with our plugins; returns the outcome of each test by its name."""

    def run(*options, ci="", **modules):
        for name, source in {"conftest": CONFTEST, **modules}.items():
            (tmp_path / f"{name}.py").write_text(source)
        variables = {
            "CI": ci,
            "PYTHONPATH": str(Path(__file__).parent),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        }
        command = [sys.executable, "-m", "pytest", "--junitxml=report.xml", "--basetemp=files", *options]
        subprocess.run(command, cwd=tmp_path, env=os.environ | variables, capture_output=True, check=False)
        cases = ET.parse(tmp_path / "report.xml").iter("testcase")  # noqa: S314 - pytest wrote it
        return {case.get("name"): next((part.tag for part in case), "passed") for case in cases}

    return run


@pytest.mark.parametrize(("ci", "unlisted"), [("true", {"error", "failure"}), ("", {"skipped"})])
def test_skips_fail_in_ci(outcomes, ci, unlisted):
    """Only in CI, the skip of a module, a fixture, a mark or a test fails, unless its reason is listed."""
    module = "import pytest; pytest.importorskip('not_installed')"
    found = outcomes("--continue-on-collection-errors", ci=ci, test_skips=SKIPS, test_module=module)
    assert found.pop("test_listed") == "skipped"
    assert found.keys() == {"test_module", "test_fixture", "test_mark", "test_call"}
    assert set(found.values()) == unlisted


def test_hidden_need_of_a_program_fails(outcomes):
    """A test of `make test` finds only the basic programs, although the machine has others."""
    assert outcomes("-m", "not system", test_needs=NEEDS) == {
        "test_basic_program": "passed",
        "test_other_program": "failure",
        "test_hidden_call": "failure",
    }


@pytest.fixture
def shell():
    """A program that each machine has."""
    return require_program("sh")


@pytest.mark.usefixtures("shell")
def test_need_of_a_fixture_is_found(request):
    """A test needs no mark if one of its fixtures asks for a program."""
    assert request.node.get_closest_marker("system")

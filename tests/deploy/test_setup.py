"""`make up` creates an environment that fits. This project has no dependencies, so nothing is downloaded."""

import os
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from support.programs import require_program
from support.wheels import write_wheel

ROOT = Path(__file__).parents[2]
PROJECT = """
[project]
name = "empty"
version = "1"
requires-python = ">=3.15"

[dependency-groups]
up = []
"""


def run(clone, *command, **variables):
    uv = Path(require_program("uv", ROOT / ".venv-tools/bin/uv"))
    environ = {"PATH": f"{uv.parent}:{os.environ['PATH']}", "HOME": str(clone.parent), "UV_OFFLINE": "1"}
    return subprocess.run(
        command, cwd=clone, env=environ | variables, capture_output=True, text=True, check=False
    )


def set_up(clone, **variables):
    """Run the set-up of `make up`, and return its messages."""
    done = run(clone, "make", ".venv/.set-up", **variables)
    assert done.returncode == 0, done.stderr
    return done.stderr


def ask_python(clone, name):
    """A folder that `sys` names after `activate`."""
    command = f". .venv/bin/activate && python -c 'import sys; print(sys.{name})'"
    return Path(run(clone, "sh", "-c", command).stdout.strip())


@pytest.fixture
def clone(tmp_path):
    """A clone after its first set-up."""
    folder = tmp_path / "a clone"
    for name in ("scripts", "clients/python"):
        shutil.copytree(ROOT / name, folder / name, ignore=shutil.ignore_patterns("site", "src"))
    shutil.copy(ROOT / "Makefile", folder)
    (folder / "pyproject.toml").write_text(PROJECT)
    run(folder, "uv", "lock", "--python", sys.executable).check_returncode()
    set_up(folder, PYTHON=sys.executable)
    return folder


@pytest.fixture
def other_python(tmp_path):
    """A second installation, which shares the libraries of this one."""
    python = tmp_path / "other/bin/python"
    python.parent.mkdir(parents=True)
    shutil.copy(sys.executable, python)
    (tmp_path / "other" / sys.platlibdir).symlink_to(Path(sysconfig.get_path("stdlib")).parent)
    return python


def test_fitting_environment_stays(clone):
    """A second run has nothing to do, with the same `PYTHON` or without one."""
    assert set_up(clone) == ""
    assert set_up(clone, PYTHON=sys.executable) == ""


def test_make_up_keeps_a_plugin(clone):
    """The set-up after an upgrade leaves packages that are not in the lock file."""
    wheel = write_wheel(clone.parent, "acme", "1")
    run(clone, "uv", "pip", "install", wheel).check_returncode()
    (clone / ".venv/.set-up").unlink()
    set_up(clone)
    run(clone, ".venv/bin/python", "-c", "import acme").check_returncode()


@pytest.mark.parametrize("command", [["mv"], ["cp", "-a"]], ids=["moved", "copied"])
def test_clone_in_another_folder(clone, command):
    """It gets an environment of its own."""
    other = clone.with_name("elsewhere")
    subprocess.run([*command, clone, other], check=True)
    set_up(other)
    assert ask_python(other, "prefix") == other / ".venv"


@pytest.mark.parametrize("name", ["python3.99", "/missing/python", "false"])
def test_wrong_python_stops(clone, name):
    """The error names the variable, and the environment stays."""
    done = run(clone, "make", "up", f"PYTHON={name}")
    assert done.returncode != 0
    assert f"PYTHON is {name}," in done.stderr
    assert set_up(clone) == ""


def test_changed_python_takes_effect(clone, other_python):
    """It replaces the Python of an existing environment, and later set-ups keep it."""
    set_up(clone, PYTHON=str(other_python))
    assert ask_python(clone, "base_prefix") == other_python.parents[1]
    (clone / ".venv/.set-up").unlink()
    set_up(clone)
    assert ask_python(clone, "base_prefix") == other_python.parents[1]

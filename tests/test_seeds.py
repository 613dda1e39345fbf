"""`--seed` decides all random values in tests."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

SAMPLE = """
import random, secrets
from uuid import uuid4
import pytest
from hypothesis import given, strategies

def show(name, *values):
    print("\\ndrawn", name, *values, uuid4(), secrets.token_hex(4), secrets.randbits(32), random.random())

@pytest.fixture(scope="session")
def shared():
    show("shared")

@pytest.mark.parametrize("name", ["one", "two"])
def test_drawing(shared, name):
    texts = []
    given(strategies.text())(lambda text: texts.append(text))()
    show(name, ascii(texts))
"""


@pytest.fixture
def run(tmp_path):
    """Runs sample tests with our conftest.py; returns the drawn values by their owner, and the output."""
    tests = Path(__file__).parent
    shutil.copytree(tests / "support", tmp_path / "tests/support")
    shutil.copy(tests / "conftest.py", tmp_path / "tests")
    shutil.copy(tests.parent / "pyproject.toml", tmp_path)
    (tmp_path / "tests/test_sample.py").write_text(SAMPLE)

    def run(seed, *names):
        chosen = [f"tests/test_sample.py::test_drawing[{name}]" for name in names]
        command = [sys.executable, "-m", "pytest", "-s", "--seed", seed, *chosen]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        lines = [line.split(" ", 2) for line in done.stdout.splitlines() if line.startswith("drawn ")]
        return {name: values for _, name, values in lines}, done.stdout

    return run


@pytest.mark.long
def test_seed_decides_the_values_in_any_order(run):
    """The same seed repeats the values of each test and fixture. They differ between tests and seeds."""
    drawn, shown = run("7", "one", "two")
    assert shown.count("--seed 7") == 2
    assert run("7", "two", "one")[0] == drawn
    other, _ = run("8", "one", "two")
    assert len({values.split()[-4] for values in [*drawn.values(), *other.values()]}) == 6
    assert drawn["one"].rsplit(" ", 4)[0] != other["one"].rsplit(" ", 4)[0]

"""Versions of builds."""

import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
UV = shutil.which("uv") or ROOT / ".venv-tools/bin/uv"
# Tests trust a single certificate authority, which may not be that of the package index.
ENVIRON = {name: value for name, value in os.environ.items() if name != "SSL_CERT_FILE"}


def run(*command, **more):
    done = subprocess.run(
        list(map(str, command)), env={**ENVIRON, **more}, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.strip()


def build(checkout, dist, *options, **environ):
    run(UV, "build", *options, "--out-dir", dist, checkout, **environ)
    return next(dist.glob("*.whl"))


@pytest.mark.parametrize(
    ("package", "folder", "files"),
    [
        ("tidings", ROOT, ("pyproject.toml", "LICENSE", "README.md", "scripts/version.py")),
        ("tidings_client", ROOT / "clients/python", ("pyproject.toml", "README.md", "version.py")),
    ],
)
def test_newer_wheel_replaces_an_older_one(package, folder, files, tmp_path):
    """Sources without git make an sdist and a wheel. The next build replaces an installed one."""
    checkout, environment = tmp_path / "checkout", tmp_path / "environment"
    source = f"src/{package}/__init__.py"  # one file is enough to give a version
    for name in (*files, source):
        (checkout / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(folder / name, checkout / name)
    older = build(checkout, tmp_path / "older")
    os.utime(checkout / source, (time.time() + 60,) * 2)
    newer = build(checkout, tmp_path / "newer", "--wheel")

    # pip has the same rules, but takes ten times as long.
    run(UV, "venv", "--python", sys.executable, environment)
    for wheel in (older, newer):
        run(UV, "pip", "install", "--python", environment, "--no-deps", "--no-index", wheel)
        shown = run(UV, "pip", "list", "--python", environment, "--format", "freeze")
        assert f"{package}=={wheel.name.split('-')[1]}" in shown.replace("-", "_")
    assert older.name < newer.name


def test_release_has_its_exact_version(tmp_path):
    """A build that is told its version has no other."""
    wheel = build(ROOT, tmp_path, "--wheel", BUILD_VERSION="1.2.3")
    assert wheel.name == "tidings-1.2.3-py3-none-any.whl"

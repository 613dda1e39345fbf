"""Versions of builds."""

import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest
from packaging.version import Version

from docs.release import RELEASE, versioned_files
from support.programs import require_program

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


def uv(*arguments, **environ):
    return run(require_program(UV), *arguments, **environ)


def build(checkout, dist, *options, **environ):
    uv("build", *options, "--out-dir", dist, checkout, **environ)
    return next(dist.glob("*.whl"))


@pytest.mark.parametrize(
    ("package", "folder", "files"),
    [
        ("tidings", ROOT, ("pyproject.toml", "LICENSE", "README.md", "clients/python/version.py")),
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
    uv("venv", "--python", sys.executable, environment)
    for wheel in (older, newer):
        uv("pip", "install", "--python", environment, "--no-deps", "--no-index", wheel)
        shown = uv("pip", "list", "--python", environment, "--format", "freeze")
        assert f"{package}=={wheel.name.split('-')[1]}" in shown.replace("-", "_")
    assert older.name < newer.name


def test_release_has_its_exact_version(tmp_path):
    """A build that is told its version has no other."""
    wheel = build(ROOT, tmp_path, "--wheel", BUILD_VERSION="1.2.3")
    assert wheel.name == "tidings-1.2.3-py3-none-any.whl"


SCRIPT = "clients/python/version.py"
COMMITTED = "dev20200131090000"


def git(folder, *arguments):
    person = {f"GIT_{role}_{field}": "a" for role in ("AUTHOR", "COMMITTER") for field in ("NAME", "EMAIL")}
    time_of_commit = {"GIT_COMMITTER_DATE": "2020-01-31T10:00:00+01:00"}
    command = [require_program("git"), "-C", folder, *arguments]
    run(*command, GIT_CONFIG_GLOBAL=os.devnull, **person, **time_of_commit)


def version_in(folder):
    return Version(run(sys.executable, folder / SCRIPT, BUILD_VERSION=""))


@pytest.fixture
def repository(tmp_path):
    """A repository whose commit is older than its files."""
    folder = tmp_path / "repository"
    for name in (SCRIPT, ".gitattributes", "src/tidings/__init__.py"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, folder / name)
    # These tests may run in an archive themselves.
    script = re.sub(r'_ARCHIVED = "\d.*"', '_ARCHIVED = "$Format:%ct,%D$"', (folder / SCRIPT).read_text())
    (folder / SCRIPT).write_text(script)
    for arguments in (["init"], ["add", "."], ["commit", "-m", "First"]):
        git(folder, *arguments)
    return folder


def version_of_all_copies(repository, tmp_path):
    """The version that the repository, a shallow clone and an archive all have."""
    git(tmp_path, "clone", "--depth", "1", repository.as_uri(), "clone")
    git(repository, "archive", "--output", tmp_path / "archive.zip", "HEAD")
    shutil.unpack_archive(tmp_path / "archive.zip", tmp_path / "archive")
    (repository / "notes.txt").touch()
    (version,) = {version_in(tmp_path / name) for name in ("repository", "clone", "archive")}
    return version


def test_version_is_that_of_the_commit(repository, tmp_path):
    """A commit without the tag of the release is newer than the release."""
    git(repository, "tag", f"v{RELEASE}1")
    version = version_of_all_copies(repository, tmp_path)
    assert str(version).endswith(COMMITTED)
    assert version > Version(RELEASE)


def test_tagged_commit_is_the_release(repository, tmp_path):
    """A build of the tag has the plain version, until its sources change."""
    git(repository, "tag", "--annotate", "--message", "Release", f"v{RELEASE}")
    assert version_of_all_copies(repository, tmp_path) == Version(RELEASE)
    (repository / "src/tidings/__init__.py").write_text("")
    assert version_in(repository) > Version(RELEASE)


def test_release_stands_in_every_file():
    """The chart and the npm packages name the release. `make reference` writes it there."""
    assert [file for file, text in versioned_files().items() if file.read_text("utf-8") != text] == []


@pytest.mark.parametrize("change", ["edit", "add", "delete"])
def test_changes_make_the_version_newer(repository, change):
    """Sources that are not committed never have the version of their commit."""
    committed = version_in(repository)
    if change == "delete":
        shutil.rmtree(repository / "src")
    else:
        (repository / "src/tidings" / ("__init__.py" if change == "edit" else "new ü.py")).write_text("")
    assert version_in(repository) > committed

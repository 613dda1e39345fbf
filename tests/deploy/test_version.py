"""Versions of builds."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest
import yaml
from packaging.version import Version

from docs.release import IS_RELEASE, RELEASE, versioned_files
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


def mark(script, *, is_release):
    script.write_text(re.sub(r"(?m)^IS_RELEASE = .+", f"IS_RELEASE = {is_release}", script.read_text()))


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
    mark(next(checkout.rglob("version.py")), is_release=False)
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
    mark(folder / SCRIPT, is_release=False)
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
    """A commit after the release is newer than the release, also with another tag."""
    git(repository, "tag", f"v{RELEASE}1")
    version = version_of_all_copies(repository, tmp_path)
    assert str(version).endswith(COMMITTED)
    assert version > Version(RELEASE)


def test_marked_commit_is_the_release(repository, tmp_path):
    """The release needs no tag, no history and no Git. Edits and the next commit are newer."""
    mark(repository / SCRIPT, is_release=True)
    git(repository, "commit", "--all", "-m", "Release")
    assert version_of_all_copies(repository, tmp_path) == Version(RELEASE)
    shutil.rmtree(tmp_path / "clone/.git")
    assert version_in(tmp_path / "clone") == Version(RELEASE)

    (repository / "src/tidings/__init__.py").write_text("")
    assert version_in(repository) > Version(RELEASE)
    mark(repository / SCRIPT, is_release=False)
    git(repository, "commit", "--all", "-m", "Continue")
    assert version_in(repository) > Version(RELEASE)


def test_changelog_names_the_commit_of_each_release():
    """Only a release itself lacks its commit. The next change must name it, and turn IS_RELEASE off."""
    changelog = (ROOT / "CHANGELOG.md").read_text("utf-8")
    releases = re.findall(r"(?m)^\| ([1-9][\d.]+) \| \d{4}-\d\d-\d\d \| \d+ \| *(`[0-9a-f]{40}`)?", changelog)
    assert releases[0][0] == RELEASE
    assert [number for number, commit in releases if not commit] == ([RELEASE] if IS_RELEASE else [])
    assert not (IS_RELEASE and "## Unreleased" in changelog)


def test_tagged_commit_is_the_release(repository, tmp_path):
    """A build of the tag has the plain version, until its sources change."""
    git(repository, "tag", "--annotate", "--message", "Release", f"v{RELEASE}")
    assert version_of_all_copies(repository, tmp_path) == Version(RELEASE)
    (repository / "src/tidings/__init__.py").write_text("")
    assert version_in(repository) > Version(RELEASE)


def start_release_workflow(repository, ref_type, ref_name):
    """The outputs or the error of the step that decides whether a commit is published."""
    workflow = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())
    step = workflow["jobs"]["version"]["steps"][-1]["run"]
    step = step.replace("python3 scripts/version.py", shlex.join([sys.executable, SCRIPT]))
    github = {"GITHUB_REF_TYPE": ref_type, "GITHUB_REF_NAME": ref_name, "GITHUB_OUTPUT": "/dev/stdout"}
    environ = ENVIRON | github | {"BUILD_VERSION": ""}
    done = subprocess.run(
        ["bash", "-ec", step], cwd=repository, env=environ, capture_output=True, text=True, check=False
    )
    assert bool(done.returncode) == done.stdout.startswith("::error::"), done.stderr
    return done.stdout.strip()


def test_workflow_publishes_only_the_release(repository):
    """It starts from a branch or from a tag, and never gives a published number to another commit."""
    assert "is not a release" in start_release_workflow(repository, "branch", "main")
    mark(repository / SCRIPT, is_release=True)
    git(repository, "commit", "--all", "-m", "Release")
    assert start_release_workflow(repository, "branch", "main") == f"version={RELEASE}"
    git(repository, "tag", "--annotate", "--message", "Release", f"v{RELEASE}")
    assert start_release_workflow(repository, "tag", f"v{RELEASE}") == f"version={RELEASE}"
    assert "The tag is v0.0.1" in start_release_workflow(repository, "tag", "v0.0.1")
    git(repository, "commit", "--allow-empty", "-m", "Continue")
    assert "is already the commit" in start_release_workflow(repository, "branch", "main")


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

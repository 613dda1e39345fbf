"""The Dockerfile's step and the server's installer add plug-ins to each release.

Both run with uv in a temporary folder. Tidings and its library are small stand-ins, so nothing is downloaded.
"""

import hashlib
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

from support import wheels
from support.programs import require_program
from support.timeouts import TIMEOUT
from support.wheels import write_wheel

ROOT = Path(__file__).parents[2]
TIDINGS = """
[project]
name = "tidings"
version = "1"
requires-python = ">=3.15"
dependencies = ["library"]
"""
ACME = """
[project]
name = "acme"
version = "1"
dependencies = ["tidings", "library", "helper"]

[build-system]
requires = []
build-backend = "wheels"
backend-path = ["."]

[tool.uv.sources]
library = { path = "../only-on-the-authors-machine" }
"""
NEEDS = ("tidings", "library", "helper")

pytestmark = pytest.mark.system


class Installation:
    """A package index with newer versions of Tidings and of the library that Tidings has locked."""

    plugins: Path
    python: Path

    def __init__(self, folder):
        self.uv = Path(require_program("uv", ROOT / ".venv-tools/bin/uv"))
        self.folder = folder
        self.index = folder / "index"
        self.library = write_wheel(self.index, "library", "1")
        self.prepare()
        write_wheel(self.index, "library", "2")
        write_wheel(self.index, "tidings", "99")
        write_wheel(self.index, "helper", "1")

    def prepare(self):
        raise NotImplementedError

    def run(self, *command, cwd=None):
        environ = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.folder),
            "UV_OFFLINE": "1",
            "UV_FIND_LINKS": str(self.index),
        }
        return subprocess.run(
            command, cwd=cwd or self.folder, env=environ, capture_output=True, text=True, check=False
        )

    def list_plugin(self, line):
        self.plugins.mkdir(parents=True, exist_ok=True)
        (self.plugins / "requirements.txt").write_text(f"{line}\n")

    def read(self, module, name="VERSION"):
        """A value in an installed module; empty if the module is missing."""
        return self.run(self.python, "-c", f"import {module}; print({module}.{name})").stdout.strip()


class Image(Installation):
    """The build stage of the Dockerfile, from the moment when Tidings is installed."""

    def prepare(self):
        self.source = self.folder / "source"
        self.plugins = self.source / "plugins"
        self.environment = self.folder / "environment"
        self.python = self.environment / "bin/python"
        self.source.mkdir()
        (self.source / "pyproject.toml").write_text(TIDINGS)
        self.run(self.uv, "lock", "--python", sys.executable, cwd=self.source).check_returncode()

    def install(self, version):
        wheel = write_wheel(self.folder / "dist", "tidings", version, "library", "left_out")
        self.run(self.uv, "venv", "--clear", "--python", sys.executable, self.environment).check_returncode()
        install = [self.uv, "pip", "install", "--python", self.python, "--no-deps"]
        self.run(*install, wheel, self.library).check_returncode()
        lines = (ROOT / "Dockerfile").read_text().replace("\\\n", "")
        [step] = re.findall(r"(?m)^RUN (.*plugins.*)", lines)
        step = step.replace("/opt/uv/bin/uv", str(self.uv)).replace("/opt/tidings", str(self.environment))
        return self.run("env", "UV_NO_CACHE=1", "sh", "-c", step, cwd=self.source)


class Server(Installation):
    """The installer that `deploy/server/deploy` copies to a server."""

    def prepare(self):
        self.home = self.folder / "home"
        self.plugins = self.folder / "config/plugins"
        self.python = self.home / "current/bin/python"
        (self.home / "tools/bin").mkdir(parents=True)
        (self.home / "tools/bin/uv").symlink_to(self.uv)

    def install(self, version):
        copied = self.folder / "copied"
        shutil.rmtree(copied, ignore_errors=True)
        write_wheel(copied, "tidings", version, "library")
        digest = hashlib.sha256(self.library.read_bytes()).hexdigest()
        (copied / "requirements.txt").write_text(f"library==1 --hash=sha256:{digest}\n")
        installer = shutil.copy(ROOT / "deploy/server/install_release.py", copied)
        options = ["--home", self.home, "--config", self.plugins.parent, "--install-only"]
        return self.run(sys.executable, installer, *options)


@pytest.fixture(params=[Image, Server])
def installation(request, tmp_path):
    return request.param(tmp_path)


def install(installation, version):
    done = installation.install(version)
    assert done.returncode == 0, done.stderr


def add_wheel(installation, needs=NEEDS):
    installation.list_plugin(f"./{write_wheel(installation.plugins, 'acme', '1', *needs).name}")


def add_requirement(installation):
    write_wheel(installation.index, "acme", "1", *NEEDS)
    installation.list_plugin("acme==1")


def add_folder(installation, line="./acme"):
    installation.list_plugin(line)
    folder = installation.plugins / "acme"
    folder.mkdir()
    (folder / "pyproject.toml").write_text(ACME)
    (folder / "acme.py").write_text("EDITION = 'first'")
    shutil.copy(wheels.__file__, folder)


def add_editable_folder(installation):
    add_folder(installation, "-e ./acme")


@pytest.mark.parametrize("add", [add_wheel, add_requirement, add_folder, add_editable_folder])
def test_each_release_gets_the_plugins(installation, add):
    """That includes an older one. The index supplies only the plug-in's own dependency."""
    add(installation)
    for release in ("2", "1"):
        install(installation, release)
        versions = [installation.read(name) for name in ("tidings", "library", "acme", "helper")]
        assert versions == [release, "1", "1", "1"]


def test_same_release_gets_a_new_or_edited_plugin(installation):
    """Without the folder, the release has no plug-in."""
    install(installation, "1")
    assert (installation.read("tidings"), installation.read("acme")) == ("1", "")

    add_folder(installation)
    install(installation, "1")
    assert installation.read("acme", "EDITION") == "first"

    (installation.plugins / "acme/acme.py").write_text("EDITION = 'second'")
    install(installation, "1")
    assert installation.read("acme", "EDITION") == "second"


def test_plugin_cannot_replace_tidings(installation):
    """Neither its requirement nor a line in the list fetches another Tidings."""
    wheel = write_wheel(installation.plugins, "acme", "1", "tidings>=99")
    installation.list_plugin(f"./{wheel.name}\nTidings==99\n{installation.index}/tidings-99-py3-none-any.whl")
    install(installation, "1")
    assert (installation.read("tidings"), installation.read("acme")) == ("1", "1")


def test_plugin_cannot_change_a_locked_version(installation):
    """The error names the plug-in and the library."""
    add_wheel(installation, ["library>=2"])
    done = installation.install("1")
    assert done.returncode != 0
    assert "acme" in done.stderr
    assert "library" in done.stderr


@pytest.mark.parametrize("line", ["acme==1", "./acme", "./acme-1-py3-none-any.whl"])
def test_missing_plugin_stops_the_installation(installation, line):
    """The error names the package."""
    installation.list_plugin(line)
    done = installation.install("1")
    assert done.returncode != 0
    assert "acme" in done.stderr


def test_plugins_need_their_list(installation):
    """A wheel alone in the folder is not silently ignored."""
    write_wheel(installation.plugins, "acme", "1")
    done = installation.install("1")
    assert done.returncode != 0
    assert "requirements.txt" in done.stderr


def test_server_leaves_a_release_of_the_same_second_alone(tmp_path):
    """The new release gets another folder, although its version and time are those of an earlier one."""
    server = Server(tmp_path)
    start = int(time.time())
    seconds = map(time.gmtime, range(start, start + int(TIMEOUT)))
    earlier = [server.home / "releases" / time.strftime("1-%Y%m%dT%H%M%SZ", one) for one in seconds]
    for folder in earlier:
        folder.mkdir(parents=True)
        (folder / "pyvenv.cfg").write_text("earlier")
    install(server, "1")
    assert server.read("tidings") == "1"
    assert {(folder / "pyvenv.cfg").read_text() for folder in earlier} == {"earlier"}


def test_server_keeps_its_release_if_a_plugin_fails(tmp_path):
    """The previous release keeps its own copy of the plug-in, and the new release is removed."""
    server = Server(tmp_path)
    add_folder(server)
    install(server, "1")
    shutil.rmtree(server.plugins / "acme")
    done = server.install("2")
    assert done.returncode == 1
    assert f"Nothing has changed. Correct {server.plugins}/requirements.txt" in done.stderr
    assert (server.read("tidings"), server.read("acme")) == ("1", "1")
    assert len(list((server.home / "releases").iterdir())) == 1

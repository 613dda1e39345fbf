"""Deployment to a server over SSH: a private sshd on the loopback address, and a service that really runs."""

import getpass
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import zipfile
from contextlib import suppress
from pathlib import Path

import httpx
import pytest

from support.ports import free_port
from support.programs import require_program
from support.servers import SERVICE_SECRET
from support.timeouts import TIMEOUT
from support.wheels import write_wheel

ROOT = Path(__file__).parents[2]
RESTART = Path(__file__).with_name("restart.py")
PACKAGES = ("PIP_", "UV_", "SSL_CERT_DIR")
"""How variables begin that say where this machine gets its packages."""

pytestmark = pytest.mark.long


@pytest.fixture
def ssh_config(tmp_path):
    """What `ssh -F` needs to reach a server of this test alone, as the host `server`."""
    sshd = require_program("sshd")
    for name in ("host_key", "user_key"):
        command = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name, "-f", tmp_path / name]
        subprocess.run(command, check=True)
    port = free_port()
    passed = [f"{name}={value}" for name, value in os.environ.items() if name.startswith(PACKAGES)]
    passed.append(f"PATH={tmp_path}/bin:{os.environ['PATH']}")  # for a stand-in of systemctl
    lines = [
        f"ListenAddress 127.0.0.1:{port}",
        f"HostKey {tmp_path}/host_key",
        f"AuthorizedKeysFile {tmp_path}/user_key.pub",
        "PasswordAuthentication no",
        "KbdInteractiveAuthentication no",
        "UsePAM no",
        "StrictModes no",  # the folder for temporary files is writable for all
        "PidFile none",
        " ".join(["SetEnv", *(f'"{one}"' for one in (*passed, f"TMPDIR={tempfile.gettempdir()}"))]),
    ]
    (tmp_path / "sshd_config").write_text("\n".join(lines) + "\n")
    if os.getuid() == 0:
        Path("/run/sshd").mkdir(mode=0o755, exist_ok=True)  # as its service does: sshd demands it of root
    host_key = (tmp_path / "host_key.pub").read_text()
    (tmp_path / "known_hosts").write_text(f"[127.0.0.1]:{port} {host_key}")
    config = tmp_path / "ssh_config"
    config.write_text(
        f"Host server\nHostName 127.0.0.1\nPort {port}\nUser {getpass.getuser()}\n"
        f"IdentityFile {tmp_path}/user_key\nIdentitiesOnly yes\nUserKnownHostsFile {tmp_path}/known_hosts\n"
        "ConnectionAttempts 60\n"  # sshd may not listen yet
    )
    with subprocess.Popen([sshd, "-D", "-e", "-f", tmp_path / "sshd_config"], cwd=tmp_path) as server:
        yield config
        server.terminate()


@pytest.fixture
def release(tmp_path):
    """A wheel of this checkout with its requirements, as `make dist` writes them."""
    uv = shutil.which("uv") or ROOT / ".venv-tools/bin/uv"
    dist = tmp_path / "dist"
    # Tests believe a single authority, which need not be that of the packages.
    clean = {name: value for name, value in os.environ.items() if name != "SSL_CERT_FILE"}
    subprocess.run([uv, "build", "--quiet", "--wheel", "--out-dir", dist], cwd=ROOT, env=clean, check=True)
    export = ["export", "--quiet", "--frozen", "--no-dev", "--all-extras", "--no-emit-project"]
    subprocess.run([uv, *export, "--output-file", dist / "requirements.txt"], cwd=ROOT, env=clean, check=True)
    return next(dist.glob("*.whl"))


def broken(release):
    """The same release with a user service that ends as soon as it starts."""
    folder = release.parent.with_name("broken")
    folder.mkdir()
    shutil.copy(release.with_name("requirements.txt"), folder)
    with zipfile.ZipFile(release) as whole, zipfile.ZipFile(folder / release.name, "w") as copy:
        for entry in whole.infolist():
            fault = b"\nraise SystemExit(1)\n" if entry.filename == "tidings/users/app.py" else b""
            copy.writestr(entry, whole.read(entry) + fault)
    return folder / release.name


def with_version(release, version):
    """The same release with another number."""
    folder = release.parent.with_name(version)
    folder.mkdir()
    shutil.copy(release.with_name("requirements.txt"), folder)
    own = release.name.split("-")[1]
    wheel = folder / release.name.replace(own, version)
    with zipfile.ZipFile(release) as whole, zipfile.ZipFile(wheel, "w") as copy:
        for name in whole.namelist():
            content = whole.read(name).replace(own.encode(), version.encode())
            copy.writestr(name.replace(own, version), content)
    return wheel


@pytest.fixture
async def server(service_database, own_valkey_url, tmp_path):
    """The folders of a server that is to run the user or the template service, and its port."""
    home, config, port = tmp_path / "home", tmp_path / "config", free_port()
    secrets = {
        "service_secret": SERVICE_SECRET,
        "users_database_url": await service_database("users"),
        "templates_database_url": await service_database("templates"),
        "cache_url": own_valkey_url,
    }
    write_config(config, port, secrets)
    yield home, config, port
    for started in home.glob("*.pid"):
        with suppress(ProcessLookupError):
            os.kill(int(started.read_text()), signal.SIGTERM)


def write_config(config, port, secrets):
    (config / "secrets").mkdir(parents=True)
    ports = f"TIDINGS_USERS_PORT={port}\nTIDINGS_TEMPLATES_PORT={port}\n"
    (config / "tidings.env").write_text(f"{ports}TIDINGS_OPTIONAL_SERVICES=none\n")
    for name, value in secrets.items():
        (config / "secrets" / name).write_text(value)


def test_a_release_goes_live_or_is_taken_back(ssh_config, release, server):
    """A healthy release goes to work; one that does not become healthy makes way for the one before."""
    home, config, port = server
    ready = f"http://127.0.0.1:{port}/health/ready"
    plugin = write_wheel(config / "plugins", "acme", "1", "tidings", "msgspec")
    (config / "plugins/requirements.txt").write_text(f"./{plugin.name}\n")

    def deploy(wheel, patience=TIMEOUT, awaited="", service="users"):
        options = ["--home", home, "--config", config, "--services", service, "--patience", str(patience)]
        restart = f"{sys.executable} {RESTART} {home} {config} {{}} {awaited}"
        command = [ROOT / "deploy/server/deploy", "-F", ssh_config, "server", wheel, *options]
        return subprocess.run([*command, "--restart", restart], capture_output=True, text=True, check=False)

    def is_ready():
        return httpx.get(ready, timeout=TIMEOUT).status_code == 200

    done = deploy(release)
    assert done.returncode == 0, done.stdout + done.stderr
    assert is_ready()
    good = (home / "current").resolve()

    # The patience passes in full. It can be short, because this restart waits for a release that works.
    done = deploy(broken(release), patience=6, awaited=ready)
    assert (done.returncode, "was removed" in done.stderr) == (1, True), done.stdout + done.stderr
    assert is_ready()
    assert (home / "current").resolve() == good
    assert list((home / "releases").iterdir()) == [good]
    subprocess.run([good / "bin/python", "-c", "import acme"], check=True)

    # Another major version is refused before it migrates.
    done = deploy(with_version(release, "99.0.0"))
    assert (done.returncode, "cannot run beside it" in done.stderr) == (1, True), done.stdout + done.stderr
    assert (is_ready(), list((home / "releases").iterdir())) == (True, [good])

    # So are settings without the list, which would leave the optional services stopped.
    settings = (config / "tidings.env").read_text()
    (config / "tidings.env").write_text(settings.replace("TIDINGS_OPTIONAL", "#"))
    done = deploy(release)
    assert (done.returncode, "lacks TIDINGS_OPTIONAL_SERVICES" in done.stderr) == (1, True), done.stderr

    # And settings with which one process would not start.
    (config / "tidings.env").write_text(f"{settings}TIDINGS_SMS_URL=http://127.0.0.1:8008\n")
    done = deploy(release, service="all")
    assert (done.returncode, "lacks sms" in done.stderr) == (1, True), done.stderr
    assert "up to date" not in done.stdout
    (config / "tidings.env").write_text(settings)

    # The version is the same, and the old process stays healthy.
    options = ["--home", home, "--config", config, "--services", "users", "--patience", "1"]
    command = [ROOT / "deploy/server/deploy", "-F", ssh_config, "server", release, *options]
    done = subprocess.run([*command, "--restart", "true"], capture_output=True, text=True, check=False)
    assert (done.returncode, "was removed" in done.stderr) == (1, True), done.stdout + done.stderr
    assert (home / "current").resolve() == good


def test_a_first_installation_and_the_next(ssh_config, release, server, tmp_path):
    """The first one installs and enables units, and stores templates. The next restarts the enabled units."""
    home, config, _ = server
    units, systemctl = tmp_path / "system", tmp_path / "bin/systemctl"
    units.mkdir()
    systemctl.parent.mkdir()
    stand_in = RESTART.with_name("systemctl.py")
    systemctl.write_text(f'#!/bin/sh\nexec {sys.executable} {stand_in} {home} {config} "$@"\n')
    systemctl.chmod(0o755)
    earlier = release.with_name("tidings-9.0.0-py3-none-any.whl")
    earlier.touch()
    os.utime(earlier, (0, 0))

    def deploy(*more):
        options = ["--home", home, "--config", config, "--units", units, "--patience", str(TIMEOUT), *more]
        command = [ROOT / "deploy/server/deploy", "-F", ssh_config, "server", release, earlier, *options]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    deploy("--install-only")
    assert not (home / "systemctl.log").exists()
    subprocess.run([home / "current/bin/python", "-c", "import botocore, opentelemetry.sdk"], check=True)

    assert "password-reset" in deploy("--services", "templates")
    assert "password-reset" not in deploy()
    assert (units / "tidings@.service").exists()
    assert (home / "systemctl.log").read_text().splitlines() == [
        "daemon-reload",
        "enable tidings.target tidings@templates.service",
        "restart tidings@templates.service",
        "restart tidings@templates.service",
    ]

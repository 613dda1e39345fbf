"""The systemd units."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from msgspec.structs import fields

from deploy.variables import SERVICES, WITHOUT_SECRET, known_variables, variables_in
from support.programs import require_program
from tidings.cli.ports import set_up
from tidings.kit.settings import HttpSettings, load_settings

UNITS = Path(__file__).parents[2] / "deploy" / "systemd"
MAX_EXPOSED = 15
"""Tenths on the scale of systemd-analyze, which ends at 100."""
UNIT_NAMES = ("all", *SERVICES)
SECRETS = {
    "broker_url": "amqp://tidings:secret@127.0.0.1/",
    "cache_url": "redis://127.0.0.1/0",
    "service_secret": "3d0f6c1be2b84a7fb3b19b6a0e0f4a52c7d1e8f94b6a2d35",
    "outbox_api_key": "tdg_live_relay",
    "gateway_bootstrap_api_key": f"tdg_live_{'a' * 32}",
}


def lines_of(service):
    """All that the units say of a service."""
    files = (UNITS / "tidings@.service", UNITS / f"tidings@{service}.service.d" / "secrets.conf")
    return "\n".join(file.read_text() for file in files)


def test_systemd_takes_them(tmp_path):
    """Systemd understands every line, and finds each service well locked in."""
    program = require_program("systemd-analyze")
    for file in UNITS.rglob("*.*"):
        if file.is_file():
            copy = tmp_path / file.relative_to(UNITS)
            copy.parent.mkdir(exist_ok=True)
            copy.write_text(
                file.read_text().replace("/opt/tidings/current/bin", str(Path(sys.executable).parent))
            )
    services = [f"tidings@{service}.service" for service in UNIT_NAMES]
    for command in (
        ["verify", "--man=no", *services, "tidings.target"],
        ["--offline=true", f"--threshold={MAX_EXPOSED}", "--no-pager", "security", *services],
    ):
        done = subprocess.run([program, *command], cwd=tmp_path, capture_output=True, text=True, check=False)
        assert (done.returncode, "Unknown" in done.stderr) == (0, False), done.stdout + done.stderr


@pytest.mark.parametrize("unit", UNIT_NAMES)
def test_services_accept_their_settings(unit, tmp_path):
    """The example's settings and the credentials of its unit are all that a service needs."""
    lines = (UNITS / "tidings.env").read_text().splitlines()
    settings = [line.removeprefix("#") for line in lines]  # those of optional services are comments
    environment = dict(line.split("=", 1) for line in settings if line.startswith("TIDINGS_"))
    # An empty one takes back those before it.
    loaded = lines_of(unit).rpartition("\nLoadCredential=\n")[2]
    credentials = re.findall(r"^LoadCredential=(\w+):/etc/tidings/secrets/\1$", loaded, re.MULTILINE)
    for name in credentials:
        url = "postgresql://tidings@127.0.0.1/tidings"
        (tmp_path / name).write_text(
            SECRETS.get(name, url if name.endswith("url") else "a private key of tests")
        )
    files = dict(re.findall(r"^Environment=(\w+)=%d/(\w+)$", lines_of(unit), re.MULTILINE))
    unset = " ".join(re.findall(r"^UnsetEnvironment=(.*)$", lines_of(unit), re.MULTILINE)).split()
    files = {variable: name for variable, name in files.items() if variable not in unset}
    assert sorted(files.values()) == sorted(credentials)
    environment |= {variable: str(tmp_path / name) for variable, name in files.items()}
    for service in set_up(SERVICES, environment) if unit == "all" else [unit]:
        settings = load_settings(SERVICES[service], service, environment)
        assert (settings.service_secret == SECRETS["service_secret"]) is (unit not in WITHOUT_SECRET)


def test_a_stop_is_long_enough():
    """The last requests and then the messages at work have the time that a service gives them."""
    (default,) = (one.default for one in fields(HttpSettings) if one.name == "shutdown_seconds")
    patience = re.search(r"^TimeoutStopSec=(\d+)$", lines_of("email"), re.MULTILINE)[1]
    assert int(patience) > 2 * default


def test_variables_exist():
    """Every variable in units and example is one that a service reads."""
    text = "\n".join(file.read_text() for file in UNITS.rglob("*") if file.is_file())
    assert variables_in(text) <= known_variables()

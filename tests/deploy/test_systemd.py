"""The systemd units."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from msgspec.structs import fields

from deploy.variables import SERVICES, WITHOUT_SECRET, known_variables, variables_in
from support.programs import require_program
from tidings.cli.installation.addresses import addresses_apart, addresses_together
from tidings.cli.ports import STORING
from tidings.kit.settings import HttpSettings, load_settings

pytestmark = pytest.mark.expensive

UNITS = Path(__file__).parents[2] / "deploy" / "systemd"
MAX_EXPOSED = 15
"""Tenths on the scale of systemd-analyze, which ends at 100."""
UNIT_NAMES = ("all", *SERVICES)
UNIT = (UNITS / "tidings@.service").read_text()
RELEASE = Path(sys.executable).parents[1]
SECRETS = {
    "broker_url": "amqp://tidings:secret@127.0.0.1/",
    "cache_url": "redis://127.0.0.1/0",
    "service_secret": "3d0f6c1be2b84a7fb3b19b6a0e0f4a52c7d1e8f94b6a2d35",
    "metrics_token": "9b1e7a40c3d24f6e8a5b0c7d2e9f1a3b5c7d9e0f2a4b6c8d",
    "outbox_api_key": "tdg_live_relay",
    "gateway_bootstrap_api_key": f"tdg_live_{'a' * 32}",
    "email_dkim_key": "a private key of tests",
    "push_vapid_private_key": "another private key of tests",
    **{f"{name}_database_url": f"postgresql://{name}@127.0.0.1/tidings" for name in (*STORING, "outbox")},
}


def read_variables(file):
    lines = file.read_text().splitlines()
    pairs = (line.split("=", 1) for line in lines if line.startswith("TIDINGS_"))
    return {name: value.strip("'") for name, value in pairs}


def test_shell_reads_the_example():
    """A script that reads the example's settings gets the same values as the services."""
    script = 'set -ea; . "$0"; exec /usr/bin/env'
    shown = subprocess.check_output(["/bin/sh", "-c", script, UNITS / "tidings.env"], env={}, text=True)
    found = dict(line.split("=", 1) for line in shown.splitlines() if line.startswith("TIDINGS_"))
    assert found == read_variables(UNITS / "tidings.env")


@pytest.fixture
def prepare(tmp_path):
    """Runs the step before a unit's start. Returns its result, and the folder of the unit's copies."""
    secrets = tmp_path / "secrets"
    secrets.mkdir()
    for name, value in SECRETS.items():
        (secrets / name).write_text(value)

    def run(unit, **variables):
        copies = tmp_path / unit
        copies.mkdir(exist_ok=True)
        command = ["sh", UNITS / "tidings@.service.d/prepare.sh", unit, RELEASE, secrets]
        environment = {"PATH": os.defpath, "RUNTIME_DIRECTORY": str(copies), **variables}
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False), copies

    return run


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
def test_services_accept_their_settings(unit, prepare, tmp_path):
    """The example's settings, once filled in, and the copies of its unit are all that a service needs."""
    (tmp_path / "secrets/sms_providers.toml").write_text("[providers.main]\n")
    settings = read_variables(UNITS / "tidings.env") | {"TIDINGS_OPTIONAL_SERVICES": "inbox,sms,chat,outbox"}
    settings["TIDINGS_SMS_COUNTRIES"] = "GB"
    settings["TIDINGS_PUBLIC_URL"] = "https://notify.example.com"
    settings["TIDINGS_EMAIL_SENDER"] = "hello@example.com"
    done, copies = prepare(unit, **settings)
    assert done.returncode == 0, done.stderr
    settings["TIDINGS_SECRETS_FOLDER"] = str(copies)
    settings |= addresses_together(settings) if unit == "all" else addresses_apart(settings)
    for service in SERVICES if unit == "all" else [unit]:
        loaded = load_settings(SERVICES[service], service, settings)
        if unit != "all":
            assert (loaded.service_secret == SECRETS["service_secret"]) is (unit not in WITHOUT_SECRET)


def test_a_new_file_reaches_only_its_service(prepare, tmp_path):
    """A file in the folder needs no line in a unit."""
    (tmp_path / "secrets/email_smtp_password").write_text("abc$def9")
    assert (prepare("email")[1] / "email_smtp_password").read_text() == "abc$def9"
    assert [file.name for file in prepare("console")[1].glob("[!.]*")] == ["metrics_token"]


@pytest.mark.parametrize(
    ("listed", "code"), [("inbox", 1), ("", 1), ("inbox,chat", 0), (None, 0), ("cht", 0)]
)
def test_the_list_decides_which_units_start(listed, code, prepare):
    """A unit is skipped if the list lacks it. It starts without a list, and to report a mistake in it."""
    variables = {} if listed is None else {"TIDINGS_OPTIONAL_SERVICES": listed}
    assert prepare("chat", **variables)[0].returncode == code


def test_a_missing_folder_fails_the_start(prepare, tmp_path):
    """The unit is not skipped, and the log names the folder."""
    shutil.rmtree(tmp_path / "secrets")
    done, _ = prepare("gateway")
    assert (done.returncode, str(tmp_path / "secrets") in done.stderr) == (255, True), done.stderr


def test_every_service_stops_in_order_with_the_gateway():
    """The gateway stops after its callers, and before the services that it calls."""
    text = (UNITS / "tidings@gateway.service.d/order.conf").read_text()
    assert {"gateway", *re.findall(r"tidings@(\w+)", text)} == set(SERVICES)


def test_a_stop_is_long_enough():
    """The last requests and then the messages at work have the time that a service gives them."""
    (default,) = (one.default for one in fields(HttpSettings) if one.name == "shutdown_seconds")
    patience = re.search(r"^TimeoutStopSec=(\d+)$", UNIT, re.MULTILINE)[1]
    assert int(patience) > 2 * default


def test_variables_exist():
    """Every variable in units and example is one that a service reads."""
    text = "\n".join(file.read_text() for file in UNITS.rglob("*") if file.is_file())
    assert variables_in(text) <= known_variables() | {"TIDINGS_OPTIONAL_SERVICES", "TIDINGS_SECRETS_FOLDER"}

"""The deployment files are valid, and only name settings and files that exist."""

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from deploy.variables import SERVICES
from support.programs import require_program

pytestmark = pytest.mark.expensive

ROOT = Path(__file__).parents[2]
TOOLS = Path(sys.executable).parent
LINTERS = {
    "Dockerfile": [TOOLS / "hadolint"],
    "compose.yaml": [TOOLS / "check-jsonschema", "--builtin-schema", "vendor.compose-spec"],
    "compose.small.yaml": [TOOLS / "check-jsonschema", "--builtin-schema", "vendor.compose-spec"],
    "compose.production.yaml": [TOOLS / "check-jsonschema", "--builtin-schema", "vendor.compose-spec"],
}
INSTALLED_LINTERS = {
    "deploy/prometheus/prometheus.yaml": ["promtool", "check", "config", "--syntax-only"],
    "deploy/prometheus/alertmanager.yaml": ["amtool", "check-config"],
}
COMPOSE_FILES = [name for name in LINTERS if name.startswith("compose")]
COMMAND_VARIABLES = {"TIDINGS_SECRETS_FOLDER", "TIDINGS_SERVICES_HOST", "TIDINGS_OLD_DATABASE_URL"}
"""Variables that are not the setting of a service."""


@pytest.mark.parametrize("name", LINTERS)
def test_files_pass_their_linters(name: str) -> None:
    """The program for each file can read it."""
    lint(name, *LINTERS[name])


@pytest.mark.parametrize("name", INSTALLED_LINTERS)
def test_monitoring_files_pass_their_linters(name: str) -> None:
    """Prometheus and Alertmanager can read their files."""
    program, *options = INSTALLED_LINTERS[name]
    lint(name, require_program(program), *options)


def lint(name: str, *command: str | Path) -> None:
    done = subprocess.run([*command, ROOT / name], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("name", COMPOSE_FILES)
def test_settings_of_containers_exist(name: str) -> None:
    """Each variable is in the manual."""
    manual = (ROOT / "docs" / "reference/settings.md").read_text()
    # All services can have the setting of one: TIDINGS_USERS_CACHE_URL as TIDINGS_CACHE_URL.
    known = COMMAND_VARIABLES | {
        name
        for service, setting in re.findall(r"^\| `TIDINGS_([A-Z]+_)?(\w+)`", manual, re.MULTILINE)
        for name in (f"TIDINGS_{service}{setting}", f"TIDINGS_{setting}")
    }
    for service, one in _services(name).items():
        settings = {key: value for key, value in one.get("environment", {}).items() if "TIDINGS_" in key}
        assert {key for key in settings if not {key, key.removesuffix("_FILE")} & known} == set(), service


@pytest.mark.parametrize("name", COMPOSE_FILES)
def test_mounted_files_exist(name: str) -> None:
    """All files that containers mount from this repository exist."""
    sources = [volume.split(":")[0] for one in _services(name).values() for volume in one.get("volumes", [])]
    files = {source for source in sources if source.startswith("./") and source != "./secrets"}
    assert {source for source in files if not (ROOT / source).is_file()} == set()


@pytest.mark.parametrize("name", COMPOSE_FILES)
def test_no_container_runs_the_default_command(name: str) -> None:
    """The image would start all of Tidings."""
    for service, one in _services(name).items():
        assert "tidings" not in one["image"] or one.keys() & {"command", "entrypoint"}, service


def test_serve_has_the_login_of_the_restore() -> None:
    """It then owns the restored tables."""
    restore = _services("compose.small.yaml")["restore"]["environment"]
    serve = _services("compose.small.yaml")["tidings"]["environment"]
    assert serve["DATABASE_URL"] == restore["TIDINGS_ADMIN_DATABASE_URL"]


def test_one_process_has_no_default_command() -> None:
    """Compose then refuses an installation whose proxy still expects the ports of `run all`."""
    (command,) = _services("compose.small.yaml")["tidings"]["command"]
    assert re.fullmatch(r"\$\{TIDINGS_COMMAND:\?[^$}]*8004 and 8005[^$}]*=serve[^$}]*\}", command)


def test_each_replica_has_a_port() -> None:
    """Public services have a port on the machine for each container, for a reverse proxy."""
    services = _services("compose.production.yaml")
    for name in ("gateway", "push", "console"):
        (published,) = services[name]["ports"]
        first, _, last = published.partition(":-")[2].partition("}")[0].partition("-")
        assert int(last or first) - int(first) + 1 == services[name]["deploy"].get("replicas", 1), name


def test_each_service_has_its_own_secrets() -> None:
    """A service mounts only the copies that were made for it, and their copier has no network."""
    services = _services("compose.production.yaml")
    running = {name: one for name, one in services.items() if one.get("command", [""])[0] == "run"}
    assert {one["command"][1] for one in running.values()} == set(SERVICES)
    for one in running.values():
        service = one["command"][1]
        assert one["volumes"] == [f"secrets-{service}:/run/secrets"]
        assert f"secrets-{service}:/copies/{service}" in services["secrets"]["volumes"]
    assert services["secrets"]["network_mode"] == "none"


def test_trial_shares_nothing_with_production() -> None:
    """Its project, image and volumes have other names, and those of stored data are the names of 1.0."""
    trial, small, production = (yaml.safe_load((ROOT / name).read_text()) for name in COMPOSE_FILES)
    assert small["name"] == production["name"] == "${PROJECT_NAME:-tidings}"
    assert trial["name"] == "tidings-trial"
    assert {one["image"] for one in trial["services"].values() if "build" in one} == {"tidings-simulator"}
    assert small["volumes"] == {"production-postgres": None, "production-valkey": None}
    assert trial["volumes"] == {name: {"name": f"tidings_{name}"} for name in trial["volumes"]}


def test_one_service_builds_the_trial_image() -> None:
    """Builds of one name can collide. The other services wait for that service, and pull nothing."""
    services = _services("compose.yaml")
    (builder,) = (name for name, one in services.items() if "build" in one)

    def needs_builder(name: str) -> bool:
        return name == builder or any(map(needs_builder, services[name].get("depends_on", {})))

    for name, one in services.items():
        if one["image"] == services[builder]["image"]:
            assert (one["pull_policy"], needs_builder(name)) == ("never", True), name


def test_broker_check_runs_as_the_server() -> None:
    """A check as root could create the cookie file first, and the server could not read it."""
    assert _services("compose.yaml")["rabbitmq"]["user"] == "rabbitmq"


def test_manual_avoids_what_ubuntu_cannot_install() -> None:
    """Ubuntu 26.04's `install` refuses an owner without an account, and cannot replace a file from a pipe."""
    refused = re.compile(r"\binstall [^|`\n]*(?:-[og] ?\d|/dev/stdin)")
    assert [page for page in (ROOT / "docs").rglob("*.md") if refused.search(page.read_text("utf-8"))] == []


@pytest.mark.parametrize("name", COMPOSE_FILES)
def test_up_can_wait_for_every_container(name: str) -> None:
    """`up --wait` fails if a container ends, unless another one waits for its end."""
    started = {service: one for service, one in _services(name).items() if "profiles" not in one}
    ending = {service for service, one in started.items() if not {"restart", "healthcheck"} & one.keys()}
    awaited = {
        service
        for one in started.values()
        for service, needed in one.get("depends_on", {}).items()
        if needed["condition"] == "service_completed_successfully"
    }
    assert ending == awaited


def test_backup_replaces_no_container() -> None:
    """`run` would replace a dependency whose settings have changed, as they have before an upgrade."""
    assert [name for name in COMPOSE_FILES[1:] if "depends_on" in _services(name)["backup"]] == []


def test_containers_are_locked_down() -> None:
    """Containers with our images have a read-only root and no capabilities."""
    ours = [one for name in COMPOSE_FILES for one in _services(name).values() if "tidings" in one["image"]]
    assert len(ours) >= 15
    for one in ours:
        assert (one["read_only"], one["cap_drop"]) == (True, ["ALL"])


def _services(name: str) -> dict[str, dict[str, Any]]:
    return dict(yaml.safe_load((ROOT / name).read_text())["services"])

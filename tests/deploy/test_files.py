"""The deployment files are valid, and only name settings and files that exist."""

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from support.programs import require_program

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
    """Each variable is in the manual, and the container has each file with a secret."""
    manual = (ROOT / "docs" / "reference/settings.md").read_text()
    # All services can have the setting of one: TIDINGS_USERS_CACHE_URL as TIDINGS_CACHE_URL.
    known = {
        name
        for service, setting in re.findall(r"^\| `TIDINGS_([A-Z]+_)?(\w+)`", manual, re.MULTILINE)
        for name in (f"TIDINGS_{service}{setting}", f"TIDINGS_{setting}")
    }
    for service, one in _services(name).items():
        settings = {key: value for key, value in one.get("environment", {}).items() if "TIDINGS_" in key}
        assert {key for key in settings if not {key, key.removesuffix("_FILE")} & known} == set(), service
        if "secrets" in one:
            named = set(re.findall(r"/run/secrets/\w+", str(settings)))
            assert named == {f"/run/secrets/{secret}" for secret in one["secrets"]}, service


@pytest.mark.parametrize("name", COMPOSE_FILES)
def test_mounted_files_exist(name: str) -> None:
    """All files that containers mount from this repository exist."""
    sources = [volume.split(":")[0] for one in _services(name).values() for volume in one.get("volumes", [])]
    files = {source for source in sources if source.startswith("./") and source != "./secrets"}
    assert {source for source in files if not (ROOT / source).is_file()} == set()


def test_each_replica_has_a_port() -> None:
    """Public services have a port on the machine for each container, for a reverse proxy."""
    services = _services("compose.production.yaml")
    for name in ("gateway", "push", "console"):
        (published,) = services[name]["ports"]
        first, _, last = published.split(":")[1].partition("-")
        assert int(last or first) - int(first) + 1 == services[name]["deploy"].get("replicas", 1), name


def test_containers_are_locked_down() -> None:
    """Containers with our images have a read-only root and no capabilities."""
    ours = [one for name in COMPOSE_FILES for one in _services(name).values() if "tidings" in one["image"]]
    assert len(ours) >= 15
    for one in ours:
        assert (one["read_only"], one["cap_drop"]) == (True, ["ALL"])


def _services(name: str) -> dict[str, dict[str, Any]]:
    return dict(yaml.safe_load((ROOT / name).read_text())["services"])

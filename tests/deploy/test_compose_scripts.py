"""Preparing and upgrading an installation with Compose, with a program that replaces `docker`."""

import json
import os
import re
import shlex
import shutil
import stat
import subprocess
import sys
from pathlib import Path

import pytest

from support.programs import require_program

ROOT = Path(__file__).parents[2]
STAND_IN = Path(__file__).with_name("docker_stand_in.py")
SERVICES = ("gateway", "email", "console", "sms", "secrets")
UPGRADE, PREPARE = "deploy/compose/upgrade", "deploy/compose/prepare"
LIST = "TIDINGS_OPTIONAL_SERVICES"
SECRET = "TIDINGS_SERVICE_SECRET"
FIRST_KEY = "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY"


class Server:
    """A machine with clones, in which commands run."""

    def __init__(self, folder):
        require_program("grep")
        self._folder = folder
        self._add_program("docker", f'exec {shlex.join([sys.executable, "-S", str(STAND_IN)])} "$@"')

    def clone(self, name="production"):
        clone = self._folder / name
        if not clone.exists():
            for part in ("deploy/compose", "deploy/systemd"):
                shutil.copytree(ROOT / part, clone / part)
        return clone

    def run(self, *command, image="old", clone="production"):
        path, state = f"{self._folder}:{os.environ['PATH']}", str(self._folder / "state.json")
        environ = {"PATH": path, "STAND_IN": state, "TIDINGS_IMAGE": image}
        return subprocess.run(
            command, cwd=self.clone(clone), env=environ, capture_output=True, text=True, check=False
        )

    def start_small(self, *overrides):
        (self.clone() / ".env").write_text("TIDINGS_IMAGE=old\nSTORAGE_PASSWORD=secret")
        self.start(*overrides, base="compose.small.yaml", services=("tidings",))

    def start(self, *overrides, base="compose.production.yaml", services=SERVICES):
        (self.clone() / "tidings.env").write_text(f"{LIST}=none\n")
        (self.clone() / "secrets").mkdir(exist_ok=True)
        files = [word for file in (base, *overrides) for word in ("--file", file)]
        up = ["up", "--detach", "--no-deps", "--no-recreate", "--wait", *services]
        assert self.run("docker", "compose", *files, *up).returncode == 0

    @property
    def state(self):
        return json.loads((self._folder / "state.json").read_text())

    def images(self, service):
        return sorted(one["image"] for one in self.state["containers"].values() if one["service"] == service)

    def _add_program(self, name, command):
        (self._folder / name).write_text(f"#!/bin/sh\n{command}\n")
        (self._folder / name).chmod(0o755)


@pytest.fixture
def server(tmp_path):
    return Server(tmp_path)


def dot_env(clone, name=".env"):
    return dict(re.findall(r"(?m)^(\w+)=(.*)", (clone / name).read_text()))


def test_containers_are_replaced_one_by_one(server):
    """All containers get the new image and the override files, and one of two is always healthy."""
    server.start("site.yaml")
    assert server.run(UPGRADE, image="new").returncode == 0
    containers = server.state["containers"].values()
    assert {(one["image"], one["labels"]["project.config_files"]) for one in containers} == {
        ("new", "compose.production.yaml,site.yaml")
    }
    assert server.state["least"] == {"gateway": 1, "email": 1, "sms": 1, "console": 0, "secrets": 0}
    assert dot_env(server.clone()) == {"TIDINGS_IMAGE": "new"}


def test_one_process_stops_before_its_servers_are_replaced(server):
    """It keeps its override files, and only the image changes in .env."""
    server.start_small("site.yaml")
    assert server.run(UPGRADE, image="new").returncode == 0
    assert (server.images("tidings"), server.state["replaced_while_running"]) == (["new"], False)
    files = {one["labels"]["project.config_files"] for one in server.state["containers"].values()}
    assert files == {"compose.small.yaml,site.yaml"}
    assert dot_env(server.clone()) == {"TIDINGS_IMAGE": "new", "STORAGE_PASSWORD": "secret"}


@pytest.mark.parametrize(("image", "stopped"), [("broken", {"tidings": 0}), ("missing", {})])
def test_failed_upgrade_of_one_process(server, image, stopped):
    """The file .env keeps the previous image, to which the same command returns."""
    server.start_small()
    assert (server.run(UPGRADE, image=image).returncode, server.state["least"]) == (1, stopped)
    assert dot_env(server.clone())["TIDINGS_IMAGE"] == "old"
    assert (server.run(UPGRADE).returncode, server.images("tidings")) == (0, ["old"])


def test_upgrade_from_run_all_names_the_ports(server):
    """The process keeps running until the operator has changed the proxy's routes."""
    server.start_small()
    (server.clone() / ".env").write_text("TIDINGS_COMMAND=run-all")
    done = server.run(UPGRADE, image="new")
    assert (done.returncode, server.state["least"], "8004 and 8005" in done.stderr) == (1, {}, True)


@pytest.mark.parametrize(("start", "process"), [(Server.start_small, "all"), (Server.start, "gateway")])
def test_new_image_checks_the_settings_first(server, start, process):
    """Its reason is shown, and no container is stopped."""
    start(server)
    done = server.run(UPGRADE, image="strict")
    assert (done.returncode, server.state["least"]) == (1, {})
    assert f"do not fit {process}" in done.stderr


@pytest.mark.parametrize(
    ("file", "line", "replacement"),
    [
        ("tidings.env", f"{LIST}=inbox\nTIDINGS_USERS_URL=http://127.0.0.1:8001", "TIDINGS_USERS_URL"),
        ("tidings.env", f"#{LIST}=inbox", f"lacks {LIST}"),
    ],
)
def test_removed_setting_names_its_replacement(server, file, line, replacement):
    """No container is stopped."""
    server.start()
    (server.clone() / file).write_text(line)
    done = server.run(UPGRADE, image="new")
    assert (done.returncode, server.state["least"]) == (1, {})
    assert replacement in done.stderr


def test_addresses_that_may_stay(server):
    """They are the public one, and those of other machines."""
    server.start_small()
    addresses = "TIDINGS_PUBLIC_URL=http://localhost:8000\nTIDINGS_CHAT_URL=http://chat.internal:8010"
    (server.clone() / "tidings.env").write_text(f"{LIST}=sms,outbox\n{addresses}")
    assert server.run(UPGRADE, image="new").returncode == 0


def test_upgrade_after_a_split(server):
    """The stopped container `tidings` of compose.small.yaml is not started again."""
    server.start_small()
    server.run("docker", "compose", "--file", "compose.small.yaml", "stop", "tidings")
    server.start(services=("gateway", "email"))
    assert server.run(UPGRADE, image="new").returncode == 0
    assert [server.images(one) for one in ("tidings", "secrets", "gateway")] == [
        ["old"],
        ["new"],
        ["new"] * 2,
    ]


def test_trial_of_1_0_is_not_upgraded(server):
    """Its project has the name of production, but its containers stay."""
    server.start(base="compose.yaml")
    done = server.run(UPGRADE, image="new")
    assert (done.returncode, server.state["least"]) == (1, {})
    assert "a trial" in done.stderr


def test_unhealthy_release_stops_the_upgrade(server):
    """The other container keeps the previous release, and the same command returns to it."""
    server.start()
    assert server.run(UPGRADE, image="broken").returncode == 1
    assert (server.images("gateway"), server.images("email")) == (["broken", "old"], ["old", "old"])
    assert server.run(UPGRADE).returncode == 0
    assert server.images("gateway") == ["old", "old"]
    assert server.state["least"]["gateway"] == 1


def test_major_version_needs_a_stop(server):
    """The running containers stay, and the message has the command. After it, the upgrade works."""
    server.start()
    done = server.run(UPGRADE, image="major")
    assert (done.returncode, server.state["least"]) == (1, {})
    assert "`docker compose -f compose.production.yaml stop`, take a backup" in done.stderr
    for service in SERVICES:
        server.run("docker", "compose", "--file", "compose.production.yaml", "stop", service)
    assert server.run(UPGRADE, image="major").returncode == 0
    assert [set(server.images(one)) for one in SERVICES] == [{"major"}] * len(SERVICES)


@pytest.mark.parametrize(
    ("options", "reason"),
    [({"image": "missing"}, "Unable to find image"), ({"clone": "staging"}, "belong to the installation in")],
)
def test_upgrade_that_cannot_work(server, options, reason):
    """Without the image, or in another installation's folder, no container is stopped."""
    server.start()
    done = server.run(UPGRADE, **options)
    assert (done.returncode, server.state["least"]) == (1, {})
    assert reason in done.stderr


def test_upgrade_without_containers(server):
    """It fails, because no new release answers."""
    done = server.run(UPGRADE, image="new")
    assert done.returncode == 1
    assert "has no containers" in done.stderr


def test_new_installations_differ(server):
    """Each has its own name, image and secrets, in files that only their owner can read."""
    for clone in ("production", "staging"):
        assert server.run(PREPARE, "small", clone=clone).returncode == 0
    first, second = dot_env(server.clone()), dot_env(server.clone("staging"))
    assert first.keys() == {"PROJECT_NAME", "TIDINGS_IMAGE", "TIDINGS_COMMAND", "STORAGE_PASSWORD"}
    assert first.items() & second.items() == {("TIDINGS_COMMAND", "serve")}
    first, second = dot_env(server.clone(), "tidings.env"), dot_env(server.clone("staging"), "tidings.env")
    assert {name for name in first if first[name] != second[name]} == {SECRET, FIRST_KEY}
    assert {stat.S_IMODE((server.clone() / name).stat().st_mode) for name in (".env", "tidings.env")} == {
        0o600
    }


@pytest.mark.parametrize("name", [SECRET, f"{SECRET}_FILE"])
def test_settings_that_exist_before_preparing(server, name):
    """They stay, and get only the secret that has no value."""
    (server.clone() / "tidings.env").write_text(f"{FIRST_KEY}=\n{name}=mine")
    assert server.run(PREPARE, "small").returncode == 0
    settings = dot_env(server.clone(), "tidings.env")
    assert re.fullmatch(r"tdg_live_\w{32,}", settings.pop(FIRST_KEY))
    assert settings == {name: "mine"}


def test_secrets_are_generated_only_once(server):
    """A first key that was removed does not return, and no variable hides a restored file."""
    server.run(PREPARE, "small")
    (server.clone() / "tidings.env").write_text("edited")
    assert server.run(PREPARE, "small").returncode == 0
    assert (server.clone() / "tidings.env").read_text() == "edited"


def test_preparing_twice(server):
    """Existing lines and edited settings stay."""
    clone = server.clone()
    (clone / ".env").write_text("HOST_PORT_GATEWAY=9000")
    server.run(PREPARE, "production")
    (clone / "tidings.env").write_text("edited")
    before = dot_env(clone)
    assert server.run(PREPARE, "production").returncode == 0
    assert before.keys() == {"HOST_PORT_GATEWAY", "PROJECT_NAME", "TIDINGS_IMAGE"}
    assert (dot_env(clone), (clone / "tidings.env").read_text()) == (before, "edited")


def test_preparing_an_installation_of_1_0(server):
    """It gets no name, because its volumes have none, and a container that protects the volumes."""
    (server.clone() / ".env").write_text("STORAGE_PASSWORD=secret\n")
    assert server.run(PREPARE, "small").returncode == 0
    assert dot_env(server.clone()) == {"STORAGE_PASSWORD": "secret"}
    assert "tidings_production-postgres:" in str(server.state["containers"]["tidings-keeps-volumes"])


def test_preparing_after_losing_the_password(server):
    """No new password is made up for existing data."""
    (server.clone() / "secrets").mkdir()
    done = server.run(PREPARE, "small")
    assert done.returncode == 1
    assert "lacks its STORAGE_PASSWORD" in done.stderr


def test_preparing_with_a_copy_of_dot_env(server):
    """The folder of the original is named, and no image. The original can still be prepared."""
    server.start_small()
    shutil.copy(server.clone() / ".env", server.clone("staging"))
    done = server.run(PREPARE, "small", clone="staging")
    assert (done.returncode, done.stdout) == (1, "")
    assert f"belong to the installation in {server.clone()}," in done.stderr
    assert server.run(PREPARE, "small").returncode == 0


def test_preparing_a_private_clone(server):
    """The users in the containers can read the secrets folder, and run the script that delays their stop."""
    script = server.clone() / "deploy/compose/run-storage"
    script.chmod(0o700)
    assert server.run(PREPARE, "small").returncode == 0
    assert {stat.S_IMODE(one.stat().st_mode) for one in (script, server.clone() / "secrets")} == {0o755}

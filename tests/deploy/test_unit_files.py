"""A deployment brings the units of its release, and keeps an operator's changes."""

import os
import runpy
import shutil
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
TEMPLATE = "tidings@.service"


def read_all(folder):
    return {str(file.relative_to(folder)): file.read_text() for file in folder.rglob("*") if file.is_file()}


@pytest.fixture
def folder(tmp_path):
    """The folder of a server's units, with a drop-in of the operator."""
    folder = tmp_path / "system"
    (folder / "tidings@all.service.d").mkdir(parents=True)
    (folder / "tidings@all.service.d/site.conf").write_text("[Service]\nLoadCredential=own:/etc/own\n")
    return folder


@pytest.fixture
def deploy_units(folder, tmp_path, monkeypatch):
    """Updates the units as a deployment does, perhaps of a later release with another `line`."""
    upload = shutil.copytree(ROOT / "deploy/server", tmp_path / "upload")
    shutil.copytree(ROOT / "deploy/systemd", upload / "systemd")
    program = tmp_path / "systemctl"
    program.write_text(
        f'#!/bin/sh\nexec {sys.executable} {ROOT}/tests/deploy/systemctl.py {tmp_path} - "$@"\n'
    )
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    def update(line=""):
        with (upload / "systemd" / TEMPLATE).open("a") as unit:
            unit.write(line)
        units = runpy.run_path(str(upload / "units.py"))["Units"](folder, tmp_path, tmp_path / "config")
        units.update()
        return units

    return update


def test_units_are_installed_and_taken_back(deploy_units, folder, tmp_path):
    """The operator's drop-in stays, and a return restores every file."""
    before = read_all(folder)
    units = deploy_units()
    after = read_all(folder)
    assert before.items() < after.items()
    assert f"ExecStart={tmp_path}/current/bin/tidings run %i" in after[TEMPLATE]
    units.revert()
    assert read_all(folder) == before
    assert (tmp_path / "systemctl.log").read_text().split() == ["daemon-reload"] * 2


def test_each_release_replaces_the_units_before(deploy_units, folder):
    """Files that a deployment wrote do not count as changes of the operator."""
    deploy_units()
    deploy_units("# later\n")
    assert (folder / TEMPLATE).read_text().endswith("# later\n")


def test_an_edited_unit_keeps_all_units(deploy_units, folder, capsys):
    """The edited unit still needs its drop-ins, and the output names it."""
    deploy_units()
    with (folder / TEMPLATE).open("a") as unit:
        unit.write("# mine\n")
    before = read_all(folder)
    deploy_units("# later\n")
    assert read_all(folder) == before
    assert f"{folder / TEMPLATE} was changed" in capsys.readouterr().out

"""The time zone rules that a command and its child processes use."""

import os
import subprocess
import sys
from importlib.resources import files

import pytest

COMMAND = """
import asyncio, contextlib, datetime, io, sys, zoneinfo
from tidings.cli import main
from tidings.kit.subprocesses.limits import ProcessLimits
from tidings.kit.subprocesses.pool import open_pool

async def show_offsets():
    moment = datetime.datetime(2020, 1, 1, tzinfo=zoneinfo.ZoneInfo("Asia/Tokyo"))
    async with open_pool(ProcessLimits(seconds=5, memory=2**26), preload=[]) as pool:
        print(moment.utcoffset(), await pool.run(datetime.datetime.utcoffset, moment))

read_too_early = zoneinfo.ZoneInfo("Asia/Tokyo")
sys.argv = ["tidings", "--help"]
with contextlib.suppress(SystemExit), contextlib.redirect_stdout(io.StringIO()):
    main()
zoneinfo.ZoneInfo("posix/UTC")
asyncio.run(show_offsets())
"""
CLIENT = """
import datetime, zoneinfo
import tidings.client.sdk, tidings_client

print(zoneinfo.ZoneInfo("Asia/Tokyo").utcoffset(datetime.datetime(2020, 1, 1)))
"""


@pytest.fixture
def system(tmp_path):
    """A system's folder of rules without a version. Tokyo and a zone that only it knows are at UTC."""
    folder = tmp_path / "zoneinfo"
    for name in ("Asia/Tokyo", "posix/UTC"):
        (folder / name).parent.mkdir(parents=True)
        (folder / name).write_bytes((files("tzdata") / "zoneinfo" / "UTC").read_bytes())
    return folder


def run_program(code, system):
    environment = os.environ | {"PYTHONTZPATH": str(system)}
    return subprocess.check_output([sys.executable, "-c", code], env=environment, text=True).split()


@pytest.mark.parametrize(
    ("version", "offset"),
    [("2025b", "9:00:00"), ("2999a", "0:00:00"), ("unknown", "9:00:00"), (None, "9:00:00")],
)
def test_command_uses_the_newer_rules(system, version, offset):
    """The system's rules only win if they are known to be newer. Its own names of zones work in any case."""
    if version:
        (system / "tzdata.zi").write_text(f"# version {version}\n")
    in_command, in_child = run_program(COMMAND, system)
    assert in_command == in_child == offset


def test_clients_leave_the_rules_alone(system):
    """An application that imports a client keeps the rules of its system."""
    assert run_program(CLIENT, system) == ["0:00:00"]

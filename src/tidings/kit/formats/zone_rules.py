"""Chooses between the time zone rules of the system and those of the package `tzdata`."""

import os
import re
import zoneinfo
from pathlib import Path

import tzdata  # type: ignore[import-untyped] # only its folder is needed

_VERSION = re.compile(rb"# version (\d{4}[a-z]+)")


def use_newest_zone_rules() -> None:
    """Make this process, and the processes that it starts, look for a zone in the newest rules first.

    Python prefers the system's rules, however old they are. Older rules stay in the search path, because
    only the system has names such as `posix/Europe/Lisbon`.

    This affects the whole program, so only the `tidings` command calls it, before it reads any zone.
    """
    packaged = str(Path(tzdata.__file__).with_name("zoneinfo"))
    folders = sorted(dict.fromkeys([*zoneinfo.TZPATH, packaged]), key=_read_version, reverse=True)
    os.environ["PYTHONTZPATH"] = os.pathsep.join(folders)
    zoneinfo.reset_tzpath()
    zoneinfo.ZoneInfo.clear_cache()  # an agent for monitoring can run before the command, and read zones


def _read_version(folder: str) -> bytes:
    """The version of a folder's rules, such as `2026a`. An unknown version is empty, and so the oldest."""
    try:
        with Path(folder, "tzdata.zi").open("rb") as rules:
            found = _VERSION.match(rules.readline())
    except OSError:
        return b""
    return found[1] if found else b""

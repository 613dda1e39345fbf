"""The version of all packages. It is in this folder, so that a copy of the Python client can be built alone.

A release has the plain number, such as `1.0.0`. `1.1.0.dev20270131090000` is a build on the way to the next,
from the commit of that time (UTC). Neither needs tags or history. BUILD_VERSION replaces both.
"""

import os
import subprocess
import sys
import time
from pathlib import Path

RELEASE = "2.0.0"
"""The newest release."""
NEXT_RELEASE = "2.1.0"
"""The release that later commits lead to."""
IS_RELEASE = False
"""True only in the commit of the newest release. A tag such as `v1.0.0` has the same effect."""

_ARCHIVED = "$Format:%ct,%D$"
"""`git archive` writes the time and the tags of its commit here (.gitattributes)."""

_HERE = Path(__file__).resolve().parent
_ROOT = _HERE.parents[1] if _HERE.parts[-2:] == ("clients", "python") else _HERE
_SOURCES = ("pyproject.toml", "uv.lock", "src", "clients")


def version() -> str:
    """The version of the sources. Later ones have a newer one, so that `pip install` replaces a build."""
    if given := os.environ.get("BUILD_VERSION"):
        return given
    if edited := _time_of_edits():
        return _version_after_release(edited)
    committed, *names = _read_commit().split(",")
    if IS_RELEASE or f"tag: v{RELEASE}" in map(str.strip, names):
        return RELEASE
    return _version_after_release(float(committed or _time_of_files()))


def _version_after_release(changed: float) -> str:
    return f"{NEXT_RELEASE}.dev{time.strftime('%Y%m%d%H%M%S', time.gmtime(changed))}"


def _read_commit() -> str:
    """The time and the tags of the commit, with commas between them. Empty if the commit is unknown."""
    if _ARCHIVED[0].isdigit():
        return _ARCHIVED
    return _git("log", "-1", "--no-show-signature", "--decorate=short", "--format=%ct,%D")


def _time_of_edits() -> float | None:
    """The time of the last change that is not committed, which is always after the commit."""
    status = _git("status", "--porcelain", "-z", "--no-renames", "--untracked-files=all", "--", *_SOURCES)
    if not status:
        return None
    edited = [_ROOT / line[3:] for line in status.split("\0") if line]
    # A deleted file has left its time on its folder.
    left = [next(one for one in (path, *path.parents) if one.exists()) for path in edited]
    committed = int(_read_commit().partition(",")[0] or 0)
    return max(committed + 1, *(path.stat().st_mtime for path in left))


def _time_of_files() -> float:
    sys.stderr.write("The commit is unknown, so the version is the time of the files. Set BUILD_VERSION.\n")
    paths = [path for name in _SOURCES for path in (_ROOT / name, *(_ROOT / name).rglob("*"))]
    return max(path.stat().st_mtime for path in paths if path.is_file() and path.suffix != ".pyc")


def _git(*arguments: str) -> str:
    """The output of Git. Empty without Git or without a repository."""
    if not (_ROOT / ".git").exists():
        return ""
    command = ["git", "--no-optional-locks", *arguments]
    try:
        return os.fsdecode(subprocess.run(command, cwd=_ROOT, stdout=subprocess.PIPE, check=True).stdout)
    except (OSError, subprocess.CalledProcessError):
        return ""


if __name__ == "__main__":
    sys.stdout.write(f"{version()}\n")

"""The version of all packages. It is in this folder, so that a copy of the Python client can be built alone.

The commit with the tag `v1.0.0` is release 1.0.0. `1.0.1.dev20270131090000` is a build after it, from the
commit of that time (UTC), which needs neither tags nor history. BUILD_VERSION replaces both.
"""

import os
import subprocess
import sys
import time
from pathlib import Path

RELEASE = "1.0.0"
_ARCHIVED = "$Format:%ct,%D$"
"""`git archive` writes the time and the tags of its commit here (.gitattributes)."""

_HERE = Path(__file__).resolve().parent
_ROOT = _HERE.parents[1] if _HERE.parts[-2:] == ("clients", "python") else _HERE
_SOURCES = ("pyproject.toml", "uv.lock", "src", "clients")


def version() -> str:
    """The version of the sources. Later ones have a newer one, so that `pip install` replaces a build."""
    if given := os.environ.get("BUILD_VERSION"):
        return given
    changed, *names = (_ARCHIVED if _ARCHIVED[0].isdigit() else _in_git() or str(_time_of_files())).split(",")
    if f"tag: v{RELEASE}" in map(str.strip, names):
        return RELEASE
    minor, _, patch = RELEASE.rpartition(".")
    return f"{minor}.{int(patch) + 1}.dev{time.strftime('%Y%m%d%H%M%S', time.gmtime(float(changed)))}"


def _in_git() -> str | None:
    """The time and the tags of the commit, or the time of the last change that is not committed."""
    if not (_ROOT / ".git").exists():
        return None
    try:
        commit = _git("log", "-1", "--no-show-signature", "--decorate=short", "--format=%ct,%D")
        status = _git("status", "--porcelain", "-z", "--no-renames", "--untracked-files=all", "--", *_SOURCES)
    except (OSError, subprocess.CalledProcessError):
        return None
    edited = [_ROOT / line[3:] for line in status.split("\0") if line]
    # A deleted file has left its time on its folder.
    left = [next(one for one in (path, *path.parents) if one.exists()) for path in edited]
    committed = int(commit.partition(",")[0])
    return str(max(committed + 1, *(path.stat().st_mtime for path in left))) if left else commit


def _time_of_files() -> float:
    sys.stderr.write("The commit is unknown, so the version is the time of the files. Set BUILD_VERSION.\n")
    paths = [path for name in _SOURCES for path in (_ROOT / name, *(_ROOT / name).rglob("*"))]
    return max(path.stat().st_mtime for path in paths if path.is_file() and path.suffix != ".pyc")


def _git(*arguments: str) -> str:
    command = ["git", "--no-optional-locks", *arguments]
    return os.fsdecode(subprocess.run(command, cwd=_ROOT, stdout=subprocess.PIPE, check=True).stdout)


if __name__ == "__main__":
    sys.stdout.write(f"{version()}\n")

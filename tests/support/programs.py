"""Programs of the operating system. `make test` runs without them, so a test asks for each one here."""

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

import pytest

BASIC = (*("bash", "cat", "cp", "dirname", "env", "getconf", "make", "mkdir", "rm", "sed", "sh", "uname"),)
"""Each machine that can run `make up` has these programs."""
_BASIC_FOLDER = "only-basic-programs-"
_OTHER_FOLDERS = ("/usr/sbin", "/usr/lib/git-core")


def require_program(*names: str | Path) -> str:
    """The path of the first of these programs that is installed. Without any, the test is skipped.

    A test that can reach this function runs in `make test-system`.
    """
    if _BASIC_FOLDER in os.environ["PATH"]:
        pytest.fail(f"`make test` runs without {names[0]}. Mark this test with `system`")
    path = os.pathsep.join([os.environ["PATH"], *_OTHER_FOLDERS])
    for name in names:
        if found := shutil.which(name, path=path):
            return found
    pytest.skip(f"{names[0]} is not installed")


@contextmanager
def only_basic_programs() -> Iterator[None]:
    """Hide all other programs from this process and its children, as on a new machine."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", _basic_path())
        yield


@cache
def _basic_path() -> str:
    folder = Path(tempfile.mkdtemp(prefix=_BASIC_FOLDER))
    folder.chmod(0o755)
    for name in BASIC:
        if found := shutil.which(name):
            (folder / name).symlink_to(found)
    return str(folder)

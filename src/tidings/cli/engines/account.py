"""Creates a system user for PostgreSQL, which refuses to run as root."""

import fcntl
import os
import pwd
import shutil
import stat
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from tidings.cli.engines.acl import grant_access
from tidings.cli.errors import CannotContinue
from tidings.cli.output import warn

USER = "tidings-postgres"


@dataclass(frozen=True, slots=True)
class ServerAccount:
    """The account that a server runs as. None means the current user."""

    uid: int | None = None
    gid: int | None = None

    def own(self, path: Path) -> None:
        """Give the account the ownership of a path."""
        if self.uid is not None and self.gid is not None:
            os.chown(path, self.uid, self.gid, follow_symlinks=False)


def server_account(*, reads: Sequence[Path], works_in: Path) -> ServerAccount:
    """The current user; for root, a system user that can access the data and the programs below `reads`.

    Private folders on the way let this user pass, and stay closed to all others.

    Raises:
        CannotContinue: the user cannot be created, or cannot get access.
    """
    if os.geteuid() != 0:
        return ServerAccount()
    entry = ensure_user(USER)
    paths = [*reads, works_in]
    targets = [path.resolve() for path in paths]  # a link may lead into another private folder
    for folder in sorted({parent for path in paths + targets for parent in path.parents}):
        if _grant_user_access(folder, os.X_OK, entry):
            warn(f"Added an ACL entry to {folder}, so that PostgreSQL's user {USER} can pass through it.")
    for root in reads:
        for path in (root, *root.rglob("*")):
            _let_read(path, entry)
    return ServerAccount(uid=entry.pw_uid, gid=entry.pw_gid)


def ensure_user(name: str) -> pwd.struct_passwd:
    """The system user `name`, which is created if it does not exist.

    Raises:
        CannotContinue: the user cannot be created.
    """
    return _find_user(name) or _make_user(name)


def _find_user(name: str) -> pwd.struct_passwd | None:
    try:
        return pwd.getpwnam(name)
    except KeyError:
        return None


def _make_user(name: str) -> pwd.struct_passwd:
    useradd = shutil.which("useradd", path="/usr/sbin:/usr/bin:/sbin:/bin")
    if useradd is None:
        raise CannotContinue(
            f"PostgreSQL does not run as root, and useradd is missing to create the user {name}. Create that "
            "user, run Tidings as a normal user, or set a running server with --database."
        )
    command = [useradd, "--system", "--no-create-home", "--user-group", "--shell", "/usr/sbin/nologin", name]
    # useradd looks for the name before it locks its files. If two run at the same time, the second gives the
    # user another number, and the server of the first would run under an unknown number.
    with Path(useradd).open("rb") as program:
        fcntl.flock(program, fcntl.LOCK_EX)
        if found := _find_user(name):
            return found
        made = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603 - fixed words
    if found := _find_user(name):
        return found
    raise CannotContinue(
        f"PostgreSQL does not run as root, and the user {name} could not be created: {made.stderr.strip()}"
    )


def _let_read(path: Path, user: pwd.struct_passwd) -> None:
    # If root has unpacked wheels under a strict umask, others cannot read them.
    mode = path.lstat().st_mode
    if not stat.S_ISLNK(mode):
        _grant_user_access(path, os.R_OK | (os.X_OK if mode & stat.S_IXUSR else 0), user)


def _grant_user_access(path: Path, wanted: int, user: pwd.struct_passwd) -> bool:
    try:
        return grant_access(path, wanted, uid=user.pw_uid, gid=user.pw_gid)
    except OSError as error:
        raise CannotContinue(
            f"PostgreSQL does not run as root, and its user {USER} has no access to {path}. Adding an ACL "
            f"entry failed: {error.strerror}. Keep Tidings and its --home outside of private folders, run it "
            "as a normal user, or set a running server with --database."
        ) from error

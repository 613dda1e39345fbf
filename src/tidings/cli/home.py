"""The home folder of a `tidings up`: data, logs, secrets, and the lock that marks it as in use."""

import fcntl
import os
import secrets
import stat
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from tidings.cli.errors import CannotContinue
from tidings.cli.output import warn

DEFAULT_HOME = "./.tidings"
HOME_MODE = 0o711
"""Others, such as the database's user, can pass through a new home folder, but not list it."""
LOG_BYTES = 5 * 1024 * 1024


class HomeState(msgspec.Struct, kw_only=True):
    """Values that stay the same from one start to the next. They include secrets: the file has mode 0600."""

    api_key: str = msgspec.field(default_factory=lambda: f"tdg_live_{generate_secret(40)}")
    test_api_key: str = msgspec.field(default_factory=lambda: f"tdg_test_{generate_secret(40)}")
    service_secret: str = msgspec.field(default_factory=lambda: generate_secret(48))
    cache_password: str = msgspec.field(default_factory=lambda: generate_secret(32))
    admin_password: str = msgspec.field(default_factory=lambda: generate_secret(32))
    installation: str = msgspec.field(default_factory=lambda: secrets.token_hex(4))
    role_passwords: dict[str, str] = {}
    vapid_private_key: str | None = None
    user_id: str | None = None
    outbox_api_key: str | None = None

    def role_password(self, schema: str) -> str:
        """The password of the database role for `schema`. It is generated when it is first needed."""
        return self.role_passwords.setdefault(schema, generate_secret(32))


class Home:
    """The paths below the home folder, and its stored state."""

    def __init__(self, root: Path) -> None:
        self.root = root.expanduser().resolve()
        self.postgres = self.root / "postgres"
        self.valkey = self.root / "valkey"
        self.logs = self.root / "logs"
        self.ready_file = self.root / "ready.json"
        self.service_account = self.root / "fcm-service-account.json"
        self._state_file = self.root / "state.json"

    def make(self) -> None:
        """Create the folder. An existing one keeps its mode, so each secret in it must be private itself.

        Raises:
            CannotContinue: it cannot be created or written.
        """
        try:
            self.root.mkdir(mode=HOME_MODE, parents=True, exist_ok=True)
            self.logs.mkdir(mode=0o700, exist_ok=True)
        except OSError as error:
            raise CannotContinue(
                f"Cannot use the folder {self.root}: {error.strerror}. Choose another folder with --home."
            ) from error
        if self.root.stat().st_mode & stat.S_IWOTH:
            warn(f"Every user can put files into {self.root}. Run `chmod o-w` on it, or use another --home.")

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Lock the home folder for this process. The kernel releases the lock, however the process ends.

        Raises:
            CannotContinue: another `tidings up` uses the folder.
        """
        with (self.root / "lock").open("a+") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                file.seek(0)
                raise CannotContinue(self._in_use(file.read().strip())) from None
            file.truncate(0)
            file.write(str(os.getpid()))
            file.flush()
            yield

    def load_state(self) -> HomeState:
        """The state of the last start, or a new one.

        Raises:
            CannotContinue: the file exists but cannot be read.
        """
        try:
            return msgspec.json.decode(self._state_file.read_bytes(), type=HomeState)
        except FileNotFoundError:
            return HomeState()
        except (msgspec.DecodeError, OSError) as error:
            raise CannotContinue(
                f"Cannot read {self._state_file} ({error}). Restore the file, or choose another folder with "
                "--home."
            ) from error

    def save_state(self, state: HomeState) -> None:
        """Store `state` completely or not at all."""
        write_private(self._state_file, msgspec.json.format(msgspec.json.encode(state)))

    def log_file(self, name: str) -> Path:
        """The log file of the process `name`.

        If it has more than 5 MiB, it is first renamed to `<name>.log.1`.
        """
        path = self.logs / f"{name}.log"
        if path.exists() and path.stat().st_size > LOG_BYTES:
            path.replace(path.with_suffix(".log.1"))
        return path

    def last_lines(self, name: str) -> str:
        """The end of a process's log, for people."""
        return last_lines(self.logs / f"{name}.log")

    def _in_use(self, pid: str) -> str:
        try:
            url = msgspec.json.decode(self.ready_file.read_bytes())["services"]["gateway"]["url"]
        except OSError, msgspec.DecodeError, KeyError:
            url = "its gateway is not ready yet"
        return (
            f"Tidings is already running in {self.root} (pid {pid}, {url}). Stop it with Ctrl-C or "
            f"`kill {pid}`, or start this one with another --home and --port-base."
        )


def last_lines(log: Path, count: int = 12) -> str:
    """The end of a log file, for people."""
    if not log.exists():
        return "  (the log is empty)"
    with log.open("rb") as file:
        file.seek(max(0, log.stat().st_size - 16_384))
        lines = file.read(16_384).decode(errors="replace").splitlines()
    return "\n".join(f"  {line}" for line in lines[-count:])


def write_private(path: Path, content: bytes) -> None:
    """Replace a file in one step. Only its owner can read it."""
    handle, draft = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    with os.fdopen(handle, "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    Path(draft).replace(path)


def generate_secret(length: int) -> str:
    """A random text of so many letters, digits, - and _."""
    return secrets.token_urlsafe(length)[:length]

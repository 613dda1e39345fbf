"""Installs and starts the release in this folder. If it does not answer, the previous one is restored.

`deploy` copies this file here, with a wheel and its requirements. It needs only the standard library, and
with systemd also `units.py` and the units.
"""

import argparse
import fcntl
import json
import os
import shlex
import shutil
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Mapping, Sequence
from contextlib import suppress
from http.client import HTTPException
from pathlib import Path

PYTHON = "3.15"
"""The version that releases run on. This script runs on the server's own Python, from 3.11."""
PORTS = {
    "gateway": 8000,
    "users": 8001,
    "templates": 8002,
    "email": 8003,
    "push": 8004,
    "console": 8005,
    "intake": 8006,
    "inbox": 8007,
    "sms": 8008,
    "outbox": 8009,
    "chat": 8010,
}
"""The services with their default ports. They can be restarted in any order."""
STORING = ("gateway", "users", "templates", "inbox")
ALL = "all"
"""The process that runs every service."""
KEPT = 3
"""Number of releases that stay on the server."""
UNFINISHED = "first-installation"
"""This file exists until the first deployment has succeeded."""
LISTENING = "0A"
"""The state of a socket in /proc/net/tcp."""


class Failure(Exception):
    """The release cannot be started. The text contains the reason."""


FAILURES = (Failure, subprocess.CalledProcessError, OSError)


def main() -> None:
    """Read the options, and run one deployment at a time."""
    options = _options()
    os.umask(0o022)  # the services' users have to read the release
    home: Path = options.home
    home.mkdir(parents=True, exist_ok=True)
    with (home / "deploying").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"Another deployment to {home} is running.")
        try:
            if options.install_only:
                _install_only(home, options.config)
            else:
                processes = OwnProcesses(options) if options.restart else SystemdProcesses(options)
                _deploy(home, options.config, processes, options.patience)
        except FAILURES as failure:
            sys.exit(f"{failure}")


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="deploy HOST [WHEEL]", description="Install a release on a server and start it."
    )
    parser.add_argument(
        "--home",
        type=_absolute,
        default="/opt/tidings",
        help="folder of the releases; `current` is a link to the active one",
    )
    parser.add_argument(
        "--config",
        type=_absolute,
        default="/etc/tidings",
        help="folder with tidings.env, secrets/ and the optional plugins/",
    )
    parser.add_argument("--units", type=_absolute, default="/etc/systemd/system", help="folder of the units")
    parser.add_argument(
        "--services",
        nargs="+",
        choices=[ALL, *PORTS],
        help="processes on this server; `all` is a single process for all services. By default, the units "
        "that are enabled, and `all` on a new server. With --restart, a process for each service",
    )
    parser.add_argument(
        "--restart",
        help="command that restarts the service {} instead of systemctl, and returns when its old process "
        "has ended. The units then do not change",
    )
    parser.add_argument(
        "--patience", type=float, default=120, help="seconds for each service to become healthy"
    )
    parser.add_argument(
        "--install-only",
        action="store_true",
        help="on a new server, only install the command `tidings`, for example to restore a backup. "
        "To pass options such as --prefix to `tidings init database`, set up the database by hand. "
        "Do not create the file admin_database_url, and deploy with --install-only. On the server, run "
        "`tidings init secrets` and `tidings init database`, each with `--folder /etc/tidings/secrets`. "
        "The command is in /opt/tidings/current/bin. If you do not use RabbitMQ, add --broker to "
        "`init database`. Then deploy again",
    )
    return parser.parse_args()


def _absolute(path: str) -> Path:
    return Path(path).absolute()


class Settings:
    """The file tidings.env and the secrets of this server."""

    def __init__(self, config: Path) -> None:
        self.secrets = config / "secrets"
        self.admin_url_file = config / "admin_database_url"
        try:
            lines = (config / "tidings.env").read_text(encoding="utf-8-sig").splitlines()
        except OSError as error:
            raise Failure(f"{error.filename} cannot be read: {error.strerror}") from error
        pairs = (line.strip().partition("=") for line in lines)
        given = {name.strip(): value.strip().strip("\"'") for name, _, value in pairs}
        self._given = {name: value for name, value in given.items() if name.isidentifier()}

    def variables(self) -> dict[str, str]:
        """The variables for a command: those of tidings.env, and the secrets folder."""
        return {"TIDINGS_SECRETS_FOLDER": str(self.secrets)} | self._given

    def find_services(self, release: Path) -> list[str]:
        """The services that a release is set up to run on this server."""
        if "TIDINGS_OPTIONAL_SERVICES" not in self._given:
            raise Failure(
                "tidings.env lacks TIDINGS_OPTIONAL_SERVICES. "
                "List any of inbox, sms, chat and outbox, or none, and deploy again."
            )
        # An address alone can be that of another server.
        elsewhere = {f"TIDINGS_{name}_URL": "" for name in ("SMS", "CHAT", "OUTBOX")}
        listed = _read_output([release / "bin/tidings", "services"], self._given | elsewhere).split()
        return [name for name in PORTS if name in listed]

    def port(self, service: str) -> int:
        """The port of a service's HTTP server."""
        variable = f"TIDINGS_{service.upper()}_PORT"
        port = self._given.get(variable) or str(PORTS[service])
        if not port.isdecimal():
            raise Failure(f"{variable} is {port!r}, and must be a port, like {PORTS[service]}.")
        return int(port)

    def url(self, service: str) -> str:
        """The address of a service for this machine."""
        host = self._given.get(f"TIDINGS_{service.upper()}_HOST") or self._given.get("TIDINGS_HOST")
        if not host or host == "0.0.0.0":
            host = "127.0.0.1"
        elif ":" in host:
            host = f"[{host}]"
        return f"http://{host}:{self.port(service)}"


class OwnProcesses:
    """Processes that the operator's own command restarts."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.names: Sequence[str] = options.services or list(PORTS)
        self._command: str = options.restart

    def prepare(self) -> None:
        """The operator prepares these processes."""

    def revert(self) -> None:
        """There is nothing to undo."""

    def restart(self, name: str, *, is_turned_on: bool) -> bool:
        """Restart a process, unless its service is turned off. Returns whether it has to answer."""
        if is_turned_on:
            print(f"restarting {name}", flush=True)
            _run(shlex.split(self._command.replace("{}", name)))
        return is_turned_on


class SystemdProcesses:
    """The processes of the units `tidings@…`."""

    def __init__(self, options: argparse.Namespace) -> None:
        import units  # noqa: PLC0415 - with --restart, this file works alone

        self._systemd = units
        self._files = units.Units(options.units, options.home, options.config)
        self._active = units.find_active([ALL, *PORTS])
        self._in_use = units.find_enabled([ALL, *PORTS]) or self._active
        self.names: Sequence[str] = options.services or self._in_use or [ALL]
        self._started: set[str] = set()

    def prepare(self) -> None:
        """Install the units of the new release. On a new server, also enable them."""
        self._files.update()
        if not self._in_use:
            self._systemd.enable(self.names)

    def revert(self) -> None:
        """Stop the units that only this deployment has started, and put the earlier files back."""
        if self._in_use:
            unused = set(self.names).difference(self._in_use, self._active)
            for name in unused & self._started:
                self._systemd.stop(name)
            self.names = [name for name in self.names if name not in unused]
        self._files.revert()

    def restart(self, name: str, *, is_turned_on: bool) -> bool:
        """Restart a unit. Returns whether it has to answer.

        A unit that is not turned on may still run: it has just been turned off, or it has an address.
        """
        is_used = name in {*self._active, *self._in_use}
        if is_turned_on or is_used:
            print(f"restarting {name}", flush=True)
            self._started.add(name)
            self._systemd.restart(name)
        return is_turned_on or (is_used and bool(self._systemd.find_active([name])))


Processes = OwnProcesses | SystemdProcesses


class Release:
    """An installed release, with the settings and processes of this server."""

    def __init__(self, folder: Path, settings: Settings, processes: Processes) -> None:
        self._folder = folder
        self._settings = settings
        self._processes = processes
        self._turned_on = settings.find_services(folder)
        if ALL in processes.names:  # the start checks this too, but only after the migration
            _read_output([folder / "bin/tidings", "services", ALL], settings.variables())

    def migrate(self) -> None:
        """Migrate the schemas for the release. Running services of its major version can use them, too."""
        if storing := [name for name in STORING if self._runs_here(name)]:
            _run([self._folder / "bin/tidings", "migrate", *storing], self._settings.variables())

    def start(self, patience: float) -> None:
        """Restart the processes one by one, each after the previous one is healthy."""
        for name in self._processes.names:
            if self._processes.restart(name, is_turned_on=name in {ALL, *self._turned_on}):
                for service in self._turned_on if name == ALL else [name]:
                    self._wait_for(service, patience)

    def store_templates(self) -> None:
        """Store the ready-made templates that are missing, if this server runs the template service."""
        if self._runs_here("templates"):
            print("storing the ready-made templates", flush=True)
            command = ["init", "templates", "--templates-url", self._settings.url("templates")]
            _run([self._folder / "bin/tidings", *command], self._settings.variables())

    def _runs_here(self, service: str) -> bool:
        return service in self._turned_on and not {ALL, service}.isdisjoint(self._processes.names)

    def _wait_for(self, service: str, patience: float) -> None:
        url = f"{self._settings.url(service)}/health/ready"
        end = time.monotonic() + patience
        while True:
            # The order matters: an older process can answer, and then leave the port to a new one.
            is_ours = _listens(self._folder, self._settings.port(service))
            fault = _fault_of(url)
            if is_ours and not fault:
                return
            if time.monotonic() > end:
                fault = fault or f"is answered by a process that does not run {self._folder.name}"
                raise Failure(f"{service} is not healthy after {patience:g} s: {url} {fault}")
            time.sleep(0.5)


def _deploy(home: Path, config: Path, processes: Processes, patience: float) -> None:
    settings = Settings(config)
    current = home / "current"
    is_first = _begin_if_first(home)
    before = current.resolve() if current.exists() else None
    if is_first and before and not any(_listens(before, settings.port(name)) for name in PORTS):
        before = None  # it was installed, but does not run
    folder = _install(home, config)
    try:
        release = Release(folder, settings, processes)
        if before and _is_other_major_version(before, folder):
            _require_stopped(before, folder, settings)
        if is_first:
            _initialise(folder, settings)
        release.migrate()
    except FAILURES:
        shutil.rmtree(folder)
        raise
    try:
        _lead(current, folder)
        processes.prepare()
        release.start(patience)
    except FAILURES as failure:
        print(f"{failure}\nThe reason is in the log, such as `journalctl -u 'tidings@*'`.", flush=True)
        raise Failure(_take_back(folder, before, settings, processes, patience)) from failure
    if is_first:
        release.store_templates()
        (home / UNFINISHED).unlink()
    print(f"{folder.name} is running", flush=True)
    for old in sorted((home / "releases").iterdir(), key=lambda path: path.stat().st_mtime)[:-KEPT]:
        if old.resolve() != before:
            shutil.rmtree(old)


def _take_back(
    failed: Path, before: Path | None, settings: Settings, processes: Processes, patience: float
) -> str:
    """Return to the previous release, if that is possible. Returns the result, for people."""
    if before is None:
        return "There is no previous release to restore."
    if _is_other_major_version(before, failed):
        return (
            f"{before.name} cannot use the same data. Correct the cause, and deploy again. "
            "To go back, restore your backup (docs/upgrading.md)."
        )
    print(f"restoring {before.name}", flush=True)
    _lead(failed.parents[1] / "current", before)
    processes.revert()
    try:
        Release(before, settings, processes).start(patience)
    except FAILURES as again:
        return f"{before.name} was restored, but does not work either: {again}"
    shutil.rmtree(failed)
    return f"{failed.name} was removed, and {before.name} is running again."


def _is_other_major_version(before: Path, new: Path) -> bool:
    return before.name.partition(".")[0] != new.name.partition(".")[0]


def _require_stopped(before: Path, new: Path, settings: Settings) -> None:
    if any(_listens(before, settings.port(name)) for name in PORTS):
        raise Failure(
            f"{before.name} is running, and {new.name} cannot run beside it. Nothing has changed. "
            "Stop Tidings on every server, with `systemctl stop 'tidings@*'` or your own command. "
            "Then take a backup, and deploy again (docs/upgrading.md)."
        )


def _install_only(home: Path, config: Path) -> None:
    if not _begin_if_first(home):
        raise Failure(f"--install-only is for a new server, and {home} already has a release.")
    _lead(home / "current", _install(home, config))
    print(f"{home}/current/bin/tidings is installed. To start the services, deploy again.", flush=True)


def _begin_if_first(home: Path) -> bool:
    """Whether this is the first installation. That stays so until a deployment has succeeded."""
    if not (home / "current").exists():
        (home / UNFINISHED).touch()
    return (home / UNFINISHED).exists()


def _initialise(release: Path, settings: Settings) -> None:
    """Create the missing secrets, roles and schemas, if the operator has left the administrator's URL."""
    if settings.admin_url_file.exists():
        init: list[str | Path] = [release / "bin/tidings", "init"]
        admin = {"TIDINGS_ADMIN_DATABASE_URL_FILE": str(settings.admin_url_file)}
        _run([*init, "secrets", "--folder", settings.secrets])
        _run([*init, "database", "--broker", "--folder", settings.secrets], admin)


def _install(home: Path, config: Path) -> Path:
    """Install the release and the operator's plug-ins beside the other releases, in their own environment."""
    (wheel,) = Path(__file__).parent.glob("*.whl")
    locked = wheel.with_name("requirements.txt")
    release = _choose_folder(home / "releases", version=wheel.name.split("-")[1])
    print(f"installing {release.name}", flush=True)
    tools = home / "tools"
    if not (tools / "bin/uv").exists():
        _run([sys.executable, "-m", "venv", "--clear", tools])
        _run([tools / "bin/python", "-m", "pip", "install", "--quiet", "uv"])
    uv = tools / "bin/uv"
    # Packages that several releases need are stored once, because the cache is on the same disk.
    quietly: list[str | Path] = ["--quiet", "--cache-dir", home / "cache"]
    python = release / "bin/python"
    install: list[str | Path] = [uv, "pip", "install", *quietly, "--compile-bytecode", "--python", python]
    try:
        # uv downloads a missing Python. It must not be in root's home, which is closed to the services.
        outside_home = {"PATH": "/usr/local/bin:/usr/bin", "UV_PYTHON_INSTALL_DIR": str(home / "python")}
        _run([uv, "venv", *quietly, "--python", PYTHON, release], outside_home)
        _run([*install, "--require-hashes", "-r", locked])
        _run([*install, "--no-deps", wheel])
        if (config / "plugins").exists():
            _install_plugins(install, config / "plugins", locked)
    except FAILURES:
        shutil.rmtree(release, ignore_errors=True)
        raise
    return release


def _choose_folder(releases: Path, version: str) -> Path:
    """A folder that no release uses, even if one was installed in the same second."""
    name = f"{version}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"
    folder = releases / name
    number = 1
    while folder.exists():
        number += 1
        folder = releases / f"{name}-{number}"
    return folder


def _install_plugins(install: Sequence[str | Path], folder: Path, locked: Path) -> None:
    """Install the listed packages. They can neither replace Tidings nor change a locked version."""
    listed = folder / "requirements.txt"
    print(f"installing the plug-ins in {listed}", flush=True)
    excluded = locked.with_name("excluded.txt")
    excluded.write_text("tidings\n")
    limits: list[str | Path] = ["--constraints", locked, "--excludes", excluded, "--no-sources"]
    # Each release gets its own copy of the present code. uv's cache would miss edits in a package's folder.
    copied = ["--no-cache", "--no-editable"]
    try:
        _run([*install, *limits, *copied, "--directory", folder, "-r", listed])
    except Failure as failure:
        raise Failure(
            f"The plug-ins cannot be installed, for the reason above. Nothing has changed. Correct {listed}, "
            "and deploy again."
        ) from failure


def _lead(link: Path, release: Path) -> None:
    """Point `link` to the release, in one step."""
    new = link.with_name("next")
    new.unlink(missing_ok=True)
    new.symlink_to(release)
    new.replace(link)


def _run(command: Sequence[str | Path], settings: Mapping[str, str] | None = None) -> None:
    code = subprocess.run(command, check=False, env={**os.environ, **(settings or {})}).returncode  # noqa: S603 - an operator's own
    if code:
        raise Failure(f"`{shlex.join(map(str, command))}` has failed with code {code}.")


def _read_output(command: Sequence[str | Path], settings: Mapping[str, str]) -> str:
    environment = {**os.environ, **settings}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)  # noqa: S603 - ours
    if done.returncode:
        raise Failure(done.stderr.strip())
    return done.stdout


def _listens(release: Path, port: int) -> bool:
    """Whether a process of the release listens on a port.

    The kernel knows this for every release, also for two with the same version.
    """
    tables = [table for table in (Path("/proc/net/tcp"), Path("/proc/net/tcp6")) if table.exists()]
    rows = [line.split() for table in tables for line in table.read_text().splitlines()[1:]]
    owners = {
        f"socket:[{inode}]": int(user)
        for _, address, _, state, _, _, _, user, _, inode, *_ in rows
        if state == LISTENING and address.endswith(f":{port:04X}")
    }
    for process in Path("/proc").glob("[0-9]*") if owners else ():
        with suppress(OSError):  # the process has ended, or has closed a file
            python = Path(os.fsdecode((process / "cmdline").read_bytes().partition(b"\0")[0]))
            is_ours = python.is_absolute() and python.parent.parent.resolve() == release.resolve()
            if is_ours and _holds_socket(process, owners):
                return True
    return False


def _holds_socket(process: Path, owners: Mapping[str, int]) -> bool:
    """Whether a process has one of the sockets. Without the right to see that, whether its user has."""
    try:
        return any(str(file.readlink()) in owners for file in (process / "fd").iterdir())
    except PermissionError:
        return process.stat().st_uid in owners.values()


def _fault_of(url: str) -> str | None:
    """The reason why a service is not ready, or None."""
    try:
        with urllib.request.urlopen(url, timeout=5) as answer:  # noqa: S310 - http, from above
            answer.read()
        return None
    except urllib.error.HTTPError as error:
        return f"answers {error.code} ({_failed_checks(error.read())})"
    except (OSError, HTTPException) as error:
        return f"does not answer ({error})"


def _failed_checks(body: bytes) -> str:
    try:
        checks = json.loads(body)["checks"]
    except (ValueError, LookupError, TypeError):
        return "without health checks"
    return "; ".join(
        f"{name}: {one.get('detail')}" for name, one in checks.items() if one["status"] == "fail"
    )


if __name__ == "__main__":
    main()

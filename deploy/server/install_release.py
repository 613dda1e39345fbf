"""Installs and starts the release in this folder. If it is not healthy, the previous one is restored.

`deploy` copies this file here, with a wheel and its requirements. It needs only the standard library.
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
from pathlib import Path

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
OPTIONAL = {"inbox": "DATABASE_URL", "sms": "PROVIDERS_FILE", "outbox": "DATABASE_URL", "chat": "URL"}
"""Services that an installation only has if this setting exists for them."""
ALL = "all"
"""The process that runs every service."""
KEPT = 3
"""Number of releases that stay on the server."""


class Failure(Exception):
    """The release cannot be started. The text contains the reason."""


def main() -> None:
    """Read the options, and run one deployment at a time."""
    options = _options()
    home: Path = options.home
    home.mkdir(parents=True, exist_ok=True)
    with (home / "deploying").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"Another deployment to {home} is running.")
        try:
            _deploy(home, Services(options.services, options.config, options.restart, options.patience))
        except Failure as failure:
            sys.exit(f"{failure}")


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="deploy HOST WHEEL", description="Install a release on a server and start it."
    )
    parser.add_argument(
        "--home",
        type=Path,
        default="/opt/tidings",
        help="folder of the releases; `current` is a link to the active one",
    )
    parser.add_argument(
        "--config", type=Path, default="/etc/tidings", help="folder with tidings.env and secrets/"
    )
    parser.add_argument(
        "--services",
        nargs="+",
        choices=[ALL, *PORTS],
        default=list(PORTS),
        help="processes on this server; `all` is a single process for all services",
    )
    parser.add_argument(
        "--restart",
        default="systemctl restart tidings@{}.service",
        help="command that restarts the service {}, and returns when its old process has ended",
    )
    parser.add_argument(
        "--patience", type=float, default=120, help="seconds for each service to become healthy"
    )
    return parser.parse_args()


class Services:
    """The services of this server, as their settings describe them."""

    def __init__(self, names: Sequence[str], config: Path, restart: str, patience: float) -> None:
        self._settings = _settings(config)
        missing = {name for name in OPTIONAL if not self._is_set_up(name)}
        self._names = [name for name in names if name not in missing]
        self._ports = {name: port for name, port in PORTS.items() if name not in missing}
        self._restart = restart
        self._patience = patience

    def _is_set_up(self, name: str) -> bool:
        variable = f"TIDINGS_{name.upper()}_{OPTIONAL[name]}"
        return not {variable, f"{variable}_FILE"}.isdisjoint(self._settings)

    def migrate(self, release: Path) -> None:
        """Migrate the schemas for the release. The running services can use them, too."""
        present = self._ports if ALL in self._names else self._names
        storing = [name for name in STORING if name in present]
        if storing:
            _run([release / "bin/tidings", "migrate", *storing], self._settings)

    def restart(self) -> None:
        """Restart the services one by one, each after the previous one is healthy."""
        for name in self._names:
            print(f"restarting {name}", flush=True)
            _run(shlex.split(self._restart.replace("{}", name)))
            for service in self._ports if name == ALL else [name]:
                self._wait_for(service)

    def _wait_for(self, name: str) -> None:
        port = self._settings.get(f"TIDINGS_{name.upper()}_PORT", PORTS[name])
        host = self._settings.get("TIDINGS_HOST", "127.0.0.1").replace("0.0.0.0", "127.0.0.1")
        url = f"http://{host}:{port}/health/ready"
        end = time.monotonic() + self._patience
        while fault := _fault_of(url):
            if time.monotonic() > end:
                raise Failure(f"{name} is not healthy after {self._patience:g} s: {url} {fault}")
            time.sleep(0.5)


def _deploy(home: Path, services: Services) -> None:
    current = home / "current"
    before = current.resolve() if current.exists() else None
    release = _install(home)
    try:
        services.migrate(release)
    except Failure:
        shutil.rmtree(release)
        raise
    _lead(current, release)
    try:
        services.restart()
    except Failure as failure:
        if before is None:
            raise Failure(f"{failure}\nThere is no previous release to restore.") from failure
        print(f"{failure}\nrestoring {before.name}", flush=True)
        _lead(current, before)
        services.restart()
        shutil.rmtree(release)
        raise Failure(f"{release.name} was removed, and {before.name} is running again.") from failure
    print(f"{release.name} is running", flush=True)
    for old in sorted((home / "releases").iterdir(), key=lambda path: path.stat().st_mtime)[:-KEPT]:
        if old != before:
            shutil.rmtree(old)


def _install(home: Path) -> Path:
    """Install the release beside the others, in its own environment."""
    (wheel,) = Path(__file__).parent.glob("*.whl")
    version = wheel.name.split("-")[1]
    release = home / "releases" / f"{version}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"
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
        _run([uv, "venv", *quietly, "--python", sys.executable, release])
        _run([*install, "--require-hashes", "-r", wheel.with_name("requirements.txt")])
        _run([*install, "--no-deps", wheel])
    except Failure:
        shutil.rmtree(release, ignore_errors=True)
        raise
    return release


def _lead(link: Path, release: Path) -> None:
    """Point `link` to the release, in one step."""
    new = link.with_name("next")
    new.unlink(missing_ok=True)
    new.symlink_to(release)
    new.replace(link)


def _settings(config: Path) -> dict[str, str]:
    """The variables that the units give to services: the lines of tidings.env, and one for each secret."""
    try:
        lines = (config / "tidings.env").read_text().splitlines()
        files = sorted((config / "secrets").iterdir())
    except OSError as error:
        raise Failure(f"{error.filename} cannot be read: {error.strerror}") from error
    pairs = (line.partition("=") for line in lines if line.strip() and not line.lstrip().startswith("#"))
    given = {name.strip(): value.strip().strip("\"'") for name, _, value in pairs}
    return {f"TIDINGS_{file.name.upper()}_FILE": str(file) for file in files} | given


def _run(command: Sequence[str | Path], settings: Mapping[str, str] | None = None) -> None:
    try:
        subprocess.run(command, check=True, env={**os.environ, **(settings or {})})  # noqa: S603 - an operator's own
    except (subprocess.CalledProcessError, OSError) as error:
        raise Failure(f"{error}") from error


def _fault_of(url: str) -> str | None:
    """The reason why a service is not ready, or None."""
    try:
        with urllib.request.urlopen(url, timeout=5) as answer:  # noqa: S310 - http, from above
            answer.read()
        return None
    except urllib.error.HTTPError as error:
        checks = json.loads(error.read() or "{}").get("checks", {})
        details = [
            f"{name}: {check.get('detail')}" for name, check in checks.items() if check["status"] == "fail"
        ]
        return f"answers {error.code} ({'; '.join(details)})"
    except OSError as error:
        return f"does not answer ({error})"


if __name__ == "__main__":
    main()

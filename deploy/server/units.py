"""The systemd units of a server: their files, and which of them run. It needs only the standard library."""

import os
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

UPLOAD = Path(__file__).parent
TEMPLATE = "tidings@.service"
TARGET = "tidings.target"

Files = Mapping[str, bytes | None]
"""The content of files by their paths in the folder of units. None means that a file does not exist."""


class Units:
    """Installs the uploaded units in `folder`, for the releases in `home` and the settings in `config`."""

    def __init__(self, folder: Path, home: Path, config: Path) -> None:
        self._folder = folder
        self._record = home / "units.sha256"
        self._paths = {"/etc/systemd/system": folder, "/opt/tidings": home, "/etc/tidings": config}
        self._replaced: Files = {}

    def update(self) -> None:
        """Replace the units of an earlier release, unless the operator has changed one of them.

        The files of a release only work together, so all are replaced, or none. Other drop-ins stay.
        """
        new = self._read_uploaded()
        checksums = self._read_checksums()
        ours = {name for checksum, name in checksums if checksum == _checksum(self._read(name))}
        outdated = {name: content for name, content in new.items() if content != self._read(name)}
        if reason := self._why_not_replace([name for name in outdated if name not in ours]):
            print(f"keeping the installed units, because {reason}", flush=True)
            return
        checksums |= {(_checksum(content), name) for name, content in new.items()}
        self._record.write_text("".join(f"{checksum}  {name}\n" for checksum, name in sorted(checksums)))
        changes: Files = dict.fromkeys(ours - new.keys()) | outdated
        if changes:
            print(f"installing the units in {self._folder}", flush=True)
            self._replaced = {name: self._read(name) for name in changes}
            self._write(changes)

    def revert(self) -> None:
        """Undo `update`."""
        if self._replaced:
            self._write(self._replaced)

    def _why_not_replace(self, unknown: Iterable[str]) -> str | None:
        if changed := [name for name in unknown if os.path.lexists(self._folder / name)]:
            return (
                f"{self._folder / changed[0]} was changed. To get the units of each release, move your "
                "changes to a drop-in, delete that file, and deploy again"
            )
        if not os.access(self._folder, os.W_OK):
            return f"this user cannot write to {self._folder}"
        (found,) = _show("FragmentPath", ["all"])
        if found and Path(found).parent != self._folder:
            return f"they are in {Path(found).parent}. Name that folder with --units"
        return None

    def _read_uploaded(self) -> dict[str, bytes]:
        source = UPLOAD / "systemd"
        files = [file for file in source.rglob("*") if file.is_file() and file.name != "tidings.env"]
        return {str(file.relative_to(source)): self._with_our_paths(file.read_text()) for file in files}

    def _with_our_paths(self, text: str) -> bytes:
        for usual, path in self._paths.items():
            text = text.replace(usual, str(path))
        return text.encode()

    def _read_checksums(self) -> set[tuple[str, str]]:
        """The checksum and name of each file that a deployment has written."""
        lines = self._record.read_text().splitlines() if self._record.exists() else []
        return {(checksum, name) for checksum, name in map(str.split, lines)}

    def _read(self, name: str) -> bytes | None:
        file = self._folder / name
        return file.read_bytes() if file.is_file() and not file.is_symlink() else None

    def _write(self, files: Files) -> None:
        for name, content in files.items():
            file = self._folder / name
            if content is None:
                file.unlink(missing_ok=True)
                with suppress(OSError):  # it has other files
                    file.parent.rmdir()
            else:
                file.parent.mkdir(exist_ok=True)
                draft = file.with_name(f".{file.name}.new")
                draft.write_bytes(content)
                draft.replace(file)
        _systemctl("daemon-reload")


def find_enabled(services: Sequence[str]) -> list[str]:
    """The services whose units start with the machine."""
    states = zip(services, _show("UnitFileState", services), strict=True)
    return [service for service, state in states if state.startswith("enabled")]


def find_active(services: Sequence[str]) -> list[str]:
    """The services whose units run now."""
    states = zip(services, _show("ActiveState", services), strict=True)
    return [service for service, state in states if state == "active"]


def enable(services: Iterable[str]) -> None:
    """Let the services start with the machine."""
    _systemctl("enable", "--quiet", TARGET, *map(_unit, services))


def restart(service: str) -> None:
    """Returns when the old process has ended, and the new one has started."""
    _systemctl("restart", _unit(service))


def stop(service: str) -> None:
    _systemctl("stop", _unit(service))


def _unit(service: str) -> str:
    return TEMPLATE.replace("@", f"@{service}")


def _show(name: str, services: Sequence[str]) -> list[str]:
    """A property of each service's unit. It is empty if the unit does not exist."""
    blocks = _systemctl("show", f"--property=Id,{name}", *map(_unit, services)).strip().split("\n\n")
    return [dict(line.split("=", 1) for line in block.splitlines()).get(name, "") for block in blocks]


def _systemctl(*arguments: str) -> str:
    command = ["systemctl", *arguments]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout  # noqa: S603 - our own


def _checksum(content: bytes | None) -> str:
    return "" if content is None else sha256(content).hexdigest()

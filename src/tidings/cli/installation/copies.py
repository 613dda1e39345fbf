"""Keeps a folder with copies of the secrets of one service."""

import os
import stat
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from secrets import token_hex

from tidings.cli.errors import CannotContinue
from tidings.cli.installation.file_rules import files_for
from tidings.cli.ports import ALL, TOGETHER
from tidings.kit.secrets_folder import SecretFiles, UnreadableFile

_OWNER_ONLY = 0o600
_MARK = ".copies"
"""An empty file that marks a folder of copies. Any other folder may hold originals."""


def copy_secrets(source: Path, target: Path, service: str | None) -> list[str]:
    """Fill `target` for a service, or else each of its subfolders that is named after one.

    Returns a line for each folder that has changed.

    Raises:
        CannotContinue: a file cannot be read or written. Nothing changes until all files are read.
    """
    try:
        folders = _find_service_folders(target) if service is None else {service: target}
        secrets = SecretFiles(source)
        for folder in folders.values():
            _refuse_mistake(source, folder, has_files=bool(secrets.paths))
        wanted = {folder: files_for(reader, secrets) for reader, folder in folders.items()}
        changes = {folder: _sync_folder(folder, files) for folder, files in wanted.items()}
    except UnreadableFile as error:
        raise CannotContinue(f"Nothing was copied: {error}.") from error
    except OSError as error:
        raise CannotContinue(f"The secrets cannot be copied to {target}: {error.strerror}.") from error
    return [f"{folder}: {', '.join(changed)}" for folder, changed in changes.items() if changed]


def _find_service_folders(target: Path) -> dict[str, Path]:
    found = {path.name: path for path in target.iterdir() if path.name in {ALL, *TOGETHER} and path.is_dir()}
    if not found:
        raise CannotContinue(f"{target} has no subfolder with the name of a service. Name a service instead.")
    return found


def _refuse_mistake(source: Path, folder: Path, *, has_files: bool) -> None:
    """Protect the only copy of the secrets from a command with the wrong folders."""
    if folder.resolve() in {source.resolve(), *source.resolve().parents}:
        raise CannotContinue(f"{folder} contains the secrets themselves. Choose another folder with --to.")
    if not folder.is_dir() or all(_may_be_mount_point(path) for path in folder.iterdir()):
        return
    if not has_files:
        raise CannotContinue(f"{source} has no secrets, so those in {folder} were kept. Check --from.")
    if not (folder / _MARK).exists():
        raise CannotContinue(
            f"{folder} has files that this command did not copy, so nothing was changed. "
            "Check --from and --to. The first copies need an empty folder."
        )


def _sync_folder(folder: Path, files: Mapping[str, bytes]) -> list[str]:
    """Make the folder hold exactly these files. Returns the changes."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    status = folder.stat()
    owner = (status.st_uid, status.st_gid) if os.geteuid() == 0 else None
    if not (folder / _MARK).exists():
        _replace_file(folder / _MARK, b"", owner)
    changes = []
    for name, content in files.items():
        if not _is_current(folder / name, content, owner):
            _replace_file(folder / name, content, owner)
            changes.append(f"copied {name}")
    for path in sorted(folder.iterdir()):
        if path.name not in files and (path.is_symlink() or not _may_be_mount_point(path)):
            path.unlink(missing_ok=True)
            changes.append(f"removed {path.name}")
    return changes


def _may_be_mount_point(path: Path) -> bool:
    """Docker mounts a container's further files on empty ones. Removing such a file ends its mount."""
    return path.is_dir() or (path.is_file() and path.stat().st_size == 0)


def _is_current(path: Path, content: bytes, owner: tuple[int, int] | None) -> bool:
    # The service may write to its folder, so root follows no link there, and waits for no pipe.
    with (
        suppress(OSError),
        os.fdopen(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file,
    ):
        status = os.fstat(file.fileno())
        is_private = status.st_mode == stat.S_IFREG | _OWNER_ONLY
        is_owned = owner in {None, (status.st_uid, status.st_gid)}
        return is_private and is_owned and file.read(len(content) + 1) == content
    return False


def _replace_file(path: Path, content: bytes, owner: tuple[int, int] | None) -> None:
    draft = path.with_name(f".draft-{token_hex(8)}")
    try:
        with os.fdopen(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, _OWNER_ONLY), "wb") as file:
            file.write(content)
            if owner is not None:
                os.fchown(file.fileno(), *owner)
        draft.replace(path)
    finally:
        draft.unlink(missing_ok=True)

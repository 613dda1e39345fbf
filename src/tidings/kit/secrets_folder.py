"""Files that contain settings, and the folder in which they are found by name."""

import os
from collections.abc import Mapping
from pathlib import Path

FOLDER_VARIABLE = "TIDINGS_SECRETS_FOLDER"
LONGEST_FILE = 64 * 1024
"""The maximum size of a file with a setting, in bytes."""

_EXTENSIONS = frozenset({".toml", ".json", ".pem", ".crt", ".key", ".txt"})
_BACKUP_ENDINGS = ("~", ".bak", ".old", ".orig", ".save", ".swp", ".tmp")
_BLANK = b"\xef\xbb\xbf \t\r\n"
"""All that an editor leaves in an empty file: a byte-order mark and white space."""


class UnreadableFile(Exception):
    """The file of a setting or its folder cannot be read, or the file contains no value."""


class SecretFiles:
    """The files that are in a secrets folder now.

    Hidden files, such as Kubernetes' `..data`, editors' backups and subfolders are left out. Links are
    followed but not resolved, so that a path stays valid when its file is renewed.

    Raises:
        UnreadableFile: the folder cannot be read.
    """

    def __init__(self, root: Path) -> None:
        self.root = root
        try:
            self.paths = [path for path in sorted(root.iterdir()) if _is_meant(path)]
        except OSError as error:
            raise UnreadableFile(f"the secrets folder {root} cannot be read: {error.strerror}") from error

    def find(self, name: str) -> Path | None:
        """The file with this name in any spelling, unless it is empty.

        Raises:
            UnreadableFile: it cannot be read, or there are several.
        """
        wanted = plain_name(name)
        found = [path for path in self.paths if plain_name(path.name) == wanted and read_content(path)]
        if len(found) > 1:
            raise UnreadableFile(f"{self.root} has both {found[0].name} and {found[1].name}. Remove one")
        return found[0] if found else None

    def locate(self, path: str) -> str:
        """The file that a setting names. A relative path that leads nowhere is meant for this folder."""
        return path if os.path.exists(path) else str(self.root / path)  # noqa: PTH110 - that may raise errors


def open_folder(environ: Mapping[str, str]) -> SecretFiles | None:
    """The installation's secrets folder, if it has one.

    Raises:
        UnreadableFile: the folder cannot be read.
    """
    root = environ.get(FOLDER_VARIABLE, "").strip().strip("\"'")
    return SecretFiles(Path(root).absolute()) if root else None


def plain_name(file_name: str) -> str:
    """A file's name as that of a setting: `SMS-providers.toml` is `sms_providers`."""
    name = file_name.strip().lower().replace("-", "_")
    stem, dot, extension = name.rpartition(".")
    return stem if dot + extension in _EXTENSIONS else name


def _is_meant(path: Path) -> bool:
    is_ignored = path.name.startswith((".", "#")) or path.name.lower().endswith(_BACKUP_ENDINGS)
    # A link that leads nowhere stays, so that whoever needs it gets an error.
    return not is_ignored and (os.path.isfile(path) or not os.path.exists(path))  # noqa: PTH110, PTH113 - as above


def read_content(path: Path) -> bytes | None:
    """All of a file; None if it is empty.

    Raises:
        UnreadableFile: the file cannot be read.
    """
    try:
        content = path.read_bytes()
    except OSError as error:
        raise UnreadableFile(f"{path} cannot be read: {error.strerror}") from error
    return content if content.strip(_BLANK) else None


def read_value(path: str | Path) -> str:
    """A setting from its file. A line end and a byte-order mark, which editors add, are removed.

    Raises:
        UnreadableFile: the file does not exist, is empty, too long or not text.
    """
    try:
        with Path(path).open("rb") as file:
            content = file.read(LONGEST_FILE + 1)
        text = content.decode("utf-8-sig").removesuffix("\n").removesuffix("\r")
    except OSError as error:
        raise UnreadableFile(f"{path} cannot be read: {error.strerror}") from error
    except UnicodeDecodeError as error:
        raise UnreadableFile(f"{path} is not text in UTF-8") from error
    if not text:
        raise UnreadableFile(f"{path} is empty")
    if len(content) > LONGEST_FILE:
        raise UnreadableFile(f"{path} has more than {LONGEST_FILE // 1024} KiB")
    return text

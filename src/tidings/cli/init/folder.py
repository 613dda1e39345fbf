"""The folder of an installation's secrets: a file for each, readable by its owner only."""

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import click

from tidings.cli.errors import CannotContinue

folder_option = click.option(
    "--folder",
    "root",
    type=click.Path(path_type=Path, file_okay=False),
    envvar="TIDINGS_SECRETS_FOLDER",
    default="secrets",
    show_default=True,
    help="Folder for the secrets. Each has its own file that only the owner can read. You can also set "
    "TIDINGS_SECRETS_FOLDER.",
)


class SecretsFolder:
    """Files that are written whole or not at all. An existing file is only replaced on request."""

    def __init__(self, root: Path) -> None:
        self.root = root

    def make(self) -> None:
        """Create the folder for this user alone. An existing folder does not change."""
        with self._explain_os_errors("be created"):
            self.root.parent.mkdir(parents=True, exist_ok=True)
            with suppress(FileExistsError):
                self.root.mkdir(mode=0o700)
            if not self.root.is_dir():
                raise CannotContinue(f"{self.root} is not a folder. Choose another with --folder.")

    def read(self, name: str) -> str | None:
        """A file's content, without the line break that an editor added; None if there is no such file."""
        path = self.root / name
        with self._explain_os_errors(f"be read ({name})"):
            try:
                text = path.read_text(encoding="utf-8")
            except FileNotFoundError:
                return None
            except UnicodeDecodeError:
                raise CannotContinue(f"{path} is not a text in UTF-8. Restore the file.") from None
        if not text.strip():
            raise CannotContinue(f"{path} is empty. Restore it, or delete it to get a new one.")
        return text.removesuffix("\n").removesuffix("\r")

    def add(self, name: str, text: str) -> bool:
        """Write a new file; returns False if another process has created it meanwhile."""
        with self._write_draft(text) as draft:
            try:
                (self.root / name).hardlink_to(draft)
            except FileExistsError:
                return False
        return True

    def replace(self, name: str, text: str) -> None:
        """Write a file, even if it exists."""
        with self._write_draft(text) as draft:
            draft.replace(self.root / name)

    @contextmanager
    def _write_draft(self, text: str) -> Iterator[Path]:
        with self._explain_os_errors("be written"):
            # The file has mode 600 from the beginning.
            number, name = tempfile.mkstemp(prefix=".draft-", dir=self.root)
            try:
                with os.fdopen(number, "w", encoding="utf-8") as file:
                    file.write(text)
                    file.flush()
                    os.fsync(number)
                yield Path(name)
            finally:
                Path(name).unlink(missing_ok=True)

    @contextmanager
    def _explain_os_errors(self, what: str) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise CannotContinue(
                f"The folder {self.root} cannot {what}: {error.strerror}. Run this as its owner, or choose "
                "another with --folder."
            ) from error

"""The rows of a table that the caller gets back, to correct them and import them again."""

from collections.abc import Iterator, Sequence

from msgspec import UNSET, UnsetType

from tidings.contracts.users.imports import ADDED_COLUMNS


class RejectedRows:
    """Keeps the cells of each row until its batch is reported, because storing can reject a row too."""

    def __init__(self) -> None:
        self.separator: str | UnsetType = UNSET
        """The separator of the file, once a row has been returned."""
        self._waiting: dict[int, tuple[Sequence[str], Sequence[str], str]] = {}

    def keep(self, line: int, cells: Sequence[str], *, names: Sequence[str], separator: str) -> None:
        """Keep the cells of a row. `names` are the cells of its header."""
        self._waiting[line] = (cells, names, separator)

    def release(self, line: int, reasons: Sequence[str]) -> Iterator[list[str]]:
        """Forget a row. If there are reasons to correct it, return it with them, the first after a header."""
        kept = self._waiting.pop(line, None)
        if kept is None or not reasons:
            return
        cells, names, separator = kept
        if self.separator is UNSET:
            self.separator = separator
            yield _add_cells(names, names, ADDED_COLUMNS)
        yield _add_cells(names, cells, (str(line), ". ".join(reasons)))


def _add_cells(names: Sequence[str], cells: Sequence[str], added: Sequence[str]) -> list[str]:
    """The cells with `added` after the last column, and without those that an earlier import has added."""
    padded = [*cells, *[""] * (len(names) - len(cells))]
    kept = [cell for name, cell in zip(names, padded, strict=False) if name not in ADDED_COLUMNS]
    return [*kept, *added, *padded[len(names) :]]

"""Address headers without the punctuation that ends an address, and texts in costly charsets."""

from collections.abc import Callable

from tidings.intake.mime.addresses import mailboxes
from tidings.intake.mime.charsets import decoded, text_of

CHARS = 15_000


def repeated(piece: str, read: Callable[[str], object]) -> Callable[[int], Callable[[], object]]:
    def of_scale(scale: int) -> Callable[[], object]:
        text = piece * (scale * CHARS // len(piece))
        return lambda: read(text)

    return of_scale


def first_address(header: str) -> object:
    return next(mailboxes(header), None)


SHAPES = {
    "names without commas": repeated(
        "Ann Lee, who has a name of some length" * 3 + " a@example.com ", lambda text: list(mailboxes(text))
    ),
    "colons and at signs": repeated(":@", first_address),
    "open comments": repeated("\\(", first_address),
    "open quotes": repeated('"' + '\\"' * 1_000, first_address),
    "open brackets": repeated("<a ", first_address),
    "encoded words": repeated("=?utf-8?q?a?= ", decoded),
    "unknown charsets": repeated("=?a?q?a?= =?b?q?a?= ", decoded),
    "escapes of ISO-2022": repeated("\x1b$B;3\x1b(Ba", lambda text: text_of(text.encode(), "iso-2022-jp")),
}

"""Decodes text files from any editor: on Windows, many have a byte-order mark, and some are UTF-16."""

import codecs

UTF_8 = "utf-8"
_MARKS = ((codecs.BOM_UTF8, UTF_8), (codecs.BOM_UTF16_LE, "utf-16-le"), (codecs.BOM_UTF16_BE, "utf-16-be"))


def read_mark(content: bytes) -> tuple[bytes, str | None]:
    """The byte-order mark at the start of `content`, and its encoding. Without one, the mark is `b""`."""
    return next(((mark, name) for mark, name in _MARKS if content.startswith(mark)), (b"", None))


def decode_text(content: bytes) -> str:
    """The text of a file, without a byte-order mark and with Unix line ends. Without a mark, it is UTF-8.

    Raises:
        UnicodeDecodeError: the encoding is another one.
    """
    mark, encoding = read_mark(content)
    return content[len(mark) :].decode(encoding or UTF_8).replace("\r\n", "\n").replace("\r", "\n")

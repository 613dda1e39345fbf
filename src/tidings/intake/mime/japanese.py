"""Decodes ISO-2022-JP and EUC-JP with the characters that browsers know (https://encoding.spec.whatwg.org).

Python's codecs lack those that Windows adds to JIS X 0208, such as ① and ㈱. Invalid bytes become U+FFFD.
"""

import re
from functools import cache
from itertools import product

_INVALID = "\ufffd"
_CELLS = range(0x21, 0x7F)
_SEVEN_BITS = bytes(range(128)) * 2
_EIGHT_BITS = bytes(range(128, 256)) * 2
_ESCAPE = re.compile(rb"\x1b(\$\(?[@B]|\$\(D|\([BJI])")
_PAIRS = re.compile(r"((?:[!-~]{2})++)|[!-~]")
_EUC = re.compile(
    r"(?P<pairs>(?:[\xa1-\xfe]{2})++)|\x8e(?P<kana>[\xa1-\xdf])|(?P<rare>\x8f[\xa1-\xfe]{2})"
    r"|[\x8e\x8f\xa1-\xfe][\x80-\xff]|[\x80-\xff]"
)
_KANA = {cell: 0xFF61 + cell - 0x21 for cell in range(0x21, 0x60)}
_SINGLE_BYTES = {b"(B": {}, b"(J": str.maketrans("\\~", "¥\u203e"), b"(I": _KANA}


def from_iso_2022_jp(data: bytes) -> str:
    """The text, in which escape sequences switch between the character sets."""
    pieces = [b"(B", *_ESCAPE.split(data)]
    return "".join(map(_in_set, pieces[::2], pieces[1::2], strict=False))


def _in_set(escape: bytes, data: bytes) -> str:
    text = data.decode("ascii", "replace").replace("\x1b", _INVALID)
    if escape in _SINGLE_BYTES:
        return text.translate(_SINGLE_BYTES[escape])
    read = _from_jis_0212 if escape == b"$(D" else _from_jis_0208
    return _PAIRS.sub(lambda found: read(found[1].encode()) if found[1] else _INVALID, text)


def from_euc_jp(data: bytes) -> str:
    """The text, in which the first byte of each character names its set."""
    return _EUC.sub(_euc_characters, data.decode("latin-1"))


def _euc_characters(found: re.Match[str]) -> str:
    cells = found[0].encode("latin-1").translate(_SEVEN_BITS)
    if found["pairs"]:
        return _from_jis_0208(cells)
    if found["kana"]:
        return chr(_KANA[cells[1]])
    return _from_jis_0212(cells[1:]) if found["rare"] else _INVALID


def _from_jis_0208(pairs: bytes) -> str:
    return pairs.decode("utf-16-be").translate(_windows_characters())


def _from_jis_0212(pairs: bytes) -> str:
    high = pairs.translate(_EIGHT_BITS)
    return "".join(_decode_character(b"\x8f" + high[at : at + 2], "euc-jp") for at in range(0, len(high), 2))


@cache
def _windows_characters() -> dict[int, str]:
    """The character for each pair of bytes. Windows' Shift JIS has the same table, in rows of 188."""
    characters = {}
    for number, (row, cell) in enumerate(product(_CELLS, _CELLS)):
        lead, trail = divmod(number, 188)
        shifted = [lead + (0x81 if lead < 0x1F else 0xC1), trail + (0x40 if trail < 0x3F else 0x41)]  # noqa: PLR2004 - the gaps of Shift JIS
        characters[row << 8 | cell] = _decode_character(bytes(shifted), "cp932")
    return characters


def _decode_character(data: bytes, codec: str) -> str:
    return data.decode(codec, "replace")[0]

"""The parts in which a phone receives a text message.

The alphabet is defined in 3GPP TS 23.038, 6.2.1. The joining of parts is defined in TS 23.040, 9.2.3.24.1.

https://www.3gpp.org/dynareport/23038.htm and https://www.3gpp.org/dynareport/23040.htm
"""

from collections.abc import Iterator, Sequence
from typing import Final, Literal

import msgspec

Encoding = Literal["GSM-7", "UCS-2"]

_ALPHABET: Final = (
    "@£$¥èéùìòÇ\nØø\rÅå"
    "Δ_ΦΓΛΩΠΨΣΘΞ\x1bÆæßÉ"
    " !\"#¤%&'()*+,-./"
    "0123456789:;<=>?"
    "¡ABCDEFGHIJKLMNO"
    "PQRSTUVWXYZÄÖÑÜ§"
    "¿abcdefghijklmno"
    "pqrstuvwxyzäöñüà"
)
"""The characters of the codes 0 to 127. Code 27 announces a character of the next table."""
_ESCAPE: Final = 0x1B
_EXTENSION: Final = {
    0x0A: "\f",
    0x14: "^",
    0x28: "{",
    0x29: "}",
    0x2F: "\\",
    0x3C: "[",
    0x3D: "~",
    0x3E: "]",
    0x40: "|",
    0x65: "€",
}
_CODES: Final = {
    **{character: (code,) for code, character in enumerate(_ALPHABET) if code != _ESCAPE},
    **{character: (_ESCAPE, code) for code, character in _EXTENSION.items()},
}

_BITS: Final = 140 * 8
"""The space for the text of one message, with its header."""
_HEADER_BITS: Final = 6 * 8


class SmsPart(msgspec.Struct, frozen=True):
    """One part. `text` is its contribution to the joined message.

    `alone` is the text on an old phone that can neither join parts nor show the extension table. Instead of
    the header, it shows a few random characters.
    """

    text: str
    alone: str


class SmsParts(msgspec.Struct, frozen=True):
    """The parts of a message. A message with one part has no header."""

    encoding: Encoding
    parts: list[SmsPart]


def parts_of(text: str, reference: int = 0) -> SmsParts:
    """Encode a text and split it. All parts have the same `reference`, by which a phone joins them."""
    encoding: Encoding = "GSM-7" if all(character in _CODES for character in text) else "UCS-2"
    bits = 7 if encoding == "GSM-7" else 16
    whole = [(character, _encode_character(character, encoding)) for character in text]
    if sum(len(units) for _, units in whole) * bits <= _BITS:
        return SmsParts(encoding, [_build_part(whole, [], encoding)])
    pieces = list(_split_into_parts(whole, (_BITS - _HEADER_BITS) // bits))
    parts = []
    for number, piece in enumerate(pieces, start=1):
        header = bytes([5, 0, 3, reference % 256, len(pieces) % 256, number % 256])
        parts.append(_build_part(piece, _read_header_as_codes(header, encoding), encoding))
    return SmsParts(encoding, parts)


_Encoded = tuple[str, Sequence[int]]


def _encode_character(character: str, encoding: Encoding) -> Sequence[int]:
    if encoding == "GSM-7":
        return _CODES[character]
    code = character.encode("utf-16-be", "surrogatepass")
    return [int.from_bytes(code[at : at + 2]) for at in range(0, len(code), 2)]


def _split_into_parts(whole: Sequence[_Encoded], room: int) -> Iterator[list[_Encoded]]:
    """Fill one part after the other. Escape sequences and surrogate pairs stay together."""
    piece: list[_Encoded] = []
    used = 0
    for character, units in whole:
        if used + len(units) > room:
            yield piece
            piece = []
            used = 0
        piece.append((character, units))
        used += len(units)
    yield piece


def _read_header_as_codes(header: bytes, encoding: Encoding) -> list[int]:
    """The header as the codes of characters.

    In the 7-bit alphabet, a fill bit follows it, so that an old phone can still show the text.
    """
    if encoding == "UCS-2":
        return [int.from_bytes(header[at : at + 2]) for at in range(0, len(header), 2)]
    packed = int.from_bytes(header, "little")
    return [packed >> 7 * at & 0x7F for at in range(-(-_HEADER_BITS // 7))]


def _build_part(piece: Sequence[_Encoded], header: Sequence[int], encoding: Encoding) -> SmsPart:
    codes = [*header, *(unit for _, units in piece for unit in units)]
    if encoding == "GSM-7":
        alone = "".join(" " if code == _ESCAPE else _ALPHABET[code] for code in codes)
    else:
        octets = b"".join(code.to_bytes(2) for code in codes)
        alone = octets.decode("utf-16-be", "replace")
    return SmsPart("".join(character for character, _ in piece), alone)

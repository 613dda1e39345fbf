"""The length of text messages: their encoding and their parts.

A message with only characters of the GSM alphabet can have 160 of them, or 153 in each of several parts. Any
other character changes the encoding of the whole message to UCS-2, with 70 characters, or 67 in each part
(3GPP TS 23.038 and TS 23.040, https://www.3gpp.org/dynareport/23038.htm).
"""

import re
from dataclasses import dataclass
from typing import Final

_ESCAPE: Final = "\x1b"
_ALPHABET: Final = (
    f"@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞ{_ESCAPE}ÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?"
    "¡ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿abcdefghijklmnopqrstuvwxyzäöñüà"
)
_EXTENSION: Final = dict(zip("\f^{}\\[~]|€", b"\x0a\x14\x28\x29\x2f\x3c\x3d\x3e\x40\x65", strict=True))
_CODES: Final = {
    **{character: bytes([code]) for code, character in enumerate(_ALPHABET) if character != _ESCAPE},
    **{character: bytes([_ALPHABET.index(_ESCAPE), code]) for character, code in _EXTENSION.items()},
}
"""The characters and their codes. Characters of the extension table take two septets."""

_REPLACED: Final = str.maketrans(
    {
        **dict.fromkeys("\u2018\u2019\u201a\u201b\u2032\u02bc\u00b4", "'"),
        **dict.fromkeys("\u201c\u201d\u201e\u201f\u2033«»", '"'),
        **dict.fromkeys("\u2010\u2011\u2012\u2013\u2014\u2015\u2212", "-"),
        **dict.fromkeys(
            "\t\u00a0\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u202f", " "
        ),
        **dict.fromkeys("\u00ad\u200b\u2060\ufeff", ""),
        "…": "...",
        "•": "-",
    }
)
"""Typographic characters, and plain ones with the same meaning. Letters keep their accents."""
_LINK: Final = re.compile(
    r"((?:://|\bwww\.|(?<=\w)\.[a-z]{2,24}/)\S+?)"
    r"(?=[\u2018\u2019\u201c\u201d«»…][^\w\s]{0,5}(?:\s|$)|\s|$)",
    re.IGNORECASE,
)
"""A link from its `://`, `www.` or `.com/` on, without a quotation mark or an ellipsis at its end."""
_LONGEST_UTF16: Final = 0xFFFF


@dataclass(frozen=True, slots=True)
class Length:
    """The length of a text message.

    `costly` lists the characters that are not in the GSM alphabet, each once. If it is empty, the message has
    the cheap encoding.
    """

    parts: int
    costly: str

    def __str__(self) -> str:
        counted = f"{self.parts} part{'s' if self.parts != 1 else ''}"
        return f"{counted}, because of `{self.costly[:10]}`" if self.costly and self.parts > 1 else counted


def length_of(text: str) -> Length:
    """The number of parts in which a text is sent, and the characters that made it longer."""
    costly = "".join(dict.fromkeys(character for character in text if character not in _CODES))
    if costly:
        sizes = [1 + (ord(character) > _LONGEST_UTF16) for character in text]
        return Length(_count_parts(sizes, alone=70, each=67), costly)
    return Length(_count_parts([len(_CODES[character]) for character in text], alone=160, each=153), "")


def encoded(text: str) -> bytes:
    """The text in its encoding: a byte for each septet of the GSM alphabet, otherwise UTF-16."""
    if _CODES.keys() >= set(text):
        return b"".join(map(_CODES.__getitem__, text))
    return text.encode("utf-16-be")


def with_cheap_characters(text: str) -> str:
    """The text with plain quotation marks, dashes and spaces, if it then fits the GSM alphabet.

    Otherwise, the text does not change, because plain characters would not make it shorter.
    """
    replaced = without_typography(text)
    return replaced if _CODES.keys() >= set(replaced) else text


def without_typography(text: str) -> str:
    """The text with plain quotation marks, dashes and spaces. Links never change."""
    parts = _LINK.split(text)
    parts[::2] = [part.translate(_REPLACED) for part in parts[::2]]
    return "".join(parts)


def _count_parts(sizes: list[int], *, alone: int, each: int) -> int:
    """The number of parts of an SMS. A character of two code units is never split."""
    if sum(sizes) <= alone:
        return 1
    parts = 0
    left = 0
    for size in sizes:
        if size > left:
            parts += 1
            left = each
        left -= size
    return parts

"""Writes header values: any script as encoded words (RFC 2047), with folded lines and no line breaks."""

import re
from base64 import b64encode
from collections.abc import Iterable, Iterator
from urllib.parse import quote

from tidings.kit.mail.headers import check_header, is_structured, on_one_line

_FOLDABLE = re.compile(r"(?!.*=\?)[!-~]{1,60}(?: [!-~]{1,60})*")
_PHRASE = re.compile(r"[A-Za-z0-9!#$%&'*+/=?^_`{|}~-]+(?: [A-Za-z0-9!#$%&'*+/=?^_`{|}~-]+)*")
_PLAIN_PARAMETER = re.compile(r"[A-Za-z0-9!#$&()*+,./:;<=>@^_`{|}~ -]{1,50}")
_PLAIN_CHARS = 60
_LINE_CHARS = 65
_WORD_BYTES = 39
"""With this limit, an encoded word and `Subject: ` fit into a line of 76 characters (RFC 2047, section 2)."""
_ESCAPED_CHARS = 54
_ESCAPED_CHUNK = re.compile(rf"(?:%..|[^%]){{1,{_ESCAPED_CHARS // 3}}}")


def unstructured(text: str) -> str:
    """A subject, in which control characters become spaces."""
    shown = on_one_line(text)
    if _is_plain(shown):
        return shown
    return _fold_words(shown.split(" ")) if _FOLDABLE.fullmatch(shown) else _encoded_words(shown)


def mailbox(name: str, address: str) -> str:
    """An address, unchanged, with the name of its owner, if there is one."""
    shown = on_one_line(name)
    if not shown:
        return address
    if not _is_plain(shown):
        phrase = _encoded_words(shown)
    elif _PHRASE.fullmatch(shown):
        phrase = shown
    else:
        escaped = shown.replace("\\", "\\\\").replace('"', '\\"')
        phrase = f'"{escaped}"'
    fold = "\r\n " if len(phrase) + len(address) > _LINE_CHARS else " "
    return f"{phrase}{fold}<{address}>"


def custom(name: str, value: str) -> str:
    """The value of a custom header.

    Raises:
        ValueError: callers may not set this header, or not to this value.
    """
    check_header(name, value)
    # Encoded words are for people. ASCII in X-... headers stays unchanged, for programs.
    return (
        _fold_words(value.split())
        if is_structured(name) or value.isascii()
        else _encoded_words(value.strip())
    )


def parameter(name: str, value: str) -> str:
    """A header's parameter after `before`, in any script (RFC 2231), on its own lines."""
    shown = on_one_line(value)
    if _PLAIN_PARAMETER.fullmatch(shown):
        return f';\r\n {name}="{shown}"'
    chunks = _ESCAPED_CHUNK.findall(quote(shown, safe=""))
    if len(chunks) <= 1:
        return f";\r\n {name}*=utf-8''{''.join(chunks)}"
    charsets = ("utf-8''", *[""] * (len(chunks) - 1))
    return "".join(
        f";\r\n {name}*{number}*={charset}{chunk}"
        for number, (charset, chunk) in enumerate(zip(charsets, chunks, strict=True))
    )


def _is_plain(line: str) -> bool:
    """Whether a text without control characters needs neither an encoding nor a fold."""
    return len(line) <= _PLAIN_CHARS and line.isascii() and "=?" not in line


def _fold_words(message: Iterable[str]) -> str:
    lines: list[str] = []
    line = ""
    for word in message:
        if line and len(line) + len(word) >= _LINE_CHARS:
            lines.append(line)
            line = word
        else:
            line = f"{line} {word}" if line else word
    return "\r\n ".join((*lines, line))


def _encoded_words(text: str) -> str:
    return "\r\n ".join(f"=?utf-8?b?{b64encode(chunk).decode()}?=" for chunk in _split_into_chunks(text))


def _split_into_chunks(text: str) -> Iterator[bytes]:
    chunk = b""
    for letter in text:  # a character must not be split (RFC 2047, section 5)
        encoded = letter.encode()
        if len(chunk) + len(encoded) > _WORD_BYTES:
            yield chunk
            chunk = b""
        chunk += encoded
    yield chunk

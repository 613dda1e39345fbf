"""Turns bytes into text, whatever charset a program names, and decodes headers."""

import re
from binascii import Error, a2b_base64, a2b_qp

from tidings.intake.mime.japanese import from_euc_jp, from_iso_2022_jp
from tidings.kit.mail.charsets import codec_for, decode

_WIDER = {
    "iso-8859-1": "cp1252",
    "latin-1": "cp1252",
    "latin1": "cp1252",
    "iso-8859-9": "cp1254",
    "gb2312": "gb18030",
    "gbk": "gb18030",
    "shift_jis": "cp932",
    "shift-jis": "cp932",
    "x-sjis": "cp932",
    "ks_c_5601-1987": "cp949",
    "euc-kr": "cp949",
    "tis-620": "cp874",
    "iso-8859-8-i": "iso-8859-8",
    **dict.fromkeys(("iso-2022-jp", "csiso2022jp", "iso-2022-jp-ms", "cp50220", "cp50221"), "iso2022_jp_ext"),
    "unicode-1-1-utf-7": "utf-7",
    **dict.fromkeys(("iso8859-1", "iso88591", "iso_8859-1", "l1"), "cp1252"),
    **dict.fromkeys(("iso8859-9", "iso88599", "iso_8859-9", "latin5", "l5"), "cp1254"),
    **dict.fromkeys(("dos-874", "iso-8859-11", "iso8859-11", "iso885911"), "cp874"),
    **dict.fromkeys(("gb_2312", "gb_2312-80", "csgb2312", "chinese", "x-gbk"), "gb18030"),
    **dict.fromkeys(("sjis", "ms_kanji", "csshiftjis", "windows-31j"), "cp932"),
    **dict.fromkeys(("ks_c_5601-1989", "ksc5601", "ksc_5601", "korean", "cseuckr"), "cp949"),
    **dict.fromkeys(("big5", "cn-big5", "csbig5", "x-x-big5"), "cp950"),
    **dict.fromkeys(("iso-8859-8-e", "csiso88598i", "csiso88598e", "logical", "visual"), "iso-8859-8"),
    **dict.fromkeys(("iso-8859-6-i", "iso-8859-6-e", "csiso88596i", "csiso88596e"), "iso-8859-6"),
    **dict.fromkeys(("koi", "koi8"), "koi8-r"),
    **dict.fromkeys(("mac", "csmacintosh"), "mac-roman"),
    **dict.fromkeys(("ucs-2", "unicode", "csunicode", "iso-10646-ucs-2", "unicodefeff"), "utf-16"),
    "unicodefffe": "utf-16-be",
    "koi8-ru": "koi8-u",
    "x-mac-ukrainian": "mac-cyrillic",
    **dict.fromkeys(("cseucpkdfmtjapanese", "cp51932"), "euc-jp"),
    "csisolatin9": "iso-8859-15",
    "sun_eu_greek": "iso-8859-7",
}
"""Charsets that programs name when they mean a wider one (https://encoding.spec.whatwg.org/#names-and-labels).

No library replaces this table. With Python's own names, the characters of the wider charsets are lost.
`webencodings` follows browsers, which know neither UTF-7 nor `cp932`, refuse ISO-2022-KR, and read Big5
with Hong Kong's table.
"""
_JAPANESE = {"iso2022_jp": from_iso_2022_jp, "iso2022_jp_ext": from_iso_2022_jp, "euc_jp": from_euc_jp}
_ENCODED_WORD = re.compile(r"=\?([^?*\s]+)(?:\*[^?]*)?\?([bBqQ])\?([^?]*)\?=")
_FOLD = re.compile(r"\r?\n(?=[ \t])")


def text_of(data: bytes, charset: str | None) -> str:
    """The text in its charset. Without a known one, it is UTF-8, or what Windows writes."""
    declared = _find_codec(charset)
    for codec in filter(None, [declared, "utf-8"]):
        try:
            return _decode_bytes(data, codec, "strict")
        except UnicodeError:
            if data.isascii():  # ISO-2022 writes everything in ASCII, which is UTF-8 as well
                break
    return _decode_bytes(data, declared or "cp1252", "replace")


def _decode_bytes(data: bytes, codec: str, errors: str) -> str:
    japanese = _JAPANESE.get(codec)
    if japanese is None:
        return decode(data, codec, errors).removeprefix("\ufeff")
    text = japanese(data)
    if errors == "strict" and "\ufffd" in text:
        raise UnicodeError(f"the text is not {codec}")
    return text


def header_text(data: bytes, charset: str | None) -> str:
    """An unencoded header: in UTF-8 (RFC 6532), or else in the email's charset, or as Windows writes it."""
    codec = _find_codec(charset) or "utf"
    if b"\x1b" in data and "2022" in codec:
        return text_of(data, codec)
    try:
        return data.decode()
    except UnicodeError:
        return text_of(data, None if codec.startswith("utf") else codec)


def _find_codec(charset: str | None) -> str | None:
    name = (charset or "ascii").strip().lower()
    name = _WIDER.get(name, name)
    # Python spells `windows-874`, `x-mac-roman` and `iso88592` differently.
    name = re.sub(r"^iso8859(?=\d)", "iso8859-", name.removeprefix("x-").replace("windows-", "cp"))
    codec = codec_for(name)
    return None if codec == "ascii" else codec  # programs name ASCII if they do not think about it


def unfolded(value: str) -> str:
    """A header's value on one line."""
    return _FOLD.sub("", value).strip()


def decoded(value: str) -> str:
    """A header's text, with its encoded words decoded (RFC 2047).

    Some programs split a character between two words, so neighbours with one charset are joined first.
    """
    text = unfolded(value)
    pieces: list[tuple[str, str, bytearray]] = []  # text before a word, its charset, its bytes
    end = 0
    for word in _ENCODED_WORD.finditer(text):
        data = _word_bytes(word[1], word[2], word[3])
        charset = word[1].lower()
        if data is None:
            continue
        before = text[end : word.start()]
        end = word.end()
        if pieces and not before.strip():
            before = ""
            if pieces[-1][1] == charset:
                pieces[-1][2].extend(data)
                continue
        pieces.append((before, charset, bytearray(data)))
    return "".join(before + text_of(bytes(data), charset) for before, charset, data in pieces) + text[end:]


def _word_bytes(charset: str, encoding: str, word: str) -> bytes | None:
    try:
        # Some programs leave letters in a word unencoded.
        data = word.encode("ascii" if word.isascii() else _find_codec(charset) or "utf-8")
        return a2b_base64(data + b"===") if encoding in "bB" else a2b_qp(data, header=True)
    except Error, UnicodeError:
        return None

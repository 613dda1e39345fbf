"""Strategies that damage an email where its readers take decisions."""

from hypothesis import strategies as st

CHARSETS = st.sampled_from(
    [
        *(
            "utf-8",
            "UTF-7",
            "utf-16",
            "utf-32",
            "latin1",
            "iso-2022-jp",
            "iso-2022-kr",
            "euc-jp",
            "gbk",
            "hz",
        ),
        *("punycode-", "idna", "unicode-escape", "hex", "undefined", "charmap", "mbcs", "", "a\0", "ü"),
    ]
)
_PARAMETERS = st.builds(
    "; {}{}={}{}".format,
    st.sampled_from(["charset", "boundary", "name", "filename", "format", "start", "method"]),
    st.sampled_from(["", "", "*", "*0", "*1*"]),
    CHARSETS,
    st.sampled_from(["", "", "''+2D0-%FF", "''%00", '"', "flowed"]),
)
_PIECES = st.sampled_from(
    [
        *(
            b"\r\n",
            b"\n",
            b"\r",
            b"\r\n\r\n",
            b"\r\n ",
            b"\0",
            b"\xff",
            b"\x1b$B",
            b"+2D0-",
            b"=",
            b"--",
            b'"',
        ),
        *(b"=?utf-8?b?A?=", rb"\x{D800}", rb"\x{FFFFFF}", b"<!--", b"&#xD800;", b'<img src="cid:a">'),
        b"\r\nContent-Transfer-Encoding: base64",
        b"\r\nContent-Transfer-Encoding: x-uuencode",
        b"\r\nContent-Type: message/partial",
        b"\r\nContent-Type: text/html",
    ]
)


@st.composite
def damaged(draw, emails):
    """One of the `emails`, with odd parameters, and with bytes that were inserted or removed."""
    lines = draw(emails).split(b"\r\n")
    with_parameters = [number for number, line in enumerate(lines) if line.startswith(b"Content-")]
    for number in draw(st.lists(st.sampled_from(with_parameters or [0]), max_size=4)):
        start, semicolon, rest = lines[number].partition(b";")
        lines[number] = start + draw(_PARAMETERS).encode() + semicolon + rest
    for number in draw(st.lists(st.integers(0, len(lines) - 1), max_size=4)):
        line = lines[number]
        kept, removed = len(line) - draw(st.integers(0, len(line))), draw(st.integers(0, 9))
        lines[number] = line[:kept] + draw(_PIECES | st.binary(max_size=4)) + line[kept + removed :]
    return b"\r\n".join(lines)

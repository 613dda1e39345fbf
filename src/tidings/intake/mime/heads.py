"""Finds where the headers of a part end, and reads them."""

import re
from email.message import Message

from tidings.intake.mime.charsets import header_text, unfolded
from tidings.kit.mail.headers import allowed_header

MAX_HEAD_BYTES = 256 * 1024
_LONGEST_NAME = 998
_LONGEST_PARAMETERS = 8_000
_MOST_PARAMETERS = 200
_FIELD = re.compile(rb"([!-9;-~]++)[ \t]*+:(?!//)([^\n]*+(?:\n[ \t][^\n]*+)*)\n?")
_MAILBOX_LINE = re.compile(rb"(?:\xef\xbb\xbf)?(?:>?From \S+ +\w{3},? [^\n]{0,20}\d\d:\d\d[^\n]{0,80}\n)?")
_LINE_END = re.compile(rb"\r?\n")
_CHARSET = re.compile(rb"charset\s{0,9}=\s{0,9}[\"']?([A-Za-z0-9_.:-]{1,40})", re.IGNORECASE)
_USUAL = re.compile(
    rb"from|to|b?cc|subject|date|sender|reply-to|message-id|mime-version|received|return-path|user-agent"
    rb"|idempotency-key|dkim-signature|(?:x|content|list|resent)-.*",
    re.IGNORECASE,
)


def split_head(
    raw: memoryview, charset: str | None
) -> tuple["Message[str, str]", memoryview, str | None, int]:
    """The headers, the body, the charset of unencoded headers, and the number of bytes read as headers.

    The charset is `charset` if the part names none.

    The first line that is not a header begins the body. Scripts leave out the empty line, or all headers, so
    a line such as `Error: disk full` is a header only if it stands among usual ones.

    Raises:
        ValueError: the headers are too long.
    """
    start = position = found.end() if (found := _MAILBOX_LINE.match(raw)) else 0
    fields, usual = [], 0
    while position <= MAX_HEAD_BYTES and (
        field := _FIELD.match(raw, position, MAX_HEAD_BYTES + _LONGEST_NAME)
    ):
        position = field.end()
        fields.append(field)
        if _USUAL.fullmatch(field[1]) or allowed_header(field[1].decode()):
            usual = len(fields)
    if usual and position > MAX_HEAD_BYTES:
        raise ValueError("the headers are too long")
    blank = _LINE_END.match(raw, position)
    if blank and (usual or not fields):
        body = raw[blank.end() :]
    else:
        del fields[usual:]
        body = raw[fields[-1].end() if fields else start :]
    named = _CHARSET.search(raw, 0, MAX_HEAD_BYTES)
    charset = named[1].decode() if named else charset
    headers: Message[str, str] = Message()
    for field in fields:
        name, value = field[1].decode(), unfolded(header_text(field[2], charset))
        if name.lower().startswith("content-"):
            # The library's time for parameters grows with the square of their number.
            value = ";".join(value[:_LONGEST_PARAMETERS].split(";")[:_MOST_PARAMETERS])
        headers[name] = value
    return headers, body, charset, position

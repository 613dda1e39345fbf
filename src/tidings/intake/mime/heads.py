"""Finds where the headers of a part end, and reads them."""

import re
from email.message import Message

from tidings.intake.mime.charsets import header_text, unfolded
from tidings.kit.mail.headers import allowed_header

MAX_HEAD_BYTES = 256 * 1024
_LONGEST_PARAMETERS = 8_000
_FIELD = re.compile(rb"([!-9;-~]++)[ \t]*+:(?!//)([^\n]*+(?:\n[ \t][^\n]*+)*)\n?")
_MAILBOX_LINE = re.compile(rb"(?:\xef\xbb\xbf)?(?:>?From \S+ +\w{3},? [^\n]{0,20}\d\d:\d\d[^\n]{0,80}\n)?")
_LINE_END = re.compile(rb"\r?\n")
_CHARSET = re.compile(rb"charset\s{0,9}=\s{0,9}[\"']?([A-Za-z0-9_.:-]{1,40})", re.IGNORECASE)
_USUAL = re.compile(
    rb"from|to|b?cc|subject|date|sender|reply-to|message-id|mime-version|received|return-path|user-agent"
    rb"|idempotency-key|dkim-signature|(?:x|content|list|resent)-.*",
    re.IGNORECASE,
)


def split_head(raw: bytes, charset: str | None) -> tuple["Message[str, str]", bytes, str | None]:
    """The headers, the body, and the charset of unencoded headers, which is `charset` if none is named.

    The first line that is not a header begins the body. Scripts leave out the empty line, or all headers, so
    a line such as `Error: disk full` is a header only if it stands among usual ones.

    Raises:
        ValueError: the headers are too long.
    """
    start = position = found.end() if (found := _MAILBOX_LINE.match(raw)) else 0
    fields, usual = [], 0
    while field := _FIELD.match(raw, position):
        position = field.end()
        if position > MAX_HEAD_BYTES:
            if not usual:
                break
            raise ValueError("the headers are too long")
        fields.append(field)
        if _USUAL.fullmatch(field[1]) or allowed_header(field[1].decode()):
            usual = len(fields)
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
        # The library's time for parameters grows with the square of their number.
        headers[name] = value[:_LONGEST_PARAMETERS] if name.lower().startswith("content-") else value
    return headers, body, charset

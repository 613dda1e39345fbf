"""Emails for the SMTP intake, with the most parts, headers and lines that their size allows."""

from collections.abc import Callable
from contextlib import suppress

from tidings.intake.mime.parts import UnreadableEmail
from tidings.intake.requests import read_email

FILE = b"Content-Type: application/pdf\r\nContent-Transfer-Encoding: %s\r\n\r\n"


def multipart(parts: list[bytes], levels: int = 1) -> bytes:
    for level in range(levels):
        mark = b"b%dx" % level
        body = b"".join(b"\r\n--%s\r\n%s" % (mark, part) for part in parts)
        parts = [b"Content-Type: multipart/mixed; boundary=%s\r\n%s" % (mark, body)]
    return parts[0]


def shape(build: Callable[[int], bytes]) -> Callable[[int], Callable[[], None]]:
    def of_scale(scale: int) -> Callable[[], None]:
        raw = build(scale)

        def read() -> None:
            with suppress(UnreadableEmail):
                read_email(raw)

        return read

    return of_scale


def html(piece: bytes) -> Callable[[int], bytes]:
    page = b"Content-Type: text/html\r\n\r\n"
    return lambda scale: multipart([page + piece * (scale * 100_000 // len(piece)), b"\r\nA footer"])


SHAPES = {
    "a file in 19 levels": shape(lambda n: multipart([FILE % b"base64" + b"QUJD\r\n" * 200_000 * n], 19)),
    "almost boundaries": shape(lambda n: multipart([FILE % b"8bit" + b"--b0xy\r\n" * 100_000 * n])),
    "padding in base64": shape(lambda n: FILE % b"base64" + b"QQ==" * 30_000 * n),
    "uuencode": shape(lambda n: FILE % b"uuencode" + b"begin 644 a\r\n" + b"!00\r\n" * 20_000 * n),
    "short headers": shape(lambda n: b"X-A:b\r\n" * 8_000 * n),
    "headers of parts": shape(lambda n: multipart([b"X-A:b\r\n" * 1_500] * 10 * n)),
    "a folded header": shape(lambda n: b"References: a" + b"\r\n a" * 15_000 * n),
    "accents in a header": shape(lambda n: b"List-Id: " + "(é)".encode() * 2_000 * n),
    "parameters": shape(lambda n: multipart([b'Content-Type: text/plain; a="' + b"a;" * 3_900] * 10 * n)),
    "flowed lines": shape(
        lambda n: b"Content-Type: text/plain; format=flowed\r\n\r\n" + b"a \r\n" * 30_000 * n
    ),
    "open tags": shape(html(b"<a b='")),
    "images": shape(html(b'"cid:&quot;cid:url(')),
}

"""Emails to a return path, up to the size that is read."""

from collections.abc import Callable
from uuid import UUID

from tidings.email.receipts.bounce_reports import PARSED_BYTES, receipts_in
from tidings.email.return_path import ReturnPath

PATHS = ReturnPath("a secret")
BOUNCED = PATHS.read(PATHS.of(UUID(int=1), "ada@example.com", "bounces.example.com"))
BYTES = PARSED_BYTES // 4 - 200
REPORT = (
    "Content-Type: multipart/report; boundary=b\n\n--b\n\n{}\n"
    "--b\nContent-Type: message/delivery-status\n\n{}"
)
BLOCK = "Final-Recipient: rfc822; {}\nAction: failed\nStatus: 5.0.0\n\n"


def repeated(frame: str, *pieces: str) -> Callable[[int], Callable[[], object]]:
    """The pieces share the size equally."""

    def of_scale(scale: int) -> Callable[[], object]:
        texts = (piece * (scale * BYTES // len(pieces) // len(piece.encode())) for piece in pieces)
        mail = f"From: postmaster@example.com\nSubject: Undeliverable\n{frame.format(*texts)}".encode()
        return lambda: receipts_in(mail, BOUNCED)

    return of_scale


SHAPES = {
    "other recipients": repeated(
        REPORT,
        "<bo@example.org>: no\n\n",
        "Original-Recipient: bo@example.org\n" + BLOCK.format("bo@example.org"),
    ),
    "forwarded recipients": repeated(REPORT, "your account name a ", BLOCK.format("bo@bücher.example")),
    "one recipient": repeated(REPORT, "550 user account a ", BLOCK.format("ada@example.com")),
    "addresses in words": repeated("\n{}", "a@bücher.example\n"),
    "a long domain": repeated(REPORT.format("", BLOCK.format("a@{}")), "山ü"),
    "short headers": repeated("{}", "a:b\n"),
    "open tags": repeated("Content-Type: text/html\n\n{}", "<a &"),
    "punycode": repeated("Content-Type: text/plain; charset=punycode-\n\n{}", "a"),
    "levels": repeated("{}", "Content-Type: multipart/mixed; boundary=c\n\n--b\n"),
}

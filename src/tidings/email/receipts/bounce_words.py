"""Reads bounces that are written for people. Some servers, such as qmail, Exim and Gmail, send only these."""

import re
from collections.abc import Iterator
from email.errors import HeaderParseError
from email.header import decode_header
from typing import Final, NamedTuple

from tidings.email.receipts.bounce_parts import BounceMail, text_in
from tidings.email.receipts.verdicts import BLAMELESS, DEFERRED, MailboxVerdict, verdict_of
from tidings.email.refusals.causes import Cause
from tidings.email.refusals.phrases import cause_in
from tidings.email.refusals.reading import cause_of
from tidings.email.return_path import Bounced


class Passage(NamedTuple):
    """The part of a text that is about the email's recipient, if the text names the address."""

    address: str | None
    about: str
    """The lines about the address, or the whole text if it does not name the address."""
    around: str
    """The whole text; empty if it is also about other recipients."""


type Finding = tuple[MailboxVerdict, str | None, str]
"""The verdict, the address (if it certainly is the email's recipient), and the server's text."""

_MAX_ADDRESSES = 50
_BETWEEN_ADDRESSES = re.compile(r"[\s<>()\[\]\"',;:]+")
_TRANSCRIBED = re.compile(r"\d{3} [\w.-]+ \(smtp\)")
"""The start of a line of an old Sendmail that is about a host, not about the recipient before it."""
_REPLY = re.compile(r"(?<![\w.])[45][0-5]\d[ -][^\n]*(?:\n[^\n]+)*")

_MAIL_SYSTEM = re.compile(
    r"mailer.?daemon|post.?master|mail.?delivery|delivery.?(?:sub)?system|mail.?system|daemon@|\bbounces?@",
    re.IGNORECASE,
)
_AUTO_REPLY_HEADERS: Final = ("x-autoreply", "x-autorespond", "x-autoresponder", "x-auto-reply-from")
_AUTO_REPLY = re.compile(
    r"out of (?:the )?office|auto(?:matic|mated)?.?(?:reply|response)|vacation|on holiday|away from"
    r"|abwesen|automatische antwort|absence|réponse automatique|respuesta automática|fuera de la oficina"
    r"|risposta automatica|resposta automática|автоответ|自動応答|不在",
    re.IGNORECASE,
)
_NOT_DELIVERED = re.compile(
    r"undeliver|not (?:be |been )?deliver|(?:unable|not able|n.t able) to deliver|could ?n.t (?:be )?deliver"
    r"|delivery fail|did not reach|unzustellbar|nicht zugestellt|non remis|送信できません"
    r"|无法(?:投递|送达|发送)",
    re.IGNORECASE,
)
_FAILURE = re.compile(
    r"fail|returned (?:mail|to sender)|could ?n.t (?:be )?sen[dt]|rejected|delivery error|abort|expired"
    r"|attempting to deliver|(?:problems?|trouble) deliver|error sending",
    re.IGNORECASE,
)
_TITLE = re.compile(r"returned (?:e-?)?mail|failure notice|delivery (?:error|failure|status)", re.IGNORECASE)
"""Subjects of bounces. People and automatic replies use others."""
_PARAGRAPH = re.compile(r"\n[ \t]*\n")
_MAX_PARAGRAPHS = 20
_REASONS: Final = frozenset({Cause.GONE, Cause.FULL, Cause.UNAVAILABLE})
_DELAY = re.compile(
    r"\bdelay|will be retried|(?:will|attempts) continue|warning only|temporary failure report"
    r"|has been postponed|not need to re-?send|still being retried|will keep trying|not yet been delivered",
    re.IGNORECASE,
)
_GAVE_UP = re.compile(
    r"permanent|giving up|given up|too long|retry timeout|ha(?:s|ve) failed|\(failure\)", re.IGNORECASE
)


def read_words(mail: BounceMail, bounced: Bounced) -> Iterator[Finding]:
    """The findings in a mail server's text; none if a person or an automatic reply wrote it."""
    address, about, around = passage_about(mail.text, bounced)
    text = f"{_decode_mail_header(mail, 'subject')}\n{mail.text}"
    if not _is_bounce(mail, text, address, bounced):
        return
    failed = addresses_in(str(mail.headers.get("x-failed-recipients", "")))
    address = address or next(filter(bounced.fits, failed), None)
    if address is None and not copies_of(mail).isdisjoint(map(str.lower, failed or addresses_in(mail.text))):
        return
    reply = reply_in(about)
    detail = " ".join((reply or about).split())
    if _DELAY.search(text) and not _GAVE_UP.search(text):
        yield DEFERRED, address, detail
        return
    reason = next(filter(cause_of, (reply, reason_in(about), reason_in(around))), "")
    yield verdict_of(reason, BLAMELESS, explanation=about, address=address), address, detail


def passage_about(text: str, bounced: Bounced) -> Passage:
    """The part of a text that is about the address.

    Servers start the part for each recipient with the address.
    """
    address: str | None = None
    lines: list[str] = []
    is_ours = names_others = False
    depth = 0  # lines with more indentation than the address belong to it
    for line in text.split("\n"):
        found = addresses_in(line) if "@" in line else []
        fitting = next(filter(bounced.fits, found), None)
        indent = len(line) - len(line.lstrip())
        if fitting:
            depth = min(depth, indent) if is_ours else indent
            address = address or fitting
            is_ours = True
        elif not (is_ours and indent > depth) and _is_about_another(line, found):
            names_others = True
            is_ours = False
        if is_ours:
            lines.append(line)
    return Passage(address, "\n".join(lines) or text, "" if names_others else text)


def paragraph_for_address(passage: Passage) -> str:
    """The first paragraph of a passage, if it begins with the address. The rest may quote the subject."""
    paragraph = _PARAGRAPH.split(passage.about, maxsplit=1)[0]
    return " ".join(paragraph.split()) if passage.address and _begins_with(paragraph, passage.address) else ""


def _is_about_another(line: str, found: list[str]) -> bool:
    """Whether a line begins with a host or an address."""
    if _TRANSCRIBED.match(line):
        return True
    return bool(found) and _begins_with(line, found[0])


def _begins_with(text: str, address: str) -> bool:
    """Whether a text begins with the address, possibly after a bullet or a code."""
    return not any(map(str.isalpha, text.partition(address)[0]))


def copies_of(mail: BounceMail) -> frozenset[str]:
    """The recipients of copies of the returned email. Bounces of these say nothing about the user."""
    return frozenset(map(str.lower, addresses_in(mail.returned_headers["cc"][0])))


def reason_in(text: str) -> str:
    """The first paragraph with a reason: virus scanners add their own texts below it."""
    return next(filter(cause_of, _PARAGRAPH.split(text, maxsplit=_MAX_PARAGRAPHS)), text)


def reply_in(text: str) -> str:
    """The quoted reply of the remote server, up to the end of its paragraph."""
    found = _REPLY.search(text)
    return found[0] if found else ""


def addresses_in(text: str) -> list[str]:
    """The first email addresses in a text."""
    words = (word.strip(".*") for word in _BETWEEN_ADDRESSES.split(text) if "@" in word)
    return list(dict.fromkeys(word for word in words if 0 < word.find("@") < len(word) - 1))[:_MAX_ADDRESSES]


def _is_bounce(mail: BounceMail, text: str, address: str | None, bounced: Bounced) -> bool:
    """Whether a server reports a failure. An automatic reply comes from the recipient's own address."""
    subject = _decode_mail_header(mail, "subject")
    sender = _decode_mail_header(mail, "from")
    if any(name in mail.headers for name in _AUTO_REPLY_HEADERS) or _AUTO_REPLY.search(subject):
        return False
    if "x-failed-recipients" in mail.headers:
        return True
    failure = _NOT_DELIVERED.search(text) is not None
    if sender.strip(" <>") and not _MAIL_SYSTEM.search(sender):
        failure = failure or _TITLE.match(subject.strip()) is not None
        replies = "auto-replied" in str(mail.headers.get("auto-submitted", "")).lower()
        is_person = replies or any(map(bounced.fits, addresses_in(sender)))
        return failure and address is not None and not is_person
    return bool(failure or _FAILURE.search(text) or _DELAY.search(text) or cause_in(mail.text) in _REASONS)


def _decode_mail_header(mail: BounceMail, name: str) -> str:
    header = str(mail.headers.get(name, ""))[:1_000]
    try:
        pieces = decode_header(header)
    except HeaderParseError, ValueError:
        return header
    return "".join(one if isinstance(one, str) else text_in(one, charset) for one, charset in pieces)

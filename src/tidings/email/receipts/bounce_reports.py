"""Reads emails to a return path: delivery reports (RFC 3464), complaints (RFC 5965), and plain bounces.

Every recipient of an email can write to its return path, so every line may be malicious. Only the token is
trusted. It identifies the email and its recipient.
"""

import re
from collections.abc import Iterator, Sequence
from hashlib import sha256
from itertools import islice
from typing import Final

import structlog

from tidings.contracts.messages import Receipt
from tidings.delivery.receipts.webhook import join_detail
from tidings.email.receipts import bounce_words, verdicts
from tidings.email.receipts.bounce_parts import BounceMail, Fields, fields_of, parse_bounce_mail
from tidings.email.refusals.reading import cause_of
from tidings.email.return_path import Bounced
from tidings.kit.ids import now

BOUNCE_MAILBOX = "bounce_mailbox"
"""The provider's name in receipts of this mailbox."""

PARSED_BYTES = 128 * 1024
"""How much of an email is read. The end of a report only contains the returned email."""
_MAX_RECIPIENTS = 20
_MAX_COMPLAINTS = 3
_UNITEXT = re.compile(r"\\x\{0{0,4}+(?!d[89a-f]..\})((?:10|[0-9a-f])?[0-9a-f]{1,4})\}", re.IGNORECASE)
"""A character of RFC 6533, section 3. Surrogates and numbers beyond Unicode stay as they are written."""
_ACTION = re.compile(r"[a-z]+")
_LAST_HEARD: Final = frozenset({"relayed", "expanded"})
_ACTIONS: Final = _LAST_HEARD | {"delivered", "delayed", "failed", "failure", "expired"}
"""The actions of RFC 3464 (section 2.3.3), and other words of some servers for `failed`."""
_COMPLAINTS: Final = frozenset({"abuse", "fraud", "virus", "opt-out", "opt-out-list"})
_REDACTED = re.compile(r"redact|hidden|anonym|removed|x{3}|\*{2}|^[^@]*$|^[0-9a-f]{16,}@", re.IGNORECASE)
"""Replacements for addresses that reporters do not want to disclose (RFC 6590)."""

log = structlog.get_logger(__name__)


def read_bounce(mail: bytes, bounced: Bounced) -> Sequence[Receipt]:
    """The receipts in an email to the return path of `bounced`; none if it is not a report.

    This never raises, whatever the email contains.
    """
    try:
        return receipts_in(mail, bounced)
    except Exception as error:  # noqa: BLE001 - the standard parser raises, although it promises not to
        log.warning(
            "bounce_unreadable", notification_id=str(bounced.notification_id), error=type(error).__name__
        )
        return []


def receipts_in(mail: bytes, bounced: Bounced) -> Sequence[Receipt]:
    """Like `read_bounce`, but a bug raises."""
    found = list(
        islice(
            _read_findings(_unwrap_report(parse_bounce_mail(mail[:PARSED_BYTES])), bounced), _MAX_RECIPIENTS
        )
    )
    # If a report names the address, other addresses in it belong to copies of the email.
    ours = [finding for finding in found if finding[1]]
    if not ours and not bounced.is_shared:
        ours = found
    return [_build_receipt(bounced, *finding) for finding in ours]


def _unwrap_report(mail: BounceMail) -> BounceMail:
    """The report itself, if a gateway forwards it as an attachment."""
    kind = mail.returned_headers["content-type"][0].lower()
    wraps = mail.headers.get_content_maintype() == "multipart" and not mail.status_blocks
    if not wraps or "multipart/report" not in kind:
        return mail
    inside = parse_bounce_mail(mail.returned.encode("utf-8", "surrogateescape"))
    return inside if inside.status_blocks else mail


def _read_findings(mail: BounceMail, bounced: Bounced) -> Iterator[bounce_words.Finding]:
    blocks = [block for block in mail.status_blocks or fields_of(mail.text) if _says_what_happened(block)]
    for complaint in mail.feedback[:_MAX_COMPLAINTS]:
        yield from _read_complaint(complaint, mail, bounced)
    # Outlook.com's junk mail reports (JMRP) are the email itself, with a header that names the recipient who
    # complained.
    complainants = bounce_words.addresses_in(mail.returned_headers["x-hmxmroriginalrecipient"][0])
    for address in filter(bounced.fits, complainants):
        yield verdicts.COMPLAINT, address, "complaint: junk mail report"
    yield from _read_status_blocks(blocks, mail, bounced)
    if not blocks and not mail.feedback:
        yield from bounce_words.read_words(mail, bounced)


def _read_complaint(fields: Fields, mail: BounceMail, bounced: Bounced) -> Iterator[bounce_words.Finding]:
    kind = fields["feedback-type"][0].casefold()
    if kind not in _COMPLAINTS:
        return
    named = [_parse_address(value) for value in fields["original-rcpt-to"] if value]
    if named and not any(bounced.fits(one) or _REDACTED.search(one) for one in named):
        return
    # If a reporter leaves out the address, it may still be in the returned headers. With several readers,
    # these do not show which one has complained.
    returned = () if bounced.is_shared else bounce_words.addresses_in(mail.returned)
    known = (one for one in (*named, *returned) if bounced.fits(one))
    yield verdicts.COMPLAINT, next(known, None), f"complaint: {kind}"


def _read_status_blocks(
    blocks: list[Fields], mail: BounceMail, bounced: Bounced
) -> Iterator[bounce_words.Finding]:
    """The findings in the blocks that may be about the email's recipient. Those that name it come first."""
    copies = bounce_words.copies_of(mail)
    chosen: list[tuple[Fields, str | None]] = []
    for fields in blocks:
        original, final = (_parse_address(fields[f"{which}-recipient"][0]) for which in ("original", "final"))
        address = next((one for one in (original, final) if one and bounced.fits(one)), None)
        # Without an original recipient, an unknown final recipient is an address to which the email was
        # forwarded, unless it got a copy.
        if address or not (original or final.lower() in copies):
            chosen.append((fields, address))
    if not chosen:
        return
    passage = bounce_words.passage_about(mail.text, bounced)
    explanation = passage.about
    reasons = bounce_words.reply_in(explanation), bounce_words.reason_in(explanation)
    quoted = next(filter(cause_of, reasons), "")
    # OpenSMTPD, and Exim for its own errors, give the reason only in the text.
    words = bounce_words.paragraph_for_address(passage)
    for fields, address in sorted(chosen, key=lambda one: one[1] is None)[:_MAX_RECIPIENTS]:
        if verdict := _judge_status_block(fields, address, explanation, quoted):
            yield verdict, address, f"{fields['status'][0]} {fields['diagnostic-code'][0] or words}"


def _says_what_happened(fields: Fields) -> bool:
    """Whether a block is about a recipient instead of the whole message."""
    return _read_action(fields) in _ACTIONS or ("final-recipient" in fields and fields["status"][0] != "")


def _read_action(fields: Fields) -> str:
    action = _ACTION.search(fields["action"][0].lower())
    return action[0] if action else ""


def _judge_status_block(
    fields: Fields, address: str | None, explanation: str, quoted: str
) -> verdicts.MailboxVerdict | None:
    """The outcome for a recipient. `relayed` and `expanded` mean that there will be no further reports.

    Some servers use other words, such as `error`, or none. Then the status decides. `quoted` is the
    reason in the `explanation`, for reports without one in their fields.
    """
    action = _read_action(fields)
    status = fields["status"][0]
    diagnostic = fields["diagnostic-code"][0]
    if action == "delayed":
        return verdicts.DEFERRED
    if action == "delivered":
        return verdicts.DELIVERED
    if action in _LAST_HEARD or (action not in _ACTIONS and status.startswith("2")):
        return None
    reply = diagnostic if cause_of(diagnostic) else quoted or diagnostic or status
    return verdicts.verdict_of(
        reply, verdicts.BLAMELESS, status=status, explanation=explanation, address=address
    )


def _build_receipt(
    bounced: Bounced, verdict: verdicts.MailboxVerdict, address: str | None, detail: str
) -> Receipt:
    digest = sha256(f"{verdict.kind}\0{address}\0{detail}".encode(errors="replace")).hexdigest()[:32]
    return Receipt(
        event_id=f"{bounced.notification_id}:{digest}{bounced.copy or ''}",
        kind=verdict.kind,
        notification_id=bounced.notification_id,
        at=now(),
        provider=BOUNCE_MAILBOX,
        address=address if verdict.blames_mailbox else None,
        copy=bounced.copy is not None,
        target=bounced.copy,
        detail=join_detail(detail),
    )


def _parse_address(field: str) -> str:
    r"""The address in a field such as `rfc822; ada@example.com` or `utf-8; j\x{F6}rg@example.com`."""
    address = field.rpartition(";")[2].strip().strip("<>")
    return _UNITEXT.sub(lambda found: chr(int(found[1], 16)), address)

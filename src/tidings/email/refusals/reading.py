"""Finds the cause of a rejection from a server's text and its enhanced status codes.

RFC 3463 and the IANA registry define them: https://www.iana.org/assignments/smtp-enhanced-status-codes.
Google uses them in its own ways (https://support.google.com/a/answer/3726730), and Microsoft has added some:
https://learn.microsoft.com/exchange/mail-flow-best-practices/non-delivery-reports-in-exchange-online.
Where their meanings differ, the table contains the one that does not blame the recipient.
"""

import re
from collections.abc import Iterator
from typing import Final

from tidings.email.refusals import phrases
from tidings.email.refusals.causes import Cause, Mailbox

_SURE: Final = frozenset(
    {
        Cause.BUSY,
        Cause.RESTRICTED,
        Cause.PROVIDER_BLOCKED,
        Cause.SENDER,
        Cause.ACCOUNT,
        Cause.QUOTA,
        Cause.RATE,
        Cause.CONNECTIONS,
    }
)
"""Causes with unambiguous codes and phrases. They come before others, and do not blame the mailbox."""
NO_DOMAIN_CODES: Final = frozenset({"1.2", "1.10", "4.4", "4.310"})
_ALSO_FOR_MAILBOXES: Final = NO_DOMAIN_CODES | {"4.1"}
"""Codes of the network that Postfix and Microsoft use for unknown domains and mailboxes."""
_FOR_ANYTHING: Final = frozenset({"3.0", "5.0", "7.0", "7.1"})
"""Codes that servers use if they have no better one."""
_ONLY_FOR_MAILBOXES: Final = frozenset({"1.1", "1.6", "1.10", "2.1"})
"""The other codes of addresses may be about one in a header."""

ENHANCED: Final = re.compile(r"(?<![\d.])[45]\.\d{1,3}\.\d{1,3}(?!\.?\d)")

# Without the class, because 5.1.1 and 4.1.1 have the same cause. Codes with their class come first.
_CODES: Final = {
    Cause.GONE: "1.1 1.2 1.3 1.6 1.10 7.17 7.18",
    Cause.DISABLED: "2.1",
    Cause.UNAVAILABLE: "1.0 1.4 2.0 2.4 2.14 7.504 7.505",
    Cause.FULL: "2.2",
    Cause.BUSY: "2.121 2.122",
    # During the login, 7.12 and 7.13 are about our password and our account.
    Cause.RESTRICTED: "7.2 7.12 7.13 7.124 7.133-136 7.520",
    Cause.PROVIDER_BLOCKED: "7.507 7.510 7.513 7.703",
    Cause.CONTENT: "0.350 1.20",
    Cause.TOO_LARGE: "2.3 3.4",
    Cause.SENDER: "1.7 1.8 2.252 7.20-24 7.26 7.27 7.30 7.32 7.40 7.60 7.509 7.515 7.750 7.800",
    Cause.ACCOUNT: (
        "7.8-11 7.14 7.25 7.29 7.51 7.54 7.57 7.64 7.367 7.501-503 7.506 7.511 7.606-649 7.700-702 7.704-749"
    ),
    Cause.QUOTA: "1.90 5.4.5 7.232 7.233 7.236",
    Cause.RATE: "4.5 5.3 7.28 7.508 4.7.500-699 4.7.850-899",
    Cause.SYSTEM: "1.9 7.5 7.321-325",
}
_BY_SUBJECT: Final = {
    "1": Cause.UNAVAILABLE,
    "2": Cause.UNAVAILABLE,
    "3": Cause.SYSTEM,
    "4": Cause.SYSTEM,
    "5": Cause.CONTENT,
    "6": Cause.CONTENT,
    "7": Cause.CONTENT,
}
"""For codes that are not in the table."""


def cause_of(text: str, status: str = "", *, after_body: bool = False) -> Cause | None:
    """The reason why a server rejected an email; None if neither its text nor its code is known.

    `status` is the code from a server that reports the rejection by another one. The cause blames the mailbox
    only if the code and the stage agree with the words. `after_body`: the server had accepted the recipient.
    """
    reply = phrases.without_label(text)
    if phrases.is_known_for_missing_mailbox(reply) and phrases.cause_in(reply) is Cause.GONE:
        return Cause.GONE
    own = code_in(reply)
    cause = _weigh_text_against_code(reply, own, own or code_in(status))
    if not after_body or own[2:] in _ONLY_FOR_MAILBOXES:
        return cause
    if cause is not None and (cause is Cause.FULL or cause.mailbox is Mailbox.NOT_TO_BLAME):
        return cause
    # The filters of mobile carriers say "user unknown" here, and so do servers that look up mailboxes late.
    return Cause.UNAVAILABLE if phrases.is_unmistakable(reply) else Cause.CONTENT


def _weigh_text_against_code(reply: str, own: str, code: str) -> Cause | None:
    named = phrases.cause_in(reply)
    coded = cause_of_code(code)
    if named is None or (coded in _SURE and (named not in _SURE or (own and named is not Cause.CONNECTIONS))):
        return coded
    if named is Cause.SYSTEM and coded is Cause.FULL:
        return coded  # "over quota, try again later"
    if coded is None or named.mailbox is Mailbox.NOT_TO_BLAME:
        return named
    if coded.mailbox is not Mailbox.NOT_TO_BLAME:
        # A closed account with a wrong address does not exist.
        is_clearer = named is Cause.UNAVAILABLE or (named is Cause.DISABLED and own[2:4] == "1.")
        return coded if is_clearer else named
    return _blame_mailbox_despite_code(code, reply, named, is_own=bool(own)) or coded


def _blame_mailbox_despite_code(code: str, reply: str, named: Cause, *, is_own: bool) -> Cause | None:
    """The part of the blame for the mailbox that a code about something else leaves."""
    # For a reply without a code, reporting servers invent a status of the system, network or protocol.
    if code[2:] in _ALSO_FOR_MAILBOXES or (not is_own and code[2] in "345"):
        return named
    if code[2:] == "5.0" and named is Cause.UNAVAILABLE:
        return named  # Outlook.com's reply for a mailbox that does not exist
    if code[2:] in _FOR_ANYTHING and phrases.is_unmistakable(reply):
        return Cause.UNAVAILABLE if named is Cause.GONE else named
    return Cause.BUSY if named is Cause.FULL else None  # whoever's quota it is, a retry may succeed


def _expand_code_ranges() -> Iterator[tuple[str, Cause]]:
    for cause, codes in _CODES.items():
        for code in codes.split():
            subject, _, details = code.rpartition(".")
            first, _, last = details.partition("-")
            for detail in range(int(first), int(last or first) + 1):
                yield f"{subject}.{detail}", cause


_CAUSES: Final = dict(_expand_code_ranges())


def cause_of_code(code: str) -> Cause | None:
    """The cause for an enhanced code such as `5.1.1`. None for X.0.X, which has no specific meaning."""
    _, _, detail = code.partition(".")
    subject = detail.partition(".")[0]
    return _CAUSES.get(code) or _CAUSES.get(detail) or _BY_SUBJECT.get(subject)


def code_in(text: str) -> str:
    """The first specific enhanced code in a text; empty if there is none."""
    return next(filter(cause_of_code, ENHANCED.findall(text)), "")

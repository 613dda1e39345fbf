"""Finds the cause of a rejection from a server's text and codes."""

from typing import Final

from tidings.email.refusals.causes import Cause, Mailbox
from tidings.email.refusals.codes import cause_of_code, code_in
from tidings.email.refusals.phrases import cause_in, without_label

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


def cause_of(text: str, status: str = "") -> Cause | None:
    """The reason why a server rejected an email; None if neither its text nor its code is known.

    The text counts more than the code in it, and that code more than `status`, which comes from a server that
    reports the rejection by another one.
    """
    reply = without_label(text)
    own = code_in(reply)
    named, coded = cause_in(reply), cause_of_code(own or code_in(status))
    if named is None or (coded in _SURE and (named not in _SURE or (own and named is not Cause.CONNECTIONS))):
        return coded
    if named is Cause.SYSTEM and coded is Cause.FULL:
        return coded  # "over quota, try again later"
    if named is Cause.DISABLED and own[2:4] == "1.":
        return coded  # a closed account with a wrong address does not exist
    if named is Cause.UNAVAILABLE and coded is not None and coded.mailbox is not Mailbox.NOT_TO_BLAME:
        return coded
    return named

"""A mail server's rejection of an email, and how reliable it is."""

import re
from dataclasses import dataclass
from functools import cached_property

from tidings.email.refusals.causes import Cause
from tidings.email.refusals.phrases import cause_in, names_no_domain, without_label
from tidings.email.refusals.reading import ENHANCED, NO_DOMAIN_CODES, cause_of, code_in

_REPLY = re.compile(r"(?<![\w.])[45][0-5]\d(?=[ -])")
_REJECTED = re.compile(r"(?<![\w.])5\d\d[ -](?:5\.\d{1,3}\.\d{1,3} )?<?([^\s<>@]{1,256}@)")
_ASKED_FOR = re.compile(r"(?:name=|name server: |lookup of )\"?(\w[\w.-]{1,254})", re.IGNORECASE)
_ABOUT_US = re.compile(
    r"(?:after|reply\s+to)\s+(?:mail|ehlo|helo|initial|connect)|\[mail_from\]"
    r"|(?:my\s+name|sender)\s+was\s+rejected",
    re.IGNORECASE,
)
"""Texts of Postfix, Exim, Yahoo and qmail if the server did not know the recipient yet."""
_END_OF_DATA = re.compile(r"end\s+of\s+data|after\s+i\s+sent\s+the\s+message|\(state\s+1[78]\)")
"""Texts of Postfix, Exim, qmail and Gmail if the server had accepted the recipient."""
_DATA = re.compile(r"(?:>>>|after|pipelined|command:)\s+data\b|\bdata\s+command|\[data\]")
_NO_RECIPIENT = re.compile(r"rcpt|valid recipients")
"""Replies to DATA after the server rejected the only recipient."""
_BEFORE_ANY_REASON = re.compile(r"address\s+rejected:(?!\s*(?:access\s+denied|undeliverable))", re.IGNORECASE)
"""Postfix writes this before every rejection of RCPT, also one that is about our server or its own."""
_NO_MAILBOX = re.compile(r"550[ -].{0,200}mailbox unavailable", re.IGNORECASE | re.DOTALL)
"""The reply of RFC 5321 (section 4.2.3) if the recipient does not exist."""


@dataclass(frozen=True)
class RemoteRefusal:
    """The text of a server, and its interpretation by the server that reports it."""

    reply: str
    status: str = ""
    """The enhanced code from the reporting server."""
    explanation: str = ""
    """The reporting server's text for people about the address."""
    address: str | None = None
    after_body: bool = False
    """Whether this is known to be the reply to the body. Otherwise the texts may say so."""

    @cached_property
    def cause(self) -> Cause | None:
        """The reason for the rejection; None if the text and codes are unknown."""
        if self._is_bare_no_mailbox:
            return Cause.GONE
        return cause_of(self.reply, self.status, after_body=self.after_body or self._is_after_body)

    @property
    def is_about_us(self) -> bool:
        """Whether the server replied before it knew the recipient, or may mean our address or domain."""
        is_early = _ABOUT_US.search(self.explanation or self.reply) is not None
        return is_early or self._misses_another_domain or self._names_only_others

    @property
    def is_doubtful(self) -> bool:
        """Whether a mailbox or domain may exist although the server calls it unknown."""
        return self._is_temporary or self._is_elsewhere

    @property
    def is_quoted(self) -> bool:
        """Whether the text contains the reply of a server, and not only the words of a provider."""
        return _REPLY.search(self.reply) is not None

    @property
    def is_vague(self) -> bool:
        """Whether only a general code, or words that precede any reason, point to the mailbox."""
        reason = _BEFORE_ANY_REASON.sub(" ", without_label(self.reply))
        return self.cause is Cause.UNAVAILABLE and cause_in(reason) is None

    @cached_property
    def _full_text(self) -> str:
        return f"{self.reply}\n{self.explanation}".lower()

    @property
    def _is_bare_no_mailbox(self) -> bool:
        """Whether a server without enhanced codes rejected the recipient and gave no other reason."""
        if self._status_code or cause_in(without_label(self.reply)) is not Cause.UNAVAILABLE:
            return False
        # the latter is from qmail
        to_recipient = "rcpt to" in self._full_text or "does not like recipient" in self._full_text
        return to_recipient and _NO_MAILBOX.search(self.reply) is not None

    @cached_property
    def _status_code(self) -> str:
        return code_in(without_label(self.reply)) or code_in(self.status)

    @property
    def _misses_another_domain(self) -> bool:
        """Whether the missing domain may be the sender's. The recipient's exists if its server replied."""
        if self.address is None or not self.is_quoted or self._status_code[2:] in NO_DOMAIN_CODES:
            return False
        domain = self.address.rpartition("@")[2].lower()
        return names_no_domain(self.reply) and domain not in self.reply.lower()

    @property
    def _names_only_others(self) -> bool:
        """Whether the reply starts with another address, as servers name the one that they reject."""
        named = _REJECTED.search(self.reply)
        if named is None or self.address is None:
            return False
        # The domain may be in another spelling, and the server may have removed a `+tag`.
        return _extract_mailbox_name(named[1]) != _extract_mailbox_name(self.address)

    @property
    def _is_temporary(self) -> bool:
        """Whether the error is temporary. Some servers call a mailbox unknown if only a lookup failed."""
        found = ENHANCED.search(self.reply) or _REPLY.search(self.reply) or ENHANCED.search(self.status)
        return found is not None and found[0].startswith("4")

    @property
    def _is_after_body(self) -> bool:
        """Whether the report says that the server had accepted the recipient."""
        is_reply_to_data = _DATA.search(self._full_text) and not _NO_RECIPIENT.search(self._full_text)
        return bool(is_reply_to_data or _END_OF_DATA.search(self._full_text))

    @property
    def _is_elsewhere(self) -> bool:
        """Whether the unknown host may be a relay of the reporting server."""
        asked = _ASKED_FOR.search(self.reply)
        if asked is None or self.address is None:
            return False
        return not asked[1].lower().startswith(self.address.rpartition("@")[2].lower())


def _extract_mailbox_name(address: str) -> str:
    return address.rpartition("@")[0].partition("+")[0].casefold()

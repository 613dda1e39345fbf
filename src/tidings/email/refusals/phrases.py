"""Phrases in the rejections of mail servers, and their causes.

Codes alone are not enough: many servers use 550 for everything, Gmail uses 5.2.1 for a mailbox that gets too
many emails at a time (https://support.google.com/a/answer/3726730), and Sendmail reports 5.1.1 for any 550
without an enhanced code. Phrases that do not blame the mailbox come first, so an ambiguous text never
suppresses an address.
"""

import re
from collections.abc import Iterable
from typing import Final

from tidings.email.refusals.causes import Cause

_READ_CHARS = 8_000
"""A server's own text has a few lines. The rest comes from others."""
_LABEL = re.compile(
    r"5\.\d\.0 - (?:unknown address error|other mail system problem) (?=\d{3}-')"
    r"|invalid address, (?=error_code)",
    re.IGNORECASE,
)
"""Cisco's gateways and Zoho put this text before every message, whatever its meaning."""
_BETWEEN_WORDS = re.compile(r"[\s<>()\[\];,\"']+|:(?!//)")

_WHO = (
    r"(?:user|recipient|rcpt|address|mailbox|mail box|account|alias|addressee|person|customer|login"
    r"|local part|userid|name|member)s?"
)
_WHICH = r"(?:(?:local|virtual|e ?mail|mail|recipient|destination|final|delivery|illegal|gateway|or) ){0,2}"


_OUR_ADDRESS = (
    r"\b(?:return|from|reply to|originat(?:or|ing)|source|sending) (?:e ?mail )?address\b",
    r"\b(?:from|reply to|sending) domain (?:does not|not found|(?:is )?(?:invalid|unknown))",
    r"\b(?:return|reverse) path\b|\benvelope (?:sender|from)\b|\bsending account",
    r"(?<!to )\bsender (?:s )?(?:is )?(?:mailbox|account|user|unknown|invalid|not found|does not exist)",
    r"absenderadresse|adresse de l expéditeur|(?:del|do) (?:remitente|remetente|mittente)|адрес отправителя",
)
"""A server may call these unknown or closed with the same words as the recipient's address."""

_NO_DNS_RECORD = "invalid dns mx"
_NO_DOMAIN = (
    r"host unknown|unknown host|no such (?:domain|host)|any host (?:named|by)|nxdomain",
    r"(?:host|domain)(?: or domain)?(?: name)? not found|domain (?:\w+ )?does not exist",
    r"unrouteable mail domain|(?:invalid|illegal host) domain|no (?:valid )?mx",
    r"does(?: not|n t) accept (?:any )?mail|no smtp service|couldn t find a mail exchanger",
)
_UNMISTAKABLE = re.compile(
    r"user unknown|unknown user|no such (?:user|mailbox)|invalid recipient|user doesn t have"
    r"|(?:user|recipient|mailbox) (?:not found|does not exist)"
    r"|(?:mailbox is|account has been) disabled|(?:mail|in)box (?:\w+ ){0,3}full|over quota"
)
"""Words that servers use for the recipient's mailbox, and hardly ever for anything else."""
_OWN_SENTENCES = re.compile(
    r"this user doesn't have an? \S{1,255} account|mail action aborted, mailbox not found"  # Yahoo and AOL
    r"|local mailbox \S{1,320} is unavailable: user not found"  # Mail.ru
    r"|5\.7\.1 no such user!"  # Yandex
)
"""Large providers write these only for a missing mailbox, but after the body or with a general code."""


def _compile_phrases(*phrases: str) -> tuple[re.Pattern[str], ...]:
    """Phrases in lower case with one space between words, as in the result of `_normalise_text`."""
    return tuple(map(re.compile, phrases))


_PHRASES: Final = (
    (
        Cause.CONNECTIONS,
        _compile_phrases(
            r"(?:concurrent|simultaneous) (?:smtp )?(?:connection|session)",
            r"too many (?:\w+ ){0,2}(?:connections|sessions)|connections? limit (?:exceeded|reached)",
            r"sender thread limit|concurrency limit",
        ),
    ),
    (
        Cause.BUSY,
        _compile_phrases(
            r"at a rate that|too quickly|receiving (?:e ?)?mail too",
            r"message receive limit|recipient thread limit",
        ),
    ),
    (
        Cause.QUOTA,
        _compile_phrases(
            r"submission ?quota|sending quota|\be ?mail quota exceeded|limit for message recipients",
            r"\bdaily (?:\w+ ){0,5}(?:limit|quota)\b|\b24 hour limit",
        ),
    ),
    (
        Cause.SYSTEM,
        _compile_phrases(
            r"try again later|not found try again|gr[ae]y ?list",
            r"temporar(?:y|ily) (?:locked|deferred|unavailable)",
            r"temporary (?:\w+ )?(?:system|server|authentication) (?:problem|failure|error)",
            r"too many hops|hop count|mail loop|loops back|couldn t create",
        ),
    ),
    (
        Cause.RESTRICTED,
        _compile_phrases(
            r"not authenticated (?:by organi[sz]ation|for (?:group|mailbox|public folder))",
            r"allowed senders list|mailing list expansion prohibited|recipient preferences",
        ),
    ),
    (
        Cause.SENDER,
        _compile_phrases(
            r"sender (?:address|domain|verif|rejected|denied)|of sender address|sending domain",
            r"(?<!recipient )verification failed for",  # Exim, before the reason why it rejects the sender
            r"sender s (?:e ?mail |mailbox |system )?(?:address|domain)",
            r"(?:invalid|unroutable|unrouteable|unknown|unverified|unauthori[sz]ed|verified) sender",
            rf"domain of (?:the )?sender|{_NO_DNS_RECORD}|is not verified|unregistered domains",
            r"permissions? to send as|not authorized to send (?:from|as)|is not allowed to send(?! to)",
            r"not allowed to send as|sendasdenied|from sender name is not valid|relaying disallowed as",
            r"domain is not associated with your account|resource arn aws ses (?:\w+ ){3,4}\d{12} ?$",
            r"\bspf\b|sender policy framework|\bdkim|\bdmarc|unauthenticated|authentication (?:info|check)",
            *_OUR_ADDRESS,
        ),
    ),
    (
        Cause.RATE,
        _compile_phrases(
            r"relay limit exceeded|rate limit|throttl|unusual rate|exceeded permitted limits",
            r"too many (?:messages(?! on)|e ?mails|mails)",
            r"too many (?:\w+ ){0,3}(?:recipients|rcpts?|addresses|users|errors)\b",
        ),
    ),
    (
        Cause.ACCOUNT,
        _compile_phrases(
            r"relay(?:ing)? (?:access )?(?:is )?(?:denied|not|prohibited)|credentials for relay",
            r"(?:unable|not allowed|not permitted|permitted|allowed|not configured) to relay",
            r"(?:helo|ehlo) (?:command |argument )?(?:rejected|is invalid|invalid)|bad helo|client host",
            r"your (?:ip|network)\b|reverse dns|\brdns|\bptr\b",
            r"not authenticated|authentication (?:is )?(?:required|type|failed)",
            r"sending (?:is )?(?:suspended|paused|denied)|not authorized to perform",
            r"not authorized to send e ?mail directly|tenant has exceeded",
            r"\byour (?:\w+ )?(?:account|login|user ?name) (?:\w+ ){0,3}"
            r"(?:disabled|inactive|deactivated|locked|frozen|suspended|expired|closed|not exist|unknown)",
            r"(?:user ?name|login) (?:or|and) password",
        ),
    ),
    (Cause.SENDER, _compile_phrases(r"authentic")),
    (Cause.RESTRICTED, _compile_phrases(r"(?:accept|receive) (?:\w+ ){0,3}(?:external|outside)\b")),
    (
        Cause.TOO_LARGE,
        _compile_phrases(
            r"message (?:is )?too (?:large|big)|message (?:size|length)|exceed\w{0,9} storage allocation"
        ),
    ),
    # Microsoft 365 adds these words to any error of our own mailbox, such as "mailbox full".
    (Cause.ACCOUNT, _compile_phrases(r"storedrv (?:submission|mailbox logon failure)")),
    (
        Cause.CONTENT,
        _compile_phrases(
            r"\b(?:black|block|deny) ?list|blocked|\bbanned|\brbl\b|reputation|refused to talk",
            r"accept (?:any )?(?:e ?)?mail from|(?<!user )\b(?:is|are|been) listed\b|dnsbl",
            r"\b(?:from|to|b?cc|id|sender) (?:header|field)|header (?:address|syntax|field|line|from|to)",
            r"(?:address|addresses|name|domain|recipient|user) in "
            r"(?:(?:\w+ ){0,3}headers?|from|reply to|b?cc)\b",
            r"spam|polic(?:y|ies)\b|virus|malware|phish|suspicious|unsolicited|content rejected",
        ),
    ),
    (
        Cause.FULL,
        _compile_phrases(
            r"quota|(?:box|folder|account|storage) (?:is |ist )?(?:almost )?(?:full|voll)\b|full mailbox",
            r"no room|out of storage|enough (?:disk |storage )?space|disk space|storage (?:space|limit)",
            r"exceed(?:s|ed) (?:the )?(?:allowed|local|storage|mailbox)|too much mail|mailbox size",
            r"too many messages",
            r"\b(?:überfüllt|pleine|lleno|llena|piena|cheia)\b|переполнен",
        ),
    ),
    (
        Cause.GONE,
        _compile_phrases(
            r"\b(?:unknown|no such|invalid|illegal|non ?existent|not a valid|not a known|no valid) "
            rf"{_WHICH}{_WHO}\b(?! error)",
            rf"\b{_WHO} (?:\w+ ){{0,2}}(?:unknown|invalid|undefined|nonexistent)\b",
            rf"\b{_WHO} (?:\w+ ){{0,3}}not (?:found|known|exist|recognized|listed|registered)\b",
            r"\b(?:user|account|address|mailbox|recipient) (?:\w+ ){0,8}(?:does not|doesn t|not) exist",
            r"doesn t have an? (?:\w+ )?account|no (?:mail ?box|account) (?:here|by|found|available)",
            r"not our (?:customer|user)|unrouteable address",
            r"no longer (?:on|at|exist|valid|here|in use|available)|has moved",
            r"address (?:\w+ )?couldn t be found|wasn t found at|recip(?:ient)?notfound",
            r"(?:benutzer|empfänger|empfaenger|adressat) (?:\w+ )?(?:unbekannt|existiert)",
            r"(?:destinataire|utilisateur|adresse) (?:\w+ )?(?:inconnue?|invalide|n existe)",
            r"(?:usuario|destinatario|casella) (?:\w+ )?(?:desconocido|inexistente|no existe)",
            r"(?:utente|destinatario|casella) (?:\w+ )?(?:sconosciut[oa]|inesistente|non esiste)",
            r"(?:usuário|destinatário) (?:\w+ )?(?:desconhecido|inexistente|não existe)",
            r"(?:ユーザー?|アドレス|ディレクトリ|リスト)\w{0,9}(?:見つかりません|ありません)",
            r"не существует|не найден",
            *_NO_DOMAIN,
        ),
    ),
    (
        Cause.DISABLED,
        _compile_phrases(
            r"\b(?:account|mailbox) (?:\w+ ){0,8}"
            r"(?:disabled|inactive|deactivated|locked|frozen|suspended|expired|closed)",
            r"(?:disabled|inactive|deactivated|suspended) (?:recipient|user|account|mailbox|e ?mail)",
        ),
    ),
    (
        Cause.UNAVAILABLE,
        _compile_phrases(
            r"mailbox (?:is )?(?:unavailable|not available)|\baddress rejected",
            r"rejected recipient|recipient rejected",
        ),
    ),
)
"""Phrases in the order of the search."""


def without_label(text: str) -> str:
    """The remote server's text, without the label before it."""
    return _LABEL.sub(" ", text)


def cause_in(text: str) -> Cause | None:
    """The cause that a text names; None if it contains no known phrase."""
    plain = _normalise_text(text[:_READ_CHARS])
    return next((cause for cause, wording in _PHRASES if any(one.search(plain) for one in wording)), None)


def names_no_domain(text: str) -> bool:
    """Whether the text says that a domain does not exist or accepts no emails."""
    return re.search("|".join(_NO_DOMAIN), _normalise_text(text[:_READ_CHARS])) is not None


def misses_dns_record(text: str) -> bool:
    """Whether the text has the words of GMX and IONOS for a domain without DNS records.

    They mean the sender's domain after MAIL, and the recipient's after RCPT.
    """
    return _NO_DNS_RECORD in _normalise_text(text[:_READ_CHARS])


def names_recipient(text: str, recipients: Iterable[str]) -> bool:
    """Whether the text contains the address of a recipient, or their domain as an identity of Amazon SES.

    In its sandbox, SES rejects recipients with the same words as senders.
    """
    lowered = text.lower()
    return any(
        address in lowered or f":identity/{address.rpartition('@')[2]}" in lowered
        for address in map(str.lower, recipients)
    )


def is_unmistakable(text: str) -> bool:
    """Whether the text is about the recipient's mailbox, whatever its code and the stage suggest."""
    return _UNMISTAKABLE.search(_normalise_text(text[:_READ_CHARS])) is not None


def is_known_for_missing_mailbox(text: str) -> bool:
    """Whether the text has the very sentence with which a large provider rejects an unknown recipient."""
    return _OWN_SENTENCES.search(" ".join(text[:_READ_CHARS].lower().split())) is not None


def _normalise_text(text: str) -> str:
    """The text without host names, which may contain any word.

    Links and Exchange's `STOREDRV` stay, because they name the cause.
    """
    words = _BETWEEN_WORDS.split(text.lower())
    return re.sub(r"[\W_]+", " ", " ".join(word for word in words if not _is_name(word)))


def _is_name(word: str) -> bool:
    if "://" in word or word.startswith("storedrv."):
        return False
    head, dot, tail = word.strip(".").partition(".")
    return "@" in word or bool(dot and head[-1:].isalnum() and tail[:1].isalpha())

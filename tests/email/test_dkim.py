"""DKIM signatures, verified by dkimpy, an independent implementation."""

import re
from abc import ABC, abstractmethod
from base64 import b64encode
from collections.abc import Callable
from dataclasses import replace
from functools import cache
from uuid import UUID

import dkim
import pytest
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1
from cryptography.hazmat.primitives.asymmetric.ec import generate_private_key as new_ec_key
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey
from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key as new_rsa_key
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    KeySerializationEncryption,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
)
from hypothesis import given
from hypothesis import strategies as st

from support.letters import letter_parcel, parsed
from support.mailings import SCRIPTS, mailing
from support.senders import email_sender
from tidings.contracts.email import EmailParts, RenderedEmail
from tidings.email.composed_email import AttachedFile, OutboundEmail
from tidings.email.mime.builder import write_email, write_emails
from tidings.email.senders.dkim import SIGNED, DkimSigner
from tidings.kit.settings import SettingsError

DOMAIN = "mail.example.com"
URL = "https://notify.example.com/u/token"
RECORD_NAME = b"tidings._domainkey.mail.example.com."
MESSY = RenderedEmail(subject="Grüße  aus\tBonn", text="a  b\t \n\n  \nc \n\n\n", html="<p>\t x </p>\n \n")

bodies = st.text(st.sampled_from("ab \t\n\rä."), max_size=60)


class Key(ABC):
    """A private key, and dkimpy's verdict on emails signed with it."""

    def __init__(self, private: RSAPrivateKey | Ed25519PrivateKey) -> None:
        pem = private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        self._sender = email_sender(signer=DkimSigner(domain=DOMAIN, selector="tidings", key_pem=pem))

    def signed(self, outbound: OutboundEmail) -> bytes:
        """The email, signed with this key."""
        return write_email(self.with_key(outbound))

    def with_key(self, outbound: OutboundEmail) -> OutboundEmail:
        """The email from a sender that has this key."""
        return replace(outbound, content=replace(outbound.content, sender=self._sender))

    @abstractmethod
    def verifies(self, raw: bytes) -> bool: ...


class RsaKey(Key):
    def __init__(self) -> None:
        private = new_rsa_key(public_exponent=65537, key_size=2048)
        super().__init__(private)
        public = private.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        self._record = b"v=DKIM1; k=rsa; p=" + b64encode(public)

    def verifies(self, raw: bytes) -> bool:
        def look_up(name: bytes, timeout: int = 5) -> bytes | None:
            return self._record if name == RECORD_NAME and timeout else None

        return bool(dkim.verify(raw, dnsfunc=look_up))


class Ed25519Key(Key):
    """dkimpy finds the signed data, and `cryptography` verifies the signature."""

    def __init__(self) -> None:
        private = Ed25519PrivateKey.generate()
        super().__init__(private)
        self._public = private.public_key()
        self._valid = False

    def verifies(self, raw: bytes) -> bool:
        email = dkim.DKIM(raw)
        email.pk, email.ktag, email.seqtlsrpt = self, b"ed25519", False
        self._valid = False
        try:
            fields, signed, signatures = email.verify_headerprep()
            email.verify_sig_process(fields, signed, signatures[0], None)
        except dkim.DKIMException:
            return False
        return self._valid and b"%s._domainkey.%s." % (fields[b"s"], fields[b"d"]) == RECORD_NAME

    def verify(self, digest: bytes, signature: bytes) -> None:
        """The interface of a key for dkimpy."""
        try:
            self._public.verify(signature, digest)
        except InvalidSignature:
            return
        self._valid = True


KINDS = {"rsa": RsaKey, "ed25519": Ed25519Key}


@cache
def key_of(kind: str) -> Key:
    """One key of each kind for all tests."""
    return KINDS[kind]()


def full_parcel() -> OutboundEmail:
    """An email with all possible parts."""
    parts = EmailParts(
        reply_to="help@example.com",
        cc=[f"copy{number}@example.com" for number in range(9)],
        headers={"X-Order": "1"},
    )
    files = (
        AttachedFile("räport.pdf", "application/pdf", b"x" * 500),
        AttachedFile("l.png", "image/png", b"y", "logo"),
    )
    return letter_parcel(MESSY, name="Jörg  Ä", parts=parts, files=files, unsubscribe_url=URL)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("outbound", [letter_parcel(), full_parcel(), letter_parcel(to="jörg@example.com")])
def test_dkim_signatures_are_valid(kind: str, outbound: OutboundEmail) -> None:
    """Signed emails are valid, with both kinds of key and any content."""
    assert key_of(kind).verifies(key_of(kind).signed(outbound))


@given(text=bodies, html=bodies, subject=bodies)
def test_dkim_signature_ignores_white_space(text: str, html: str, subject: str) -> None:
    """Both sides treat white space and empty lines in the same way."""
    key = key_of("ed25519")
    email = RenderedEmail(subject=subject, text=text, html=html)
    assert key.verifies(key.signed(letter_parcel(email)))


@pytest.mark.parametrize("script", SCRIPTS)
def test_dkim_signatures_of_emails_with_shared_parts(script: str) -> None:
    """Each email is valid, also with one body, and with a forwarded email that does not end its last line."""
    key = key_of("ed25519")
    files = (AttachedFile("a  b.eml", "message/rfc822", b"Subject:  a\r\n\r\nb \t "),)
    for text in (text for _ in range(4) for text in mailing(script)):
        assert key.verifies(key.signed(letter_parcel(RenderedEmail(subject="s", html=text))))
        both = RenderedEmail(subject=text[:99], text=text, html=text)
        assert key.verifies(key.signed(letter_parcel(both, files=files)))


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("count", [1, 10])
async def test_list_of_emails_is_signed_in_order(kind: str, count: int) -> None:
    """An email that cannot be written gets its error, and does not affect the others."""
    key = key_of(kind)
    addresses = [f"reader{number}@example.com" for number in range(count)]
    outbounds = [key.with_key(letter_parcel(to=to, name=None)) for to in ("not an address", *addresses)]
    error, *emails = await write_emails(outbounds)
    assert isinstance(error, ValueError)
    assert [parsed(raw)["To"] for raw in emails] == addresses
    assert all(map(key.verifies, emails))


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    "tamper",
    [
        lambda raw: raw.replace(b"Html", b"html"),
        lambda raw: raw.replace(b"Subject: Subject", b"Subject: Object"),
        lambda raw: raw.replace(b"hello@", b"hullo@"),
        lambda raw: raw.replace(b"ada@example.com", b"eve@example.com"),
        lambda raw: raw.replace(b"/u/token", b"/u/other"),
        lambda raw: raw.replace(b"One-Click", b"Two-Click"),
        lambda raw: b"From: Eve <eve@example.com>\r\n" + raw,
        lambda raw: raw + b"more\r\n",
        lambda raw: raw.replace(b"s=tidings", b"s=other"),
    ],
    ids=["body", "subject", "from", "to", "link", "one-click", "second From", "added text", "selector"],
)
def test_changes_break_dkim_signature(kind: str, tamper: Callable[[bytes], bytes]) -> None:
    """A changed or additional signed header, or a changed body, breaks the signature."""
    raw = key_of(kind).signed(letter_parcel(unsubscribe_url=URL))
    assert key_of(kind).verifies(raw)
    assert tamper(raw) != raw
    assert not key_of(kind).verifies(tamper(raw))


def test_dkim_signature_survives_relays() -> None:
    """It stays valid if a relay refolds headers, or replaces `Date` and `Message-ID` like SES."""
    key = key_of("ed25519")
    raw = key.signed(letter_parcel(RenderedEmail(subject="a b", text="x  y \n\n")))
    relayed = b"Received: from a by b\r\n" + raw.replace(b"Subject: a b", b"SUBJECT:  a\r\n\tb")
    relayed = relayed.replace(b"x  y \r\n\r\n", b"x y\r\n")
    assert key.verifies(relayed)
    dated, count = re.subn(
        rb"(?m)^(Date|Message-ID): .*\r\n", rb"\1: <another@email.amazonses.com>\r\n", relayed
    )
    assert count == 2
    assert key.verifies(dated)


def test_feedback_id_is_signed() -> None:
    """A broadcast's `Feedback-ID` is signed, unless the provider writes that header itself."""
    key, parts = key_of("ed25519"), EmailParts(broadcast_id=UUID(int=1))
    raw = key.signed(letter_parcel(parts=parts))
    assert key.verifies(raw)
    assert not key.verifies(raw.replace(b":tidings\r\n", b":others\r\n"))
    own = key.with_key(letter_parcel(parts=EmailParts(headers={"Feedback-ID": "a:mine1"})))
    assert key.verifies(write_email(own, feedback_id=False).replace(b"a:mine1", b"a:AmazonSES"))


def test_signed_headers() -> None:
    """All headers that RFC 8058 requires are signed, and From once more than it occurs."""
    email = parsed(key_of("rsa").signed(full_parcel()))
    tags = dict(re.findall(r"(\w+)=([^;]*)", re.sub(r"\s", "", email["DKIM-Signature"])))
    assert tags["h"].split(":") == ["from", *[name for name in SIGNED if name in email]]
    assert {"list-unsubscribe", "list-unsubscribe-post", "reply-to", "cc"} <= set(tags["h"].split(":"))
    assert (tags["v"], tags["a"], tags["c"]) == ("1", "rsa-sha256", "relaxed/relaxed")
    assert (tags["d"], tags["s"]) == (DOMAIN, "tidings")
    assert email.keys()[0] == "DKIM-Signature"


def pem(encryption: KeySerializationEncryption) -> bytes:
    private = new_rsa_key(public_exponent=65537, key_size=2048)
    return private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, encryption)


USABLE = pem(NoEncryption())
ENCRYPTED = pem(BestAvailableEncryption(b"password"))
ELLIPTIC = new_ec_key(SECP256R1()).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


@pytest.mark.parametrize(
    ("key_pem", "words"),
    [
        (b"", "openssl"),
        (b"-----BEGIN PRIVATE KEY-----\nnothing\n-----END PRIVATE KEY-----\n", "openssl"),
        (ENCRYPTED, "unencrypted"),
        (ELLIPTIC, "RSA and Ed25519 only"),
    ],
)
def test_invalid_dkim_key_stops_start(key_pem: bytes, words: str) -> None:
    """An unusable key is rejected at the start, and the error says what is needed."""
    with pytest.raises(SettingsError, match=words):
        DkimSigner(domain=DOMAIN, selector="tidings", key_pem=key_pem)


@pytest.mark.parametrize(
    ("domain", "selector"),
    [
        ("", "s"),
        ("bücher.example", "s"),
        ("a b", "s"),
        (DOMAIN, ""),
        (DOMAIN, "x; d=evil"),
        (DOMAIN, "s\r\n"),
    ],
)
def test_invalid_dkim_names_stop_start(domain: str, selector: str) -> None:
    """A domain or selector that is impossible in DNS is rejected at the start."""
    with pytest.raises(SettingsError, match="DKIM"):
        DkimSigner(domain=domain, selector=selector, key_pem=USABLE)

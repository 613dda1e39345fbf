"""Explains how receivers treat emails with these DNS records."""

from base64 import b64decode
from collections.abc import Sequence

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import load_der_public_key

from tidings.email.diagnosis.records import dkim_value, spf_records
from tidings.kit.diagnosis.findings import Finding, Subject

MAX_LOOKUPS = 10
"""RFC 7208, section 4.6.4."""
_LOOKS_UP = ("include", "a", "mx", "ptr", "exists", "redirect")
_CONSEQUENCES = {"reject": "reject them", "quarantine": "treat them as spam"}


def judge_spf(subject: Subject, domain: str, texts: Sequence[str]) -> Finding:
    """Check who may send for the domain of the return path (RFC 7208)."""
    records = spf_records(texts)
    if not records:
        detail = "There is no SPF record, so receivers may treat emails as forged"
        remedy = f'Publish a TXT record of {domain} such as "v=spf1 include:<your relay\'s> -all"'
        return subject.error(detail, remedy)
    if len(records) > 1:
        detail = f"There are {len(records)} SPF records, but only one is valid, so the check fails"
        return subject.error(detail, "Combine them into one record")
    terms = records[0].lower().split()[1:]
    names = [term.lstrip("+-~?").replace("=", ":").replace("/", ":").partition(":")[0] for term in terms]
    lookups = sum(name in _LOOKS_UP for name in names)
    if lookups > MAX_LOOKUPS:
        detail = f"The record needs {lookups} DNS lookups, and receivers stop after {MAX_LOOKUPS}"
        return subject.error(
            detail, "Remove senders that you no longer use, or replace names by IP addresses"
        )
    if "all" in terms or "+all" in terms:
        return subject.error(
            "The record allows every server to send for your domain", "End it with `-all` or `~all`"
        )
    if "redirect" not in names and not {"-all", "~all"} & set(terms):
        return subject.warning("The record does not reject any server", "End it with `-all` or `~all`")
    return subject.ok("The record lists the servers that may send")


def judge_dkim(subject: Subject, name: str, texts: Sequence[str], public_key: bytes) -> Finding:
    """Check whether receivers find our public key at `name` (RFC 6376, section 3.6.1).

    `public_key` is in DER format (SubjectPublicKeyInfo), or has the 32 bytes of an Ed25519 key.
    """
    records = [tags for text in texts if "p" in (tags := _parse_tags(text))]
    remedy = f'Publish this TXT record at {name}: "{dkim_value(public_key)}"'
    if not records:
        return subject.error("There is no public key, so every signature fails", remedy)
    if len(records) > 1:
        return subject.error(f"There are {len(records)} keys, and receivers may use any of them", "Leave one")
    (record,) = records
    if not record["p"]:
        return subject.error("The published key was revoked (its `p` is empty)", remedy)
    if not _same_key(record["p"], public_key):
        return subject.error(
            "The published key does not match the key of Tidings, so every signature fails", remedy
        )
    if "y" in record.get("t", "").split(":"):
        detail = "The key is marked as a test (`t=y`), so receivers treat emails as unsigned"
        return subject.warning(detail, "Remove `t=y` from the record")
    return subject.ok("The published key matches the key of Tidings")


def judge_dmarc(subject: Subject, domain: str, found_at: str | None, texts: Sequence[str]) -> Finding:
    """Check the policy for forged emails (RFC 7489). `found_at` is the domain, or one of its parents."""
    remedy = f'Publish a TXT record of _dmarc.{domain} such as "v=DMARC1; p=none; rua=mailto:<you>"'
    records = dmarc_records(texts)
    if found_at is None or not records:
        return subject.warning("There is no DMARC record, which large mailbox providers expect", remedy)
    if len(records) > 1:
        detail = f"There are {len(records)} DMARC records at {found_at}, so receivers ignore all of them"
        return subject.error(detail, "Leave one")
    policy = _parse_tags(records[0]).get("p", "").lower()
    if policy not in {"none", "quarantine", "reject"}:
        return subject.error(f"The DMARC record at {found_at} has no policy (`p`)", remedy)
    return subject.ok(f"The policy is {policy}, at {found_at}")


def judge_unsigned(
    subject: Subject, domain: str, found_at: str | None, texts: Sequence[str], key_setting: str
) -> Finding:
    """Check what the DMARC policy means for emails that Tidings does not sign (RFC 7489, section 6.3)."""
    detail = "Tidings does not sign emails, because it has no key"
    records = dmarc_records(texts)
    tags = _parse_tags(records[0]) if len(records) == 1 else {}
    policy = ((tags.get("sp") if found_at != domain else None) or tags.get("p", "")).lower()
    if policy not in _CONSEQUENCES:
        remedy = f"Check that your mail server signs for the domain, or set {key_setting}"
        return subject.unknown(f"{detail}. Your mail server may sign them", remedy)
    return subject.warning(
        f"{detail}, and the DMARC policy is {policy}. Unless your mail server signs them, receivers "
        f"{_CONSEQUENCES[policy]} when SPF does not match, for example after forwarding",
        f"Set {key_setting}, and publish its record. A second signature from your mail server does no harm",
    )


def dmarc_records(texts: Sequence[str]) -> list[str]:
    return [text for text in texts if _parse_tags(text).get("v") == "DMARC1"]


def judge_mail_servers(subject: Subject, hosts: Sequence[str], *, bounce_mailbox: bool) -> Finding:
    """Check whether bounces and replies can be delivered."""
    found = [host for host in hosts if host]
    if found:
        return subject.ok(f"Mail for it goes to {', '.join(sorted(found))}")
    if bounce_mailbox:
        detail = "No server accepts its mail: bounces are lost, and dead addresses get more emails"
        return subject.error(detail, "Point its MX record to the host of the bounce mailbox")
    detail = "No server accepts its mail: bounces and replies are lost, and some reject such senders"
    return subject.warning(detail, "Publish an MX record, or send from a domain that has one")


def _parse_tags(record: str) -> dict[str, str]:
    """The tags of a DKIM or DMARC record: `v=DKIM1; k=rsa; p=...`."""
    pairs = (part.partition("=") for part in record.split(";"))
    return {name.strip().lower(): value.strip() for name, equals, value in pairs if equals}


def _same_key(published: str, ours: bytes) -> bool:
    try:
        raw = b64decode("".join(published.split()), validate=True)
        # An RSA key can be written in two ways. Compare the parsed keys.
        return raw == ours or load_der_public_key(raw) == load_der_public_key(ours)
    except ValueError, UnsupportedAlgorithm:
        return False

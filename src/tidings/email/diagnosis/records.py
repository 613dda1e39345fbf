"""The DNS records that a sender's domain should have, ready to publish, with the existing ones."""

from base64 import b64encode
from collections.abc import Iterable, Sequence
from ipaddress import ip_address
from typing import Final

from tidings.kit.diagnosis.findings import DnsRecord
from tidings.kit.production import is_reserved

_ED25519_BYTES = 32
_RELAYS: Final = {
    # https://support.google.com/a/answer/10684623
    ".gmail.com": "include:_spf.google.com",
    ".google.com": "include:_spf.google.com",
    # https://learn.microsoft.com/defender-office-365/email-authentication-spf-configure
    ".office365.com": "include:spf.protection.outlook.com",
    ".outlook.com": "include:spf.protection.outlook.com",
    # https://docs.aws.amazon.com/ses/latest/dg/send-email-authentication-spf.html
    ".amazonaws.com": "include:amazonses.com",
    ".sendgrid.net": "include:sendgrid.net",
    ".mailgun.org": "include:mailgun.org",
    ".postmarkapp.com": "include:spf.mtasv.net",
}
"""SPF entries of relays that send from other addresses than those they listen on."""


def spf_record(domain: str, texts: Sequence[str], relays: Iterable[str]) -> DnsRecord:
    """The SPF record: the existing one with missing relays added, or a new one with the relays in use."""
    found = spf_records(texts)
    terms = dict.fromkeys(term for text in found for term in text.split()[1:])
    ends = [term for term in terms if term.lower().lstrip("+-~?") == "all"]
    named = [term for term in terms if term not in ends] or list(
        dict.fromkeys(map(_choose_spf_mechanism, relays))
    )
    redirects = any(term.lower().startswith("redirect=") for term in named)
    strict = next((term for term in ends if term[0] in "-~"), "~all")
    value = " ".join(["v=spf1", *named, *([] if redirects else [strict])])
    return DnsRecord(kind="SPF", type="TXT", name=domain, value=value, found=tuple(found))


def spf_records(texts: Sequence[str]) -> list[str]:
    return [text for text in texts if text.lower().split(" ")[0] == "v=spf1"]


def dkim_record(name: str, texts: Sequence[str], public_key: bytes) -> DnsRecord:
    return DnsRecord(kind="DKIM", type="TXT", name=name, value=dkim_value(public_key), found=tuple(texts))


def dkim_value(public_key: bytes) -> str:
    kind = "ed25519" if len(public_key) == _ED25519_BYTES else "rsa"
    return f"v=DKIM1; k={kind}; p={b64encode(public_key).decode()}"


def dmarc_record(domain: str, records: Sequence[str]) -> DnsRecord:
    """The DMARC record. At first, it asks receivers to do nothing about forged emails."""
    value = records[0] if len(records) == 1 and "p=" in records[0].replace(" ", "") else "v=DMARC1; p=none"
    return DnsRecord(kind="DMARC", type="TXT", name=f"_dmarc.{domain}", value=value, found=tuple(records))


def mail_server_record(domain: str, hosts: Sequence[str], mailbox: str | None) -> DnsRecord:
    """The MX record for bounces. It names the host of our `mailbox`, if there is one."""
    value = f"10 {mailbox}" if mailbox else None
    found = tuple(sorted(filter(None, hosts)))
    return DnsRecord(kind="MX", type="MX", name=domain, value=value, found=found)


def _choose_spf_mechanism(relay: str) -> str:
    host = relay.lower().rstrip(".")
    if known := next((term for end, term in _RELAYS.items() if f".{host}".endswith(end)), None):
        return known
    try:
        address = ip_address(host)
    except ValueError:
        return "mx" if is_reserved(host) or "." not in host else f"a:{host}"
    return f"ip{address.version}:{address}" if address.is_global else "mx"

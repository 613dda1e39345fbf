"""Checks the DNS of the senders' domains and of the return paths' domains."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence

from msgspec.structs import replace

from tidings.email.diagnosis import rules
from tidings.email.diagnosis.records import dkim_record, dmarc_record, mail_server_record, spf_record
from tidings.email.diagnosis.resolver import ANSWER_SECONDS, DnsRecords, DnsUnresponsive
from tidings.email.providers.mailgun.provider import MailgunConfig
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.email.providers.smtp.server import host_of
from tidings.email.senders.dkim import DkimSigner
from tidings.email.senders.domains import SendingDomain
from tidings.email.settings import EmailSettings
from tidings.kit.diagnosis.check_runner import DiagnosticCheck, known_finding
from tidings.kit.diagnosis.findings import Area, DnsRecord, Finding, Subject
from tidings.kit.production import is_reserved


def domain_checks(settings: EmailSettings) -> Sequence[DiagnosticCheck]:
    """The checks for all domains in these settings. Reserved example domains are never looked up."""
    records = DnsRecords(settings.dns_server)
    configs = settings.providers().configs
    checks: list[DiagnosticCheck] = []
    returns: dict[str, list[str]] = {}  # the servers that send for a return path, which domains can share
    mailboxes = set()
    for domain in settings.senders().domains.values():
        if is_reserved(domain.name):
            detail = "This is an example domain, which has no DNS records"
            checks.append(known_finding(Subject(Area.DNS, domain.name).ok(detail)))
            continue
        allowed = [config for name, config in configs.items() if domain.allows(name)]
        checks.append(_build_dmarc_check(records, domain.name))
        # Other providers have their own return paths and keys, and use these to verify the domain.
        servers = [config for config in allowed if isinstance(config, SmtpConfig)]
        for server in servers:
            bounce_domain = domain.bounce_domain if server.accepts_return_path else None
            returns.setdefault(bounce_domain or domain.name, []).append(host_of(server))
            mailboxes.add(bounce_domain)
        if servers or any(isinstance(config, MailgunConfig) for config in allowed):
            signer = domain.signer
            relayed = bool(servers)
            checks.append(
                _build_dkim_check(records, signer)
                if signer
                else _build_unsigned_check(records, domain, relayed=relayed)
            )
    for name, relays in returns.items():
        mailbox = (settings.ehlo_name or name) if name in mailboxes else None
        checks += [_build_spf_check(records, name, relays), _mail_servers(records, name, mailbox)]
    return checks


def _build_spf_check(records: DnsRecords, name: str, relays: Sequence[str]) -> DiagnosticCheck:
    async def judged(subject: Subject) -> Finding:
        texts = await records.texts(name)
        return replace(rules.judge_spf(subject, name, texts), record=spf_record(name, texts, relays))

    return _dns_check(f"SPF of {name}", judged, spf_record(name, (), relays))


def _build_dkim_check(records: DnsRecords, signer: DkimSigner) -> DiagnosticCheck:
    name = signer.record_name.lower()
    key = signer.public_key

    async def judged(subject: Subject) -> Finding:
        texts = await records.texts(name)
        return replace(rules.judge_dkim(subject, name, texts, key), record=dkim_record(name, texts, key))

    return _dns_check(f"DKIM at {name}", judged, dkim_record(name, (), key))


def _build_dmarc_check(records: DnsRecords, name: str) -> DiagnosticCheck:
    async def judged(subject: Subject) -> Finding:
        policy_domain, found = await _find_dmarc_records(records, name)
        finding = rules.judge_dmarc(subject, name, policy_domain, found)
        return replace(finding, record=dmarc_record(policy_domain or name, found))

    return _dns_check(f"DMARC of {name}", judged, dmarc_record(name, ()))


def _build_unsigned_check(records: DnsRecords, domain: SendingDomain, *, relayed: bool) -> DiagnosticCheck:
    """The check of a domain without a key. The policy only counts with a relay, because Mailgun signs."""

    async def judged(subject: Subject) -> Finding:
        policy_domain, found = await _find_dmarc_records(records, domain.name) if relayed else (None, ())
        return rules.judge_unsigned(subject, domain.name, policy_domain, found, domain.key_setting)

    return _dns_check(f"DKIM of {domain.name}", judged, None)


async def _find_dmarc_records(records: DnsRecords, name: str) -> tuple[str | None, Sequence[str]]:
    """The DMARC records with their domain. Without its own record, a domain uses that of its parent."""
    labels = name.split(".")
    for above in range(len(labels) - 1):
        policy_domain = ".".join(labels[above:])
        if found := rules.dmarc_records(await records.texts(f"_dmarc.{policy_domain}")):
            return policy_domain, found
    return None, ()


def _mail_servers(records: DnsRecords, name: str, mailbox: str | None) -> DiagnosticCheck:
    """`mailbox` is the host of our own bounce mailbox."""

    async def judged(subject: Subject) -> Finding:
        hosts = await records.mail_servers(name)
        finding = rules.judge_mail_servers(subject, hosts, bounce_mailbox=mailbox is not None)
        return replace(finding, record=mail_server_record(name, hosts, mailbox))

    return _dns_check(f"MX of {name}", judged, mail_server_record(name, (), mailbox))


def _dns_check(
    name: str, judged: Callable[[Subject], Awaitable[Finding]], unseen: DnsRecord | None
) -> DiagnosticCheck:
    subject = Subject(Area.DNS, name)

    async def examine() -> Iterable[Finding]:
        try:
            async with asyncio.timeout(ANSWER_SECONDS):
                return [await judged(subject)]
        except (DnsUnresponsive, TimeoutError) as error:
            remedy = "Check the DNS resolver of this machine, or set another one in TIDINGS_EMAIL_DNS_SERVER"
            finding = subject.unknown(str(error) or "The DNS is not responding", remedy)
            return [replace(finding, record=unseen)]

    return DiagnosticCheck(subject, examine)

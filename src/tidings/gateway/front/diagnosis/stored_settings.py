"""Checks whether the digest of each category can be rendered, and emails of each sender can be sent.

A category may be stored before its template, and new senders need a domain that the email service knows.
The template and the settings of that service may change afterwards.
"""

import asyncio
from collections.abc import Iterable

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.senders import MAX_SENDERS, Senders, SendingDomains
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import Categories
from tidings.gateway.sending.digests.templates import REMEDY, unfit_for_digests
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.mail.addresses import ascii_domain


def digest_templates_check(users: ServiceHttp, templates: TemplatesClient) -> DiagnosticCheck:
    """The diagnostic check that each category's digest template exists and can render a digest."""

    async def examine() -> Iterable[Finding]:
        try:
            categories = (await users.read(Categories, "/categories", params={"limit": "200"})).categories
            named = {one.id: one.digest.template_id for one in categories if one.digest}
            found = await asyncio.gather(*map(templates.newest, named.values()))
        except RemoteProblem, RemoteUnavailable:
            return []  # the findings about the services say why
        findings = (
            _digest_template_finding(*ids, template)
            for ids, template in zip(named.items(), found, strict=True)
        )
        return [finding for finding in findings if finding]

    return DiagnosticCheck(Subject(Area.SETTINGS, "digests"), examine)


def _digest_template_finding(
    category_id: str, template_id: str, template: CompiledTemplate | None
) -> Finding | None:
    subject = Subject(Area.SETTINGS, f"category {category_id}")
    if template is None:
        remedy = "Publish the template, or correct `digest.template_id` of the category"
        return subject.error(f"Its digests become dead letters. There is no template {template_id}", remedy)
    if fault := unfit_for_digests(template):
        return subject.error(f"Its digests become dead letters. {fault}", REMEDY)
    if template.archived:
        remedy = "Restore the template, or use another one"
        return subject.warning(f"Its digests still use the archived template {template_id}", remedy)
    return None


def sender_domains_check(users: ServiceHttp, email: ServiceHttp) -> DiagnosticCheck:
    """The diagnostic check that the email service can send from the domain of each sender."""

    async def examine() -> Iterable[Finding]:
        try:
            domains = (await email.read(SendingDomains, "/sending-domains")).domains
            found = await users.read(Senders, "/senders", params={"limit": str(MAX_SENDERS)})
        except RemoteProblem, RemoteUnavailable:
            return []  # the findings about the services say why
        by_id = {sender.id: ascii_domain(sender.address.rpartition("@")[2]) for sender in found.senders}
        return [
            _unknown_domain_finding(sender, domain)
            for sender, domain in by_id.items()
            if domain not in domains
        ]

    return DiagnosticCheck(Subject(Area.SETTINGS, "senders"), examine)


def _unknown_domain_finding(sender_id: str, domain: str) -> Finding:
    remedy = f'Add a table [domains."{domain}"] to your email providers, and restart Tidings'
    return Subject(Area.SETTINGS, f"sender {sender_id}").error(
        f"Emails from this sender wait, because the email service cannot send from {domain}", remedy
    )

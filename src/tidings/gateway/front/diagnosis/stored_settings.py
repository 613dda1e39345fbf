"""Checks whether the digest of each category can be rendered, and emails of each sender can be sent.

A category may be stored before its template, and new senders need a domain that the email service knows.
The template and the settings of that service may change afterwards.
"""

import asyncio
import re
from collections.abc import Iterable, Sequence
from typing import Final

import msgspec
from cachetools import LRUCache

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.channels import CHANNELS
from tidings.contracts.senders import MAX_SENDERS, Senders, SendingDomains
from tidings.contracts.templates import CompiledTemplate, Templates
from tidings.contracts.users import Categories
from tidings.gateway.sending.digests.templates import REMEDY, is_stricter_about_duplicates, unfit_for_digests
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.mail.addresses import ascii_domain
from tidings.rendering.lint.source import TemplateReader
from tidings.rendering.schemas.secrets import has_secrets

MAX_NAMED: Final = 10
_ACTIVITY_DIGEST: Final = "activity-digest"
_SHOWN: Final = ("title", "text", "url")
"""The variables of each notification that the ready-made digest shows."""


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


def activity_digest_check(users: ServiceHttp, templates: ServiceHttp) -> DiagnosticCheck:
    """The diagnostic check that the ready-made digest can show something of each template that it lists."""
    client = TemplatesClient(templates)
    verdicts: LRUCache[tuple[str, int], bool] = LRUCache(10_000)  # versions never change

    async def has_shown_variable(template: CompiledTemplate) -> bool:
        version = (template.id, template.version)
        if version not in verdicts:
            # Sources can be long, so they are read in a thread.
            verdicts[version] = await asyncio.to_thread(_has_shown_variable, template)
        return verdicts[version]

    async def find_unshown(category_id: str, digest: CompiledTemplate) -> list[str]:
        page = await templates.read(Templates, "/templates", params={"category": category_id, "limit": "200"})
        found = [await client.version(one.id, one.version) for one in page.templates if one.version]
        held = [one for one in found if one and _may_be_listed(one, digest)]
        return [one.id for one in held if not await has_shown_variable(one)]

    async def examine() -> Iterable[Finding]:
        try:
            categories = (await users.read(Categories, "/categories", params={"limit": "200"})).categories
            using = [
                one.id for one in categories if one.digest and one.digest.template_id == _ACTIVITY_DIGEST
            ]
            digest = await client.newest(_ACTIVITY_DIGEST) if using else None
            if digest is None or _has_other_names(digest):
                return []
            unshown = {category_id: await find_unshown(category_id, digest) for category_id in using}
        except RemoteProblem, RemoteUnavailable:
            return []  # the findings about the services say why
        return [_unshown_finding(category_id, ids) for category_id, ids in unshown.items() if ids]

    return DiagnosticCheck(Subject(Area.SETTINGS, _ACTIVITY_DIGEST), examine)


def _has_other_names(digest: CompiledTemplate) -> bool:
    """Whether the ready-made digest was edited, so that it does not read exactly the usual variables."""
    names = re.findall(r"\.variables\.(\w+)", msgspec.json.encode(digest.forms).decode())
    return set(names) != set(_SHOWN)


def _may_be_listed(template: CompiledTemplate, digest: CompiledTemplate) -> bool:
    """Whether notifications of a template can wait for this digest."""
    return (
        template.id != digest.id
        and any(CHANNELS[one].address and one in digest.variables for one in template.variables)
        and not (template.expires_after or has_secrets(template.schema))
        and not is_stricter_about_duplicates(template, digest)
    )


def _has_shown_variable(template: CompiledTemplate) -> bool:
    schema = template.schema or {}
    used = TemplateReader(template.forms, template.partials).used_variables()
    return not used.union(schema.get("properties", ()), schema.get("required", ())).isdisjoint(_SHOWN)


def format_names(names: Sequence[str]) -> str:
    """The first names, and the number of the others."""
    more = len(names) - MAX_NAMED
    return ", ".join(names[:MAX_NAMED]) + (f" and {more} more" if more > 0 else "")


def _unshown_finding(category_id: str, template_ids: Sequence[str]) -> Finding:
    listed = format_names(template_ids)
    return Subject(Area.SETTINGS, f"digests of {category_id}").warning(
        f'Digests show only the actor or "An update" for {listed}, because {_ACTIVITY_DIGEST} only shows the '
        "variables `title`, `text` and `url`",
        "Send these variables, and name them in the text or the schema of each template. Or put your own "
        f"names into {_ACTIVITY_DIGEST}",
    )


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

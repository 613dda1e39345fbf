"""Checks whether the digest of each category can be rendered.

A category may be stored before its template, and the template may change afterwards.
"""

import asyncio
from collections.abc import Iterable

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import Categories
from tidings.gateway.sending.digests.templates import REMEDY, unfit_for_digests
from tidings.kit.diagnosis.examination import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject


def look_at_digests(users: ServiceHttp, templates: TemplatesClient) -> DiagnosticCheck:
    """The check for all categories with a digest."""

    async def examine() -> Iterable[Finding]:
        try:
            categories = (await users.read(Categories, "/categories", params={"limit": "200"})).categories
            named = {one.id: one.digest.template_id for one in categories if one.digest}
            found = await asyncio.gather(*map(templates.newest, named.values()))
        except (RemoteProblem, RemoteUnavailable):
            return []  # the findings about the services say why
        findings = (_finding(*ids, template) for ids, template in zip(named.items(), found, strict=True))
        return [finding for finding in findings if finding]

    return DiagnosticCheck(Subject(Area.SETTINGS, "digests"), examine)


def _finding(category_id: str, template_id: str, template: CompiledTemplate | None) -> Finding | None:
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

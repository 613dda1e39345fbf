"""Renders a version or the draft on each of its channels."""

from collections.abc import Sequence
from typing import Any

import msgspec

from tidings.contracts.broadcasts import PERSON
from tidings.contracts.contents import Rendered
from tidings.contracts.email import RenderedEmail
from tidings.contracts.templates import (
    CompiledTemplate,
    RenderRequest,
    Template,
    TemplateContent,
    TestRequest,
)
from tidings.rendering.brand import LAYOUT_SENDER, layout_sender, needs_layout_sender
from tidings.templates.catalogue.cache import Catalogue
from tidings.templates.catalogue.content import content_of
from tidings.templates.compiling.rules import compile_checked
from tidings.templates.partials.store import PartialStore
from tidings.templates.previews.client import TestEmails
from tidings.templates.previews.defaults import missing_defaults
from tidings.templates.previews.rendered import SOMEONE, digest_sample, is_for_digests, preview, preview_email
from tidings.templates.processes import TemplateProcesses

_UNSTORED = 0
"""The version number of a template that is not stored."""


class Previews:
    """Renders stored or unsaved templates for their authors."""

    def __init__(
        self,
        catalogue: Catalogue,
        partials: PartialStore,
        processes: TemplateProcesses,
        emails: TestEmails | None,
    ) -> None:
        self._catalogue = catalogue
        self._partials = partials
        self._processes = processes
        self._emails = emails

    async def render(self, template_id: str, request: RenderRequest, senders: Sequence[str]) -> Rendered:
        """Render every channel as it would be sent, with warnings about probable mistakes.

        A draft or a `source` also gets the warnings about its variables that publishing will give.
        `senders` are the only ones that the caller can use; none means all.
        """
        template, variables = await self._load_template_and_variables(template_id, request)
        provided = await self._real_sender(template, variables, senders)
        rendered = await self._processes.run(preview, template, variables, request.locale, provided)
        if not request.draft and request.source is None:
            return rendered
        advice = await self._processes.run(missing_defaults, template, variables)
        return msgspec.structs.replace(rendered, warnings=[*rendered.warnings, *advice])

    async def email(
        self, template_id: str, request: TestRequest, senders: Sequence[str]
    ) -> tuple[RenderedEmail, str]:
        """Render only the email. Also returns the template's category."""
        template, variables = await self._load_template_and_variables(template_id, request)
        provided = await self._real_sender(template, variables, senders)
        email = await self._processes.run(preview_email, template, variables, request.locale, provided)
        return email, template.category

    async def compile_draft(self, draft: Template) -> CompiledTemplate:
        """A draft as workers would get it, if it were published now."""
        return await self._compile_template(draft.id, draft.version, content_of(draft))

    async def _real_sender(
        self, template: CompiledTemplate, variables: dict[str, Any], senders: Sequence[str]
    ) -> dict[str, Any]:
        """The variable with the sender, by its name. Empty if it is not needed, or cannot be looked up."""
        is_provided = "sender" in template.provided and "sender" not in variables
        if self._emails is None or not (is_provided or needs_layout_sender(template, variables)):
            return {}
        sender = await self._emails.sender_variable(template.category, senders)
        if not sender:
            return {}
        return {"sender": sender} if is_provided else {LAYOUT_SENDER: layout_sender(sender, variables)}

    async def _load_template_and_variables(
        self, template_id: str, request: RenderRequest | TestRequest
    ) -> tuple[CompiledTemplate, dict[str, Any]]:
        """The template to render, and its values: the requested ones, or the sample."""
        template, sample = await self._with_sample(template_id, request)
        if request.variables is not None:
            return template, request.variables
        if is_for_digests(template):
            sample = await self._processes.run(digest_sample, template, sample)
        # Broadcasts fill in `person` for earlier versions too.
        is_personal = any(PERSON in names for names in template.variables.values())
        examples = {PERSON: SOMEONE} if is_personal and PERSON not in template.provided else {}
        return template, examples | sample

    async def _with_sample(
        self, template_id: str, request: RenderRequest | TestRequest
    ) -> tuple[CompiledTemplate, dict[str, Any]]:
        if request.source is not None:
            return await self._compile_template(template_id, _UNSTORED, request.source), request.source.sample
        source = await self._catalogue.source(template_id, version=request.version, draft=request.draft)
        version, sample = source.template.version, source.template.sample
        if not request.draft:
            return await self._catalogue.compiled(template_id, version), sample
        return await self.compile_draft(source.template), sample

    async def _compile_template(
        self, template_id: str, version: int, content: TemplateContent
    ) -> CompiledTemplate:
        compiled = await self._processes.run(compile_checked, content, await self._partials.sources())
        return compiled.template(template_id, version, content)

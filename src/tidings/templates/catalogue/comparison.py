"""Compares two versions of a template."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from difflib import unified_diff
from typing import cast

import msgspec

from tidings.contracts.base import Incoming, given
from tidings.contracts.contents import RenderWarning
from tidings.contracts.templates import BreakingChange, FieldDifference, TemplateDifference
from tidings.kit.errors import Unprocessable
from tidings.rendering.lint.source import iter_forms
from tidings.templates.catalogue.breaking import breaking_changes
from tidings.templates.catalogue.cache import Catalogue
from tidings.templates.catalogue.content import content_of
from tidings.templates.catalogue.protection import lost_protection
from tidings.templates.catalogue.store import StoredSource, TemplateStore, from_callers
from tidings.templates.compiling.rules import compile_checked
from tidings.templates.partials.store import PartialStore
from tidings.templates.processes import TemplateProcesses

MAX_LINES = 2_000
"""A limit, because the time of difflib can grow with the square of the lines."""


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Comparison:
    """Compares versions with each other, or with the draft or newest version as it would be published now."""

    catalogue: Catalogue
    store: TemplateStore
    partials: PartialStore
    processes: TemplateProcesses

    async def between(self, template_id: str, before: int | None, after: int) -> TemplateDifference:
        """The differences from `before` (None: the newest version) to `after`.

        0 is the draft, or the newest version if there is no draft. Both then use the current partials.
        """
        old = await self.catalogue.source(template_id, version=before)
        if after:
            new = await self.catalogue.source(template_id, version=after)
        else:
            draft = await self.store.draft(template_id)
            new = await self._as_published_now(draft or await self.catalogue.source(template_id))
        fields, breaking, warnings = await self.processes.run(_compare_sources, old, new)
        return TemplateDifference(
            id=template_id,
            from_version=old.template.version,
            to_version=0 if new.template.state == "draft" else new.template.version,
            fields=fields,
            breaking=breaking,
            warnings=warnings or msgspec.UNSET,
        )

    async def _as_published_now(self, source: StoredSource) -> StoredSource:
        """The version with the current partials, and the variables that these require."""
        partials = await self.partials.sources()
        content = content_of(source.template)
        try:
            compiled = await self.processes.run(compile_checked, content, partials)
        except Unprocessable:  # a partial is missing or broken; publishing reports that
            used = {name: partials.get(name, text) for name, text in source.partials.items()}
            return msgspec.structs.replace(source, partials=used)
        variables = from_callers(compiled.required(content), compiled.provided)
        template = msgspec.structs.replace(source.template, variables=variables)
        return StoredSource(template=template, partials=compiled.partials)


def _compare_sources(
    old: StoredSource, new: StoredSource
) -> tuple[list[FieldDifference], list[BreakingChange], list[RenderWarning]]:
    return (
        differences(_flatten_source(old), _flatten_source(new)),
        breaking_changes(old.template, new.template),
        lost_protection(content_of(old.template), content_of(new.template)),
    )


def _flatten_source(source: StoredSource) -> dict[str, str]:
    template = source.template
    settings = {
        "default_locale": template.default_locale,
        "category": template.category,
        "when_ambiguous": template.when_ambiguous,
        "channels": ", ".join(template.channels) or "none",
        "fallback": _format_json(template.fallback),
        "expires_after": _format_json(template.expires_after or None),
        "schema": _format_json(template.schema),
        "sample": _format_json(template.sample),
    }
    texts = {
        f"content.{locale}.{channel}.{field}": text
        for locale, channel, form in iter_forms(template.content)
        for field, text in _flatten_form(form).items()
    }
    return settings | texts | {f"partials.{name}": text for name, text in source.partials.items()}


def _flatten_form(form: Incoming) -> dict[str, str]:
    """The text of each field that the author has set."""
    written = cast("dict[str, object]", given(form))
    return {
        name: value if isinstance(value, str) else _format_json(value)
        for name, value in written.items()
        if value
    }


def _format_json(value: object) -> str:
    return msgspec.json.format(msgspec.json.encode(value, order="deterministic"), indent=2).decode()


def differences(before: Mapping[str, str], after: Mapping[str, str]) -> list[FieldDifference]:
    """The differences in each field. A field that is missing on one side is completely new or deleted."""
    return [
        FieldDifference(field=field, diff="\n".join(_diff_lines(_split_lines(old), _split_lines(new))))
        for field in sorted(before.keys() | after.keys())
        if (old := before.get(field)) != (new := after.get(field))
    ]


def _split_lines(text: str | None) -> list[str]:
    return [] if text is None else text.split("\n")


def _diff_lines(before: Sequence[str], after: Sequence[str]) -> Iterator[str]:
    if max(len(before), len(after)) > MAX_LINES:
        yield f"@@ -1,{len(before)} +1,{len(after)} @@"
        yield from (f"-{line}" for line in before)
        yield from (f"+{line}" for line in after)
        return
    _, _, *hunks = unified_diff(before, after, lineterm="")
    yield from hunks

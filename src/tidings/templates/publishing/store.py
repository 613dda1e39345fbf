"""Writes templates to PostgreSQL. Versions never change."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass

import msgspec

from tidings.contracts.contents import LocalForms
from tidings.contracts.decoding import convert
from tidings.contracts.templates import Publication, Template, TemplateContent
from tidings.kit.audit.store import record
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.parameters import NamedStatement
from tidings.kit.postgres.stores import SqlStore
from tidings.templates.catalogue.store import SOURCE, StoredSource, read_draft, read_version, source_of
from tidings.templates.compiling.content import Compiled
from tidings.templates.errors import TEMPLATE

WRITE_TIMEOUT = 5.0
"""Long enough for versions of several megabytes, and for writers who wait for each other."""


@dataclass(frozen=True, slots=True)
class HeldTemplate:
    """A template, locked for `actor` until the transaction ends.

    `publication` is a version's entry in the template's history. Each change is recorded in the audit log.
    """

    connection: Connection
    id: str
    actor: str
    publication: Publication
    is_new: bool = False
    archived: bool = False
    newest: StoredSource | None = None
    draft: StoredSource | None = None

    @property
    def current(self) -> Template | None:
        """The newest version, or the draft if no version is published; None if there is neither."""
        source = self.newest or self.draft
        return source.template if source else None

    async def has_newest_forms(self, forms: Mapping[str, LocalForms]) -> bool:
        """Whether the newest version has these forms. An earlier release may have compiled it differently."""
        stored = await self.connection.fetchval(_NEWEST_FORMS, self.id)
        return bool(msgspec.to_builtins(convert(stored, dict[str, LocalForms])) == msgspec.to_builtins(forms))

    async def publish(
        self, content: TemplateContent, compiled: Compiled, detail: Mapping[str, object] | None = None
    ) -> Template:
        """Add the next version. `detail` is added to the entry in the audit log."""
        version = self.newest.template.version + 1 if self.newest else 1
        await self.connection.execute(_SET_NEWEST, self.id, version)
        bound = _ADD_VERSION.bind(
            **_build_column_values(self.id, content, compiled),
            version=version,
            forms=compiled.forms,
            created_at=now(),
            note=self.publication.note,
            published_by=self._author,
        )
        (row,) = await self.connection.fetch(*bound)
        action = "template.created" if self.is_new else "template.published"
        note = {"note": self.publication.note} if self.publication.note else {}
        await self._record_audit_entry(action, {"version": version, **note, **(detail or {})})
        return source_of(row).template

    async def publish_draft(self, content: TemplateContent, compiled: Compiled) -> Template:
        """Add the draft, which has this content, as the next version."""
        await self.connection.execute(_DROP_DRAFT, self.id)
        return await self.publish(content, compiled, {"from_draft": True})

    async def save_draft(
        self, content: TemplateContent, compiled: Compiled, detail: Mapping[str, object] | None = None
    ) -> Template:
        """Store the draft, replacing an existing one. `detail` as for `publish`."""
        columns = _build_column_values(self.id, content, compiled)
        bound = _SAVE_DRAFT.bind(**columns, saved_at=now(), saved_by=self._author)
        (row,) = await self.connection.fetch(*bound)
        action = "template.created" if self.is_new else "template.draft_saved"
        await self._record_audit_entry(action, {"draft": True, **(detail or {})} if self.is_new else {})
        return source_of(row).template

    async def drop_draft(self) -> None:
        """Delete the draft."""
        await self.connection.execute(_DROP_DRAFT, self.id)
        await self._record_audit_entry("template.draft_discarded")

    async def remove(self) -> None:
        """Delete the template and its draft. A template with versions cannot be deleted."""
        await self.connection.execute(_REMOVE, self.id)
        await self._record_audit_entry("template.deleted")

    async def set_archived(self, *, archived: bool) -> None:
        """Archive the template, or restore it from the archive, unless it is in that state already."""
        if archived != self.archived:
            await self.connection.execute(_SET_ARCHIVED, self.id, now() if archived else None)
            await self._record_audit_entry("template.archived" if archived else "template.restored")

    @property
    def _author(self) -> str:
        return self.publication.published_by or self.actor

    async def _record_audit_entry(self, action: str, detail: Mapping[str, object] | None = None) -> None:
        await record(self.connection, self.actor, action, self.id, detail)


class PublishingStore(SqlStore):
    """Opens templates for writing, each in its own transaction."""

    @asynccontextmanager
    async def add(
        self, template_id: str, *, actor: str, publication: Publication
    ) -> AsyncIterator[HeldTemplate | None]:
        """A new template to publish or to draft; None if the id is taken."""
        async with self._database.transaction(timeout=WRITE_TIMEOUT) as connection:
            added = await connection.fetchval(_ADD_TEMPLATE, template_id)
            yield HeldTemplate(connection, template_id, actor, publication, is_new=True) if added else None

    @asynccontextmanager
    async def hold(
        self, template_id: str, *, actor: str, publication: Publication | None = None
    ) -> AsyncIterator[HeldTemplate]:
        """Lock a template for writing. Concurrent writers wait for each other."""
        async with self._database.transaction(timeout=WRITE_TIMEOUT) as connection:
            row = TEMPLATE.found(await connection.fetchrow(_LOCK, template_id), template_id)
            newest = await read_version(connection, template_id, row["newest"])
            draft = await read_draft(connection, template_id)
            yield HeldTemplate(
                connection,
                template_id,
                actor,
                publication or Publication(),
                archived=row["archived"],
                newest=newest,
                draft=draft,
            )

    async def remove_with_versions(self, template_id: str, *, actor: str) -> None:
        """Delete a hidden template that nothing uses any more, if it exists."""
        async with self._database.transaction(timeout=WRITE_TIMEOUT) as connection:
            if await connection.fetchrow(_LOCK, template_id):
                for statement in (_REMOVE_LEASE, _REMOVE_VERSIONS, _REMOVE):
                    await connection.execute(statement, template_id)
                await record(connection, actor, "template.deleted", template_id)


def _build_column_values(template_id: str, content: TemplateContent, compiled: Compiled) -> dict[str, object]:
    return {
        "template_id": template_id,
        "default_locale": content.default_locale,
        "content": content.content,
        "category": content.category,
        "when_ambiguous": content.when_ambiguous,
        "schema": content.schema,
        "sample": content.sample,
        "variables": compiled.required(content),
        "partials": compiled.partials,
        "chosen_channels": content.channels,
        "fallback": content.fallback,
        "provided": compiled.provided,
        "expires_after": content.expires_after,
    }


_ADD_TEMPLATE = "insert into templates (id, newest) values ($1, 0) on conflict do nothing returning true"
_LOCK = "select newest, archived_at is not null as archived from templates where id = $1 for update"
_NEWEST_FORMS = """
    select forms from versions join templates on id = template_id and version = newest where id = $1
"""
_SET_NEWEST = "update templates set newest = $2 where id = $1"
_SET_ARCHIVED = "update templates set archived_at = $2 where id = $1"
_DROP_DRAFT = "delete from drafts where template_id = $1"
_REMOVE = "delete from templates where id = $1"
_REMOVE_VERSIONS = "delete from versions where template_id = $1"
_REMOVE_LEASE = "delete from newest_leases where template_id = $1"

_ADD_VERSION = NamedStatement(f"""
    insert into versions
        (template_id, default_locale, content, category, when_ambiguous, schema, sample, variables,
         partials, chosen_channels, fallback, provided, expires_after,
         version, forms, created_at, note, published_by)
    values ($template_id, $default_locale, $content, $category, $when_ambiguous, $schema, $sample, $variables,
         $partials, $chosen_channels, $fallback, $provided, $expires_after,
         $version, $forms, $created_at, $note, $published_by)
    returning {SOURCE}, version, created_at, note, published_by, 'published' as state
""")
_SAVE_DRAFT = NamedStatement(f"""
    insert into drafts
        (template_id, default_locale, content, category, when_ambiguous, schema, sample, variables,
         partials, chosen_channels, fallback, provided, expires_after, saved_at, saved_by)
    values ($template_id, $default_locale, $content, $category, $when_ambiguous, $schema, $sample, $variables,
         $partials, $chosen_channels, $fallback, $provided, $expires_after, $saved_at, $saved_by)
    on conflict (template_id) do update set
        default_locale = excluded.default_locale, content = excluded.content,
        category = excluded.category, when_ambiguous = excluded.when_ambiguous,
        schema = excluded.schema, sample = excluded.sample, variables = excluded.variables,
        partials = excluded.partials, chosen_channels = excluded.chosen_channels,
        fallback = excluded.fallback, provided = excluded.provided, expires_after = excluded.expires_after,
        saved_at = excluded.saved_at, saved_by = excluded.saved_by
    returning {SOURCE}, saved_at as created_at, saved_by as published_by, 'draft' as state,
              (select newest + 1 from templates where id = $template_id) as version
""")

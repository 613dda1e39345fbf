"""Reads templates and their versions from PostgreSQL."""

from collections.abc import Mapping, Sequence
from typing import Any
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.decoding import convert, known
from tidings.contracts.templates import CompiledTemplate, Template, TemplateSummary, TemplateVersion
from tidings.kit.errors import NotFound
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.stores import SqlStore
from tidings.templates.errors import TEMPLATE, unknown_draft, unknown_version
from tidings.templates.hidden import IS_LISTED

MAX_VERSION = 2**31 - 1


class StoredSource(msgspec.Struct, frozen=True, kw_only=True):
    """A version or draft as it was written, with the sources of its partials."""

    template: Template
    partials: dict[str, str]


class Pointer(msgspec.Struct, frozen=True, kw_only=True):
    """The number of a template's newest version (0: none is published), and whether it is archived."""

    newest: int
    archived: bool


class TemplateStore(SqlStore):
    """Reads templates, their versions and their drafts."""

    async def installation(self) -> UUID:
        """The id of this installation. It separates installations that share a cache."""
        found: UUID = await self._database.fetchval("select id from installation")
        return found

    async def version(self, template_id: str, version: int | None) -> StoredSource | None:
        """A version, by default the newest."""
        if version is not None and version > MAX_VERSION:
            return None
        async with self._database.connection() as connection:
            return await read_version(connection, template_id, version)

    async def draft(self, template_id: str) -> StoredSource | None:
        """The draft, with the partials from when it was saved."""
        async with self._database.connection() as connection:
            return await read_draft(connection, template_id)

    async def compiled(self, template_id: str, version: int) -> CompiledTemplate | None:
        """A compiled version, ready to be rendered."""
        if version > MAX_VERSION:
            return None
        row = await self._database.fetchrow(_COMPILED, template_id, version)
        if row is None:
            return None
        fields = dict(row)
        if not fields["joins_texts"]:
            del fields["joins_texts"]
        if fields["expires_after"] is None:
            del fields["expires_after"]
        return convert(fields, CompiledTemplate)

    async def may_predate_1_0(self, template_id: str, version: int) -> bool:
        """Whether a build before 1.0 may have published this version."""
        return bool(await self._database.fetchval(_MAY_PREDATE_1_0, template_id, version))

    async def pointer(self, template_id: str) -> Pointer | None:
        """The newest version's number and the state; None if the template does not exist."""
        row = await self._database.fetchrow(_POINTER, template_id)
        return None if row is None else msgspec.convert(dict(row), Pointer)

    async def absent(self, template_id: str, version: int | None, *, draft: bool = False) -> NotFound:
        """The error for a version or a draft that was not found, or for its template if that is unknown."""
        if await self.pointer(template_id) is None:
            return TEMPLATE.missing(template_id)
        return unknown_draft(template_id) if draft else unknown_version(template_id, version)

    async def page(
        self,
        *,
        archived: bool,
        after: str | None,
        category: str | None,
        channel: Channel | None,
        partial: str | None,
        search: str | None,
        limit: int,
    ) -> list[TemplateSummary]:
        """At most `limit` templates by id. `search` finds text in ids, subjects and titles."""
        rows = await self._database.fetch(_PAGE, archived, after, category, channel, search, limit, partial)
        return [_build_summary(row) for row in rows]

    async def without_expiry(self) -> list[str]:
        """The ids of templates in use that have the category `security` and secrets, but no expiry."""
        return [row["id"] for row in await self._database.fetch(_WITHOUT_EXPIRY)]

    async def formatting_times(self) -> list[str]:
        """The ids of templates in use that may have a filter `time` or `datetime`."""
        return [row["id"] for row in await self._database.fetch(_FORMATTING_TIMES)]

    async def with_markdown_tables(self) -> list[str]:
        """The ids of templates in use that may have a table in Markdown."""
        return [row["id"] for row in await self._database.fetch(_WITH_MARKDOWN_TABLES)]

    async def sources(self, template_ids: Sequence[str], *, limit_bytes: int) -> dict[str, StoredSource]:
        """The newest versions of the given templates, in the same order.

        At least the first; others as far as they fit.
        """
        rows = await self._database.fetch(_SOURCES, template_ids, limit_bytes)
        return {row["id"]: source_of(row) for row in rows}

    async def history(self, template_id: str, *, before: int | None, limit: int) -> list[TemplateVersion]:
        """At most `limit` versions older than `before`, newest first."""
        rows = await self._database.fetch(_HISTORY, template_id, before, limit)
        return [msgspec.convert(dict(row), TemplateVersion) for row in rows]


def _build_summary(row: asyncpg.Record) -> TemplateSummary:
    channels = [one for one in row["channels"] if known(one, Channel)]
    return msgspec.convert({**row, "channels": channels}, TemplateSummary)


async def read_version(connection: Connection, template_id: str, version: int | None) -> StoredSource | None:
    """A version, by default the newest, inside the transaction of `connection`."""
    row = await connection.fetchrow(_VERSION, template_id, version)
    return None if row is None else source_of(row)


async def read_draft(connection: Connection, template_id: str) -> StoredSource | None:
    """The draft, inside the transaction of `connection`."""
    row = await connection.fetchrow(_DRAFT, template_id)
    return None if row is None else source_of(row)


def from_callers(variables: Mapping[Channel, list[str]], provided: list[str]) -> dict[Channel, list[str]]:
    """The required variables of each channel, without those that Tidings provides."""
    return {channel: [one for one in names if one not in provided] for channel, names in variables.items()}


def source_of(row: Any) -> StoredSource:  # noqa: ANN401 - asyncpg's rows are untyped
    """Convert a row with the columns of `SOURCE`, `version`, `created_at` and `state`."""
    columns = dict(row)
    columns["variables"] = from_callers(columns["variables"], columns["provided"])
    if columns["expires_after"] is None:
        del columns["expires_after"]
    return StoredSource(partials=columns.pop("partials"), template=msgspec.convert(columns, Template))


SOURCE = """
    template_id as id, default_locale, content, category, when_ambiguous, schema, sample, variables, partials,
    chosen_channels as channels, fallback, provided, expires_after
"""

_POINTER = "select newest, archived_at is not null as archived from templates where id = $1"
_VERSION = f"""
    select {SOURCE}, version, created_at, note, published_by,
           case when archived_at is null then 'published' else 'archived' end as state
    from versions join templates on templates.id = template_id
    where template_id = $1 and version = coalesce($2, newest)
"""
_SOURCES = f"""
    with sizes as (
        select id, newest, octet_length(content::text) + octet_length(partials::text) as bytes
        from templates join versions on template_id = id and version = newest
        where id = any($1)
    ), fitting as (
        select id, newest from (select *, sum(bytes) over (order by id) - bytes as before from sizes) as sums
        where before < $2
    )
    select {SOURCE}, version, created_at, note, published_by,
           case when archived_at is null then 'published' else 'archived' end as state
    from fitting join versions on template_id = fitting.id and version = fitting.newest
    join templates on templates.id = template_id
"""
_DRAFT = f"""
    select {SOURCE}, newest + 1 as version, saved_at as created_at, saved_by as published_by,
           'draft' as state
    from drafts join templates on templates.id = template_id
    where template_id = $1
"""
_COMPILED = """
    select template_id as id, version, default_locale, category, when_ambiguous, schema, variables,
           forms, partials, chosen_channels as channels, fallback, provided, expires_after,
           coalesce(predates_1_0(forms), created_at <= before_1_0_until) as joins_texts
    from versions, installation where template_id = $1 and version = $2
"""
# Only an email shows which release compiled it. Other versions are suspect up to the last migration of 1.1.
_MAY_PREDATE_1_0 = """
    select coalesce(
        predates_1_0(forms), created_at < (select run_at from applied_migrations where number = '0013')
    )
    from versions where template_id = $1 and version = $2
"""
_PAGE = f"""
    select t.id, t.newest as version, d.template_id is not null as draft,
           t.archived_at is not null as archived,
           coalesce(v.category, d.category) as category,
           coalesce(v.channels, d.channels) as channels,
           coalesce(v.locales, d.locales) as locales,
           greatest(v.created_at, d.saved_at, t.archived_at) as updated_at
    from templates t
    left join versions v on v.template_id = t.id and v.version = t.newest
    left join drafts d on d.template_id = t.id
    where (t.archived_at is not null) = $1 and {IS_LISTED}
      and ($2::text is null or t.id > $2)
      and ($3::text is null or coalesce(v.category, d.category) = $3)
      and ($4::text is null or $4 = any(coalesce(v.channels, d.channels)))
      and ($5::text is null or strpos(concat_ws(' ', v.words, d.words), lower($5)) > 0)
      and ($7::text is null or v.partials ? $7 or d.partials ? $7)
    order by t.id limit $6
"""
_WITHOUT_EXPIRY = f"""
    select id from templates join versions on template_id = id and version = newest
    where archived_at is null and expires_after is null and strpos(schema::text, '"writeOnly": true') > 0
      and category = 'security' and {IS_LISTED}
    order by id
"""
_FORMATTING_TIMES = rf"""
    select id from templates join versions on template_id = id and version = newest
    where archived_at is null and concat(content, partials) ~ '\|(\s|\\[nrt])*(date)?time' and {IS_LISTED}
    order by id
"""
_WITH_MARKDOWN_TABLES = f"""
    select id from templates join versions on template_id = id and version = newest
    where archived_at is null and {IS_LISTED}
      and jsonb_path_exists(content, '$.*.email.markdown ? (@ like_regex "-[ :]*[|]|[|][ :]*-")')
    order by id
"""
_HISTORY = """
    select version, created_at, note, published_by from versions
    where template_id = $1 and ($2::integer is null or version < $2)
    order by version desc limit $3
"""

"""Reads versions and drafts, from the cache if it cannot be outdated."""

from contextlib import suppress

import msgspec
import structlog

from tidings.contracts.codes import Channel
from tidings.contracts.decoding import decode
from tidings.contracts.templates import CompiledTemplate
from tidings.kit.errors import Unprocessable, invalid_field
from tidings.kit.redis.cache import Cache
from tidings.rendering import check_schema
from tidings.templates.catalogue.store import Pointer, StoredSource, TemplateStore
from tidings.templates.errors import TEMPLATE, unknown_version
from tidings.templates.processes import TemplateProcesses

CACHED_SECONDS = 7 * 24 * 3600
CACHED_BYTES = 64 * 1024 * 1024
"""Space for some thousand templates.

Others are read from PostgreSQL, and workers keep the ones they use in memory.
"""
STORED_SCHEMA_SECONDS = 1.0
"""CPU time to read a published schema: more than publishing allows, so that none is left out by chance."""

log = structlog.get_logger(__name__)


class Catalogue:
    """Reads templates. Compiled versions come from the cache, because they never change.

    The number of the newest version is always read from PostgreSQL, by primary key. If the cache cannot be
    reached during a write, a cached number would stay outdated.
    """

    def __init__(self, store: TemplateStore, cache: Cache, processes: TemplateProcesses) -> None:
        self._store = store
        self._cache = cache
        self._processes = processes

    async def source(
        self, template_id: str, *, version: int | None = None, draft: bool = False
    ) -> StoredSource:
        """A version as it was written, by default the newest; or the draft."""
        if draft:
            if version is not None:
                message = "Choose either a `version` or the draft"
                raise invalid_field("$.draft", message)
            found = await self._store.draft(template_id)
        else:
            found = await self._store.version(template_id, version)
        if found is None:
            raise await self._store.absent(template_id, version, draft=draft)
        return found

    async def compiled(self, template_id: str, version: int) -> CompiledTemplate:
        """A compiled version, ready to be rendered."""
        # Another release may cache a version without the fields and the channels that it does not know.
        key = f"{len(CompiledTemplate.__struct_fields__)}:{len(Channel)}:{template_id}:{version}"
        [cached] = await self._cache.get_many([key])
        if cached is not None:
            with suppress(msgspec.DecodeError):  # written by another release
                return decode(cached, CompiledTemplate)
        found = await self._store.compiled(template_id, version)
        if found is None:
            raise await self._store.absent(template_id, version)
        found = await self._drop_unsafe_schema(found)
        await self._cache.set_bounded(
            key, msgspec.json.encode(found), seconds=CACHED_SECONDS, limit_bytes=CACHED_BYTES
        )
        return found

    async def _drop_unsafe_schema(self, template: CompiledTemplate) -> CompiledTemplate:
        """The version without a schema that could block the gateway.

        Builds before 1.0 published such schemas. Later versions were checked when they were published, so
        their sends do not wait for a process to start.
        """
        if template.schema is None or not await self._store.may_predate_1_0(template.id, template.version):
            return template
        try:
            faults = await self._processes.run(check_schema, template.schema, seconds=STORED_SCHEMA_SECONDS)
            reason = "; ".join(fault.message for fault in faults)
        except Unprocessable as error:
            reason = error.detail
        if not reason:
            return template
        log.warning(
            "schema_left_out",
            template_id=template.id,
            version=template.version,
            reason=reason,
            remedy="variables go unchecked; publish the template with another schema",
        )
        return msgspec.structs.replace(template, schema=None)

    async def pointer(self, template_id: str) -> Pointer:
        """The number of the newest version."""
        found = TEMPLATE.found(await self._store.pointer(template_id), template_id)
        if not found.newest:
            raise unknown_version(template_id, None)
        return found

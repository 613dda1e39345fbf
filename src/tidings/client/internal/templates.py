"""Client of the template service. Published versions never change, so they are cached."""

import asyncio
from dataclasses import dataclass
from http import HTTPStatus
from time import monotonic

from cachetools import LRUCache

from tidings.client.http import Answer, RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.base import is_slug
from tidings.contracts.templates import NEWEST_SECONDS, CompiledTemplate
from tidings.kit.telemetry.outages import log_outage

KEPT_VERSIONS = 1_000
UNKNOWN = frozenset({"unknown_template", "unknown_version"})


@dataclass(frozen=True, slots=True)
class _Seen:
    """The newest known version, with the entity tag that checks whether it is still the newest."""

    template: CompiledTemplate
    tag: str | None
    asked_at: float


@dataclass(frozen=True, slots=True)
class _Question:
    """A running request, shared by all callers that need the same version."""

    answer: asyncio.Task[CompiledTemplate | None]
    asked_at: float


class TemplatesClient:
    """Reads templates. The newest version of a template is requested at most once a second.

    Publishing and archiving wait until that second is over, so no older version is used afterwards. While the
    template service is down, the newest known version is used.
    """

    def __init__(self, http: ServiceHttp) -> None:
        self._http = http
        self._versions: LRUCache[tuple[str, int], CompiledTemplate] = LRUCache(KEPT_VERSIONS)
        self._newest: LRUCache[str, _Seen] = LRUCache(KEPT_VERSIONS)
        self._asking: dict[tuple[str, int | None], _Question] = {}

    async def version(self, template_id: str, version: int) -> CompiledTemplate | None:
        """One version, archived or not; None if it does not exist.

        Raises:
            RemoteUnavailable: the template service is not responding, and the version is not cached.
        """
        kept = self._versions.get((template_id, version))
        if kept is not None:
            return kept
        return await self._share_request(template_id, version)

    async def newest(self, template_id: str, *, fresh: bool = False) -> CompiledTemplate | None:
        """The newest version; None if there is no such template. Its `archived` tells whether it is archived.

        With `fresh`, the service is always asked, and the cache is not used.

        Raises:
            RemoteUnavailable: the template service is not responding, and no version is cached.
        """
        seen = self._newest.get(template_id)
        if seen is not None and not fresh and _is_current(seen.asked_at):
            return seen.template
        try:
            return await self._share_request(template_id, None, fresh=fresh)
        except RemoteUnavailable as error:
            seen = self._newest.get(template_id)
            if seen is None or fresh:
                raise
            log_outage(
                "template_from_memory",
                template_id=template_id,
                version=seen.template.version,
                error=str(error),
            )
            return seen.template

    async def compiled_draft(self, template_id: str) -> CompiledTemplate | None:
        """The draft of a template, compiled; None if it has none."""
        if not is_slug(template_id):
            return None
        try:
            return (await self._request_compiled(template_id, params={"draft": "true"})).read(
                CompiledTemplate
            )
        except RemoteProblem as refused:
            if refused.problem.status == HTTPStatus.NOT_FOUND:
                return None
            raise

    async def _share_request(
        self, template_id: str, version: int | None, *, fresh: bool = False
    ) -> CompiledTemplate | None:
        if not is_slug(template_id):  # `../health` would lead to another path
            return None
        # If several calls miss the cache, only the first one sends a request, and the others share its
        # response. This is not possible if that response could be as old as the cached version.
        key = (template_id, version)
        question = self._asking.get(key)
        if question is None or fresh or not _is_current(question.asked_at):
            question = _Question(asyncio.create_task(self._read_template(template_id, version)), monotonic())
            self._asking[key] = question
            question.answer.add_done_callback(lambda _: self._forget_request(key, question))
        return await asyncio.shield(question.answer)

    def _forget_request(self, key: tuple[str, int | None], question: _Question) -> None:
        if self._asking.get(key) is question:
            del self._asking[key]

    async def _read_template(self, template_id: str, version: int | None) -> CompiledTemplate | None:
        try:
            if version is None:
                return await self._read_newest(template_id)
            answer = await self._request_compiled(template_id, params={"version": str(version)})
        except RemoteProblem as refused:
            if refused.problem.code in UNKNOWN:
                return None
            raise
        return self._cache_version(answer)

    async def _read_newest(self, template_id: str) -> CompiledTemplate:
        seen = self._newest.get(template_id)
        asked_at = monotonic()
        answer = await self._request_compiled(template_id, tag=seen.tag if seen else None)
        if seen is not None and answer.status == HTTPStatus.NOT_MODIFIED:
            found = _Seen(seen.template, seen.tag, asked_at)
        else:
            found = _Seen(self._cache_version(answer), answer.headers.get("ETag"), asked_at)
        later = self._newest.get(template_id)
        if later is None or later.asked_at <= asked_at:
            self._newest[template_id] = found
        return found.template

    async def _request_compiled(
        self, template_id: str, *, params: dict[str, str] | None = None, tag: str | None = None
    ) -> Answer:
        headers = {"If-None-Match": tag} if tag else None
        path = f"/templates/{template_id}/compiled"
        return await self._http.call("GET", path, params=params, headers=headers, attempts=3)

    def _cache_version(self, answer: Answer) -> CompiledTemplate:
        found = answer.read(CompiledTemplate)
        self._versions[found.id, found.version] = found
        return found


def _is_current(asked_at: float) -> bool:
    return monotonic() - asked_at < NEWEST_SECONDS

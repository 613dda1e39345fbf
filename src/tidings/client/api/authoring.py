"""Templates and partials: reading and publishing them through the public API."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass

from tidings.client.http import REPEATS, Answer, Params, RemoteProblem, ServiceHttp, Unsendable, open_session
from tidings.client.paging import Listing, each, query
from tidings.contracts.base import is_slug
from tidings.contracts.codes import Channel
from tidings.contracts.contents import Rendered
from tidings.contracts.template_hashes import NewTemplateHashes, TemplateHash, TemplateHashes
from tidings.contracts.templates import (
    CompiledTemplate,
    Duplicate,
    NewPartial,
    NewTemplate,
    NewVersion,
    Partial,
    Partials,
    Publication,
    RenderRequest,
    Rollback,
    Template,
    TemplateContent,
    TemplateDifference,
    Templates,
    TemplateSummary,
    TemplateVersion,
    TemplateVersions,
    TestRequest,
    TestResult,
)
from tidings.kit.formats.compressed_etags import uncompressed_tag

SECONDS = 30.0
UNKNOWN = frozenset({"unknown_template", "unknown_version", "unknown_draft", "unknown_partial"})


@dataclass(frozen=True, slots=True)
class WithEtag[T]:
    """A response body with its entity tag, for conditional writes (`if_match`)."""

    value: T
    etag: str | None


class AuthoringClient:
    """Templates and partials through the public API.

    Open it with `async with AuthoringClient.open(url, api_key) as authoring`. Every method may raise
    `RemoteProblem` (rejected; `changed_meanwhile` if `if_match` does not match) and `RemoteUnavailable`.
    """

    def __init__(self, http: ServiceHttp, *, prefix: str = "/v1") -> None:
        self._http = http
        self._prefix = prefix

    @classmethod
    @asynccontextmanager
    async def open(cls, url: str, api_key: str) -> AsyncIterator[AuthoringClient]:
        """A client with kept connections to the gateway at `url`."""
        async with open_session() as session:
            yield cls(ServiceHttp(session, url, lambda: api_key, seconds=SECONDS, checks_numbers=True))

    async def templates(
        self,
        *,
        search: str | None = None,
        category: str | None = None,
        channel: Channel | None = None,
        archived: bool = False,
    ) -> list[TemplateSummary]:
        """Templates that match all given filters, by id. With `archived`, only templates in the archive."""
        found = self.find(search=search, category=category, channel=channel, archived=archived)
        return [template async for template in found]

    def find(
        self,
        *,
        search: str | None = None,
        category: str | None = None,
        channel: Channel | None = None,
        partial: str | None = None,
        archived: bool = False,
        sources: bool = False,
    ) -> Listing[TemplateSummary, Templates]:
        """Iterate over the templates that match all given filters. `partial` selects templates that use it.

        With `sources`, each template includes its newest version as it was written.
        """
        return each(
            self._http,
            Templates,
            f"{self._prefix}/templates",
            lambda page: page.templates,
            search=search,
            category=category,
            channel=channel,
            partial=partial,
            archived=archived,
            sources=sources,
        )

    async def partials(self) -> list[Partial]:
        """Every partial, by name."""
        return [partial async for partial in self.find_partials()]

    def find_partials(self) -> Listing[Partial, Partials]:
        """Iterate over all partials, by name."""
        return each(self._http, Partials, f"{self._prefix}/partials", lambda page: page.partials)

    async def template(
        self, template_id: str, *, version: int | None = None, draft: bool = False
    ) -> WithEtag[Template] | None:
        """A template's newest version, the given `version`, or its draft; None if it does not exist."""
        params = query(draft=True) if draft else query(version=version)
        return await self._find_with_etag(Template, f"/templates/{_require_slug(template_id)}", params)

    async def compiled(self, template_id: str, *, version: int | None = None) -> CompiledTemplate | None:
        """The given or newest version as senders read it, with the partials it was published with."""
        path = f"/templates/{_require_slug(template_id)}/compiled"
        found = await self._find_with_etag(CompiledTemplate, path, query(version=version))
        return None if found is None else found.value

    def versions(self, template_id: str) -> Listing[TemplateVersion, TemplateVersions]:
        """A template's versions, newest first."""
        path = self._build_template_path(template_id, "/versions")
        return each(self._http, TemplateVersions, path, lambda page: page.versions)

    async def compare(
        self, template_id: str, *, older: int | None = None, newer: int | None = None
    ) -> TemplateDifference:
        """The differences between two versions. By default, from the newest version to the draft."""
        params = query(**{"from": older, "to": newer})
        return await self._http.read(
            TemplateDifference, self._build_template_path(template_id, "/diff"), params=params
        )

    async def exists(self, template_id: str) -> bool:
        """Whether the id is in use, including by a draft or an archived template."""
        path = f"/templates/{_require_slug(template_id)}/versions"
        return await self._find_with_etag(TemplateVersions, path, {"limit": "1"}) is not None

    async def partial(self, name: str) -> WithEtag[Partial] | None:
        """A partial with its entity tag; None if it does not exist."""
        return await self._find_with_etag(Partial, f"/partials/{_require_slug(name)}", {})

    async def create(self, template: NewTemplate, *, draft: bool = False) -> WithEtag[Template]:
        """Publish a template's first version, or store it as a draft and publish nothing."""
        params = query(draft=True) if draft else None
        answer = await self._http.call("POST", f"{self._prefix}/templates", body=template, params=params)
        return _parse_with_etag(answer, Template)

    async def publish(
        self,
        template_id: str,
        content: TemplateContent,
        *,
        note: str | None = None,
        published_by: str | None = None,
        if_match: str | None = None,
    ) -> WithEtag[Template]:
        """Publish the next version of a template. Unchanged content creates no new version.

        `note` and `published_by` are stored in the template's history, here and in the methods below.
        """
        body = _build_version(content, note, published_by)
        return await self._write_template("PUT", self._build_template_path(template_id), body, if_match)

    async def roll_back(
        self,
        template_id: str,
        version: int,
        *,
        note: str | None = None,
        published_by: str | None = None,
        if_match: str | None = None,
    ) -> WithEtag[Template]:
        """Publish an older version again, as the next one."""
        body = Rollback(version=version, note=note, published_by=published_by)
        return await self._write_template(
            "POST", self._build_template_path(template_id, "/rollback"), body, if_match
        )

    async def duplicate(self, template_id: str, new_id: str) -> WithEtag[Template]:
        """Store a copy of a template under another id."""
        return await self._write_template(
            "POST", self._build_template_path(template_id, "/duplicate"), Duplicate(id=new_id), None
        )

    async def archive(self, template_id: str, *, if_match: str | None = None) -> None:
        """Refuse new notifications with a template. Those that were accepted are sent."""
        await self._http.call(
            "DELETE", self._build_template_path(template_id), headers=_build_if_match_header(if_match)
        )

    async def restore(self, template_id: str) -> WithEtag[Template]:
        """Take a template out of the archive."""
        return await self._write_template(
            "POST", self._build_template_path(template_id, "/restore"), None, None
        )

    async def draft(self, template_id: str) -> WithEtag[Template] | None:
        """The draft of a template; None if there is no draft."""
        return await self._find_with_etag(Template, f"/templates/{_require_slug(template_id)}/draft", {})

    async def save_draft(
        self,
        template_id: str,
        content: TemplateContent,
        *,
        published_by: str | None = None,
        if_match: str | None = None,
    ) -> WithEtag[Template]:
        """Replace the draft. It is checked like a published version, but no notification uses it."""
        body = _build_version(content, None, published_by)
        return await self._write_template(
            "PUT", self._build_template_path(template_id, "/draft"), body, if_match
        )

    async def publish_draft(
        self,
        template_id: str,
        *,
        note: str | None = None,
        published_by: str | None = None,
        if_match: str | None = None,
    ) -> WithEtag[Template]:
        """Publish the draft as the next version."""
        publication = Publication(note=note, published_by=published_by) if note or published_by else None
        return await self._write_template(
            "POST", self._build_template_path(template_id, "/publish"), publication, if_match
        )

    async def discard_draft(self, template_id: str, *, if_match: str | None = None) -> None:
        """Delete the draft. If nothing was ever published, delete the template as well."""
        await self._http.call(
            "DELETE",
            self._build_template_path(template_id, "/draft"),
            headers=_build_if_match_header(if_match),
        )

    async def put_partial(self, name: str, source: str, *, if_match: str | None = None) -> WithEtag[Partial]:
        """Store a partial. Templates use it from their next publication."""
        path = f"{self._prefix}/partials/{_require_slug(name)}"
        answer = await self._http.call(
            "PUT", path, body=NewPartial(source=source), headers=_build_if_match_header(if_match)
        )
        return _parse_with_etag(answer, Partial)

    async def delete_partial(self, name: str, *, if_match: str | None = None) -> None:
        """Delete a partial. Published versions keep their copy of it."""
        await self._http.call(
            "DELETE",
            f"{self._prefix}/partials/{_require_slug(name)}",
            headers=_build_if_match_header(if_match),
        )

    def hashes(self) -> Listing[TemplateHash, TemplateHashes]:
        """Iterate over the hashes of the files that were last pushed, by path."""
        return each(self._http, TemplateHashes, f"{self._prefix}/template-hashes", lambda page: page.hashes)

    async def save_hashes(self, hashes: NewTemplateHashes) -> None:
        """Store the hashes of files whose content the server has now."""
        await self._http.call("POST", f"{self._prefix}/template-hashes", body=hashes, attempts=REPEATS)

    async def render(self, template_id: str, request: RenderRequest) -> Rendered:
        """Render a template on each of its channels."""
        return await self._http.repeatable(
            Rendered, "POST", self._build_template_path(template_id, "/render"), body=request
        )

    async def send_test(self, template_id: str, request: TestRequest) -> TestResult:
        """Send a test email to yourself. `sent` tells whether the mail server accepted it."""
        return (
            await self._http.call("POST", self._build_template_path(template_id, "/test"), body=request)
        ).read(TestResult)

    def _build_template_path(self, template_id: str, below: str = "") -> str:
        return f"{self._prefix}/templates/{_require_slug(template_id)}{below}"

    async def _write_template(
        self, method: str, path: str, body: object, if_match: str | None
    ) -> WithEtag[Template]:
        answer = await self._http.call(method, path, body=body, headers=_build_if_match_header(if_match))
        return _parse_with_etag(answer, Template)

    async def _find_with_etag[T](self, kind: type[T], path: str, params: Params) -> WithEtag[T] | None:
        try:
            answer = await self._http.call("GET", self._prefix + path, params=params, attempts=REPEATS)
        except RemoteProblem as refused:
            if refused.problem.code in UNKNOWN:
                return None
            raise
        return _parse_with_etag(answer, kind)


def _parse_with_etag[T](answer: Answer, kind: type[T]) -> WithEtag[T]:
    tag = answer.headers.get("ETag")
    return WithEtag(answer.read(kind), tag and uncompressed_tag(tag))


def _build_version(content: TemplateContent, note: str | None, published_by: str | None) -> NewVersion:
    fields = {name: getattr(content, name) for name in TemplateContent.__struct_fields__}
    return NewVersion(**fields, note=note, published_by=published_by)


def _build_if_match_header(if_match: str | None) -> dict[str, str]:
    return {"If-Match": if_match} if if_match else {}


def _require_slug(name: str) -> str:
    # Anything else could lead to another path.
    if not is_slug(name):
        raise Unsendable(f"{name[:50]!r} is not a valid id")
    return name

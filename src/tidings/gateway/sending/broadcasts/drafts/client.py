"""Calls to the template service for the hidden templates of drafts."""

from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from typing import Final
from uuid import UUID

from tidings.client.http import REPEATS, RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.broadcast_drafts import BroadcastPreview, template_id_of
from tidings.contracts.contents import Rendered
from tidings.contracts.scopes import HIDDEN_TEMPLATES_SCOPE, Scope
from tidings.contracts.templates import RenderRequest, Template, TemplateContent
from tidings.kit.errors import ContentTooLarge, NotFound, Unavailable, Unprocessable
from tidings.kit.security.auth import ServiceTokens

TIMEOUT: Final = 20.0
"""Compiling and rendering may each take 5 s, after a wait for a free process."""
_UNSAVED: Final = "broadcast"
"""The id of the template in the preview of an unsaved text."""
_ERRORS: Final = {
    HTTPStatus.NOT_FOUND.value: NotFound,
    HTTPStatus.REQUEST_ENTITY_TOO_LARGE.value: ContentTooLarge,
}


class HiddenTemplates:
    """Acts for callers without the scopes of templates. Check that the caller may use the draft first."""

    def __init__(self, http: ServiceHttp, tokens: ServiceTokens) -> None:
        self._http = http
        self._tokens = tokens

    async def publish(self, draft_id: UUID, source: TemplateContent, *, actor: str) -> Template:
        """Publish the next version, unless the newest one has the same content and partials."""
        with _errors_for_caller():
            answer = await self._http.call(
                "PUT", _build_template_path(draft_id), body=source, headers=self._acting_as(actor)
            )
            return answer.read(Template)

    async def read(self, draft_id: UUID, version: int | None) -> Template:
        """The source of a version, by default the newest."""
        params = {"version": str(version)} if version else None
        with _errors_for_caller():
            return await self._http.read(Template, _build_template_path(draft_id), params=params)

    async def render(self, preview: BroadcastPreview) -> Rendered:
        """Render an unsaved source, or a version."""
        path = _build_template_path(preview.draft_id) if preview.draft_id else f"/templates/{_UNSAVED}"
        request = RenderRequest(
            source=preview.source, version=preview.version, locale=preview.locale, variables=preview.variables
        )
        with _errors_for_caller():
            return (await self._http.call("POST", f"{path}/render", body=request)).read(Rendered)

    async def remove(self, draft_id: UUID, *, actor: str) -> None:
        """Delete the template with all its versions, if it exists."""
        await self._http.call(
            "DELETE", _build_template_path(draft_id), headers=self._acting_as(actor), attempts=REPEATS
        )

    def _acting_as(self, actor: str) -> dict[str, str]:
        scopes = (Scope.TEMPLATES_WRITE, HIDDEN_TEMPLATES_SCOPE)
        return {"Authorization": f"Bearer {self._tokens.sign('templates', scopes, on_behalf_of=actor)}"}


def _build_template_path(draft_id: UUID) -> str:
    return f"/templates/{template_id_of(draft_id)}"


@contextmanager
def _errors_for_caller() -> Iterator[None]:
    try:
        yield
    except RemoteProblem as refused:
        problem = refused.problem
        if problem.status in {HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN}:  # the gateway's own token
            raise _unavailable_error(refused) from refused
        kind = _ERRORS.get(problem.status, Unprocessable)
        raise kind(problem.detail, code=problem.code, errors=problem.errors) from refused
    except RemoteUnavailable as error:
        raise _unavailable_error(error) from error


def _unavailable_error(error: Exception) -> Unavailable:
    message = f"Cannot handle the text, because the template service is not responding: {error}"
    return Unavailable(message, code="templates_unavailable", retry_after=2)

"""The console, put together."""

from collections.abc import AsyncIterator
from contextlib import aclosing, asynccontextmanager
from typing import Any

from litestar import Litestar, Request
from litestar.di import Provide
from litestar.exceptions import MethodNotAllowedException, NotFoundException

import tidings
from tidings.client.http import UNLIMITED, open_session
from tidings.console.access import api as access
from tidings.console.audiences import api as audiences
from tidings.console.audit import api as audit
from tidings.console.broadcasts import api as broadcasts
from tidings.console.broadcasts import drafts as broadcast_drafts
from tidings.console.broadcasts import edit as edit_broadcast
from tidings.console.broadcasts import new as new_broadcast
from tidings.console.callbacks import api as callbacks
from tidings.console.categories import api as categories
from tidings.console.dead_letters import api as dead_letters
from tidings.console.dead_letters import one as dead_letter
from tidings.console.dead_letters import replays
from tidings.console.domains import api as domains
from tidings.console.imports import api as imports
from tidings.console.layout import api as layout
from tidings.console.layout.faults import find_person, name_the_gateway, show_fault
from tidings.console.layout.form_bodies import read_form, same_origin
from tidings.console.layout.pages import Pages
from tidings.console.layout.request_context import RequestContexts, context_of
from tidings.console.notifications import api as notifications
from tidings.console.notifications import stopping
from tidings.console.overview import api as overview
from tidings.console.overview.findings import Findings
from tidings.console.people import api as people
from tidings.console.people import changes as person_changes
from tidings.console.people import destinations as person_destinations
from tidings.console.people import merging as person_merging
from tidings.console.providers import api as providers
from tidings.console.replies import api as replies
from tidings.console.results import api as results
from tidings.console.schedules import api as schedules
from tidings.console.search import api as search
from tidings.console.search.destinations import DestinationFinder
from tidings.console.senders import api as senders
from tidings.console.senders import default as default_sender
from tidings.console.sending import api as sending
from tidings.console.sessions import api as sessions
from tidings.console.sessions import openid_api
from tidings.console.sessions.provider import SignInProvider
from tidings.console.settings import ConsoleSettings
from tidings.console.suppressions import api as suppressions
from tidings.console.templates import api as templates
from tidings.console.templates import beginning as new_template
from tidings.console.templates import editor, partial_publishing, partials, publishing
from tidings.console.templates import previews as template_previews
from tidings.console.variables import previews as variables
from tidings.kit.http.process import Service, serving
from tidings.kit.http.service import HttpApi, SingleUseRouter, build_app
from tidings.kit.security.auth import Authenticator, ServiceTokens

PAGES = [
    *access.routes,
    *audiences.routes,
    *audit.routes,
    *broadcasts.routes,
    *new_broadcast.routes,
    *edit_broadcast.routes,
    *broadcast_drafts.routes,
    *callbacks.routes,
    *categories.routes,
    *dead_letters.routes,
    *dead_letter.routes,
    *replays.routes,
    *domains.routes,
    *imports.routes,
    *notifications.routes,
    *stopping.routes,
    *overview.routes,
    *people.routes,
    *person_changes.routes,
    *person_destinations.routes,
    *person_merging.routes,
    *providers.routes,
    *replies.routes,
    *results.routes,
    *schedules.routes,
    *search.routes,
    *senders.routes,
    *default_sender.routes,
    *sending.routes,
    *suppressions.routes,
    *templates.routes,
    *new_template.routes,
    *editor.routes,
    *partial_publishing.routes,
    *partials.routes,
    *template_previews.routes,
    *publishing.routes,
    *variables.routes,
]
"""Pages for people who are signed in."""
MAX_BODY_BYTES = 16 * 1024 * 1024
"""Enough for a template of 2 MiB in a form, which can encode each character in three bytes or more."""


@asynccontextmanager
async def open_app(settings: ConsoleSettings) -> AsyncIterator[Litestar]:
    async with open_session(connections=UNLIMITED) as session, aclosing(Findings()) as findings:
        openid = SignInProvider(session, settings) if settings.openid_issuer else None
        pages = Pages(inbox_url=settings.inbox_url, openid=openid is not None)
        contexts = RequestContexts(session, settings, pages, findings.alerts)
        app = build_app(
            API,
            authenticator=Authenticator(ServiceTokens("console", *settings.service_secrets)),
            checks={},
            optional_checks={"gateway": contexts.ping},
            provides=[pages, contexts, settings, findings, openid, DestinationFinder()],
        )
        app.state.pages = pages
        app.state.console = settings
        app.state.contexts = contexts
        yield app


async def _prepare_request(request: Request[Any, Any, Any]) -> None:
    await same_origin(request)
    await read_form(request)


_SIGNED_IN = SingleUseRouter(path="/", route_handlers=PAGES, dependencies={"context": Provide(context_of)})
_ROUTER = SingleUseRouter(
    path="/",
    route_handlers=[*layout.routes, *sessions.routes, *openid_api.routes, _SIGNED_IN],
    before_request=_prepare_request,
    exception_handlers={Exception: show_fault},
    include_in_schema=False,
)
API = HttpApi(
    name="console",
    version=tidings.__version__,
    routes=[_ROUTER],
    max_body_bytes=MAX_BODY_BYTES,
    # Without a route, nothing else turns the error into a page.
    exception_handlers={NotFoundException: show_fault, MethodNotAllowedException: name_the_gateway},
    after_exception=[find_person],
)
SERVICE = Service("console", ConsoleSettings, serving(open_app))

"""The console, put together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from litestar import Litestar, Request, Router
from litestar.di import Provide
from litestar.exceptions import NotFoundException
from litestar.types import ControllerRouterHandler

import tidings
from tidings.client.http import open_session
from tidings.console.access.api import ACCESS_ROUTES
from tidings.console.audiences.api import AUDIENCE_ROUTES
from tidings.console.audit.api import AUDIT_ROUTES
from tidings.console.broadcasts.api import BROADCAST_ROUTES
from tidings.console.callbacks.api import CALLBACK_PAGES
from tidings.console.categories.api import CATEGORY_PAGES
from tidings.console.dead_letters.api import DEAD_LETTER_ROUTES
from tidings.console.domains.api import DOMAIN_PAGES
from tidings.console.layout.api import ASSET_ROUTES
from tidings.console.layout.faults import find_person, show_fault
from tidings.console.layout.form_bodies import read_form, same_origin
from tidings.console.layout.pages import Pages
from tidings.console.layout.request_context import RequestContexts, context_of
from tidings.console.notifications.api import NOTIFICATION_ROUTES
from tidings.console.overview.api import OVERVIEW_ROUTES
from tidings.console.overview.findings import open_findings
from tidings.console.people.api import PEOPLE_ROUTES
from tidings.console.people.changes import CHANGE_ROUTES
from tidings.console.people.inbox import INBOX_ROUTES
from tidings.console.providers.api import PROVIDER_PAGES
from tidings.console.replies.api import REPLY_ROUTES
from tidings.console.schedules.api import SCHEDULE_PAGES
from tidings.console.search.api import SEARCH_ROUTES
from tidings.console.search.places import PlaceFinder
from tidings.console.senders.api import SENDER_ROUTES
from tidings.console.sending.api import SENDING_ROUTES
from tidings.console.sessions.api import SESSION_ROUTES
from tidings.console.sessions.openid_api import OPENID_ROUTES
from tidings.console.sessions.provider import SignInProvider
from tidings.console.settings import ConsoleSettings
from tidings.console.suppressions.api import SUPPRESSION_ROUTES
from tidings.console.templates.api import TEMPLATE_ROUTES
from tidings.console.variables.api import PREVIEW_ROUTES
from tidings.kit.auth import Authenticator, ServiceTokens
from tidings.kit.http.process import Service, run_process, serving
from tidings.kit.http.service import build_app

PAGES: list[ControllerRouterHandler] = [
    *OVERVIEW_ROUTES,
    *SEARCH_ROUTES,
    *NOTIFICATION_ROUTES,
    *PROVIDER_PAGES,
    *PEOPLE_ROUTES,
    *DEAD_LETTER_ROUTES,
    *PREVIEW_ROUTES,
    *DOMAIN_PAGES,
    *CALLBACK_PAGES,
    *CHANGE_ROUTES,
    *INBOX_ROUTES,
    *ACCESS_ROUTES,
    *SUPPRESSION_ROUTES,
    *REPLY_ROUTES,
    *SENDER_ROUTES,
    *AUDIENCE_ROUTES,
    *SENDING_ROUTES,
    *BROADCAST_ROUTES,
    *SCHEDULE_PAGES,
    *TEMPLATE_ROUTES,
    *CATEGORY_PAGES,
    *AUDIT_ROUTES,
]
"""Pages for people who are signed in."""
MAX_BODY_BYTES = 16 * 1024 * 1024
"""Enough for a template of 2 MiB in a form, which can encode each character in three bytes or more."""


@asynccontextmanager
async def open_app(settings: ConsoleSettings) -> AsyncIterator[Litestar]:
    async with open_session() as session, open_findings() as findings:
        contexts = RequestContexts(session, settings.gateway_url)
        openid = SignInProvider(session, settings) if settings.openid_issuer else None
        pages = Pages(inbox_url=settings.inbox_url, openid=openid is not None, alerts=findings.alerts)
        app = build_app(
            name="console",
            version=tidings.__version__,
            routes=[_pages()],
            authenticator=Authenticator(ServiceTokens("console", *settings.service_secrets)),
            checks={},
            optional_checks={"gateway": contexts.ping},
            provides=[pages, contexts, settings, findings, openid, PlaceFinder()],
            max_body_bytes=MAX_BODY_BYTES,
        )
        # Without a route, nothing else turns the error into a page.
        app.exception_handlers[NotFoundException] = show_fault
        app.after_exception.append(find_person)
        app.state.pages, app.state.console, app.state.contexts = pages, settings, contexts
        yield app


async def _begin(request: Request[Any, Any, Any]) -> None:
    await same_origin(request)
    await read_form(request)


def _pages() -> Router:
    signed_in = Router(path="/", route_handlers=PAGES, dependencies={"context": Provide(context_of)})
    return Router(
        path="/",
        route_handlers=[*ASSET_ROUTES, *SESSION_ROUTES, *OPENID_ROUTES, signed_in],
        before_request=_begin,
        exception_handlers={Exception: show_fault},
        include_in_schema=False,
    )


SERVICE = Service("console", ConsoleSettings, serving(open_app))


def main() -> None:
    run_process(SERVICE)

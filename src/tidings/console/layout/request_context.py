"""The signed-in person behind a request, and the gateway's API with that person's permissions.

Cookies hold the session, and the person's time zone, which the script writes.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import quote
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import aiohttp
from cachetools import TTLCache
from litestar import Request, Response
from litestar.datastructures import Cookie, MultiDict
from litestar.di import NamedDependency

from tidings.client.sdk import Tidings
from tidings.console.layout.forms import Form, form_of
from tidings.console.layout.navigation import NavigationAlert, navigation_of
from tidings.console.layout.pages import UTC, Pages
from tidings.console.layout.submitting import or_none
from tidings.console.settings import ConsoleSettings
from tidings.contracts.codes import Channel
from tidings.contracts.scopes import Scope
from tidings.contracts.sessions import CurrentSession

REMEMBERED_SECONDS = 10
"""How long a person's name and permissions are cached. The gateway checks the session itself in each call."""
CALL_SECONDS = 15.0
MAX_RETRY_DELAY = 5.0
"""If the gateway asks for a longer delay, as during an upgrade, the page says so instead of waiting."""

AnyRequest = Request[Any, Any, Any]
Alerts = Callable[["RequestContext"], Mapping[str, NavigationAlert]]
"""Returns the pages with a problem that a person can see, by path."""

SESSION: Final = "tidings_session"
SECURE: Final = "__Host-"
"""This prefix makes browsers accept the cookie only over TLS and from this host (RFC 6265bis, 4.1.3.2)."""
BEGUN: Final = "tidings_sign_in"
BEGUN_SECONDS: Final = 600
"""How long a person can take at the OpenID provider."""
TIME_ZONE: Final = "time_zone"


class NotSignedIn(Exception):
    """This page is only for people who are signed in."""


class NotPermitted(Exception):
    """This page is only for people with the permission `scope`."""

    def __init__(self, scope: Scope) -> None:
        super().__init__(scope)
        self.scope = scope


@dataclass(frozen=True, slots=True)
class RequestContext:
    """A request of a signed-in person. `tidings` is the API with the person's permissions.

    `zone` is the time zone of the browser, and `default_time_zone` that of users without one, if it is set.
    If the script loads only a part of the page, `region` is the id of that part.
    """

    session: CurrentSession
    tidings: Tidings
    zone: ZoneInfo
    default_time_zone: str | None
    path: str
    query: MultiDict[Any]
    form: Form
    region: str
    pages: Pages
    alerts: Alerts

    @property
    def channels(self) -> list[Channel]:
        """The channels of the installation. Pages offer no others."""
        return [one for one in Channel if one in (self.session.channels or [*Channel])]

    def render(
        self, name: str, *, status: int = 200, headers: Mapping[str, str] | None = None, **values: object
    ) -> Response[str]:
        """Render a page with the person's navigation and time zone."""
        return self.pages.render(
            name,
            status=status,
            headers=headers,
            zone=self.zone,
            navigation=navigation_of(self.path, self.may, self.alerts(self)),
            person=self.session,
            path=self.path,
            may=self.may,
            installed=self.channels,
            **values,
        )

    def render_form(self, name: str, **values: Any) -> Response[str]:  # noqa: ANN401 - what a template shows
        """Render a page with a form. Its status is 422 if it shows a `fault`, or `faults` by field."""
        faults = values.setdefault("faults", {})
        return self.render(name, status=422 if faults or values.get("fault") else 200, **values)

    def may(self, scope: str) -> bool:
        """Whether the person has this permission. Pages do not offer what the gateway would reject."""
        return scope in self.session.scopes or Scope.EVERYTHING in self.session.scopes

    def require(self, scope: Scope) -> None:
        """Refuse a form before the person fills it in.

        Raises:
            NotPermitted: the gateway would reject the form.
        """
        if not self.may(scope):
            raise NotPermitted(scope)


SignedIn = NamedDependency[RequestContext]
"""The parameter `context` of a route handler."""


class RequestContexts:
    """Creates request contexts, and keeps the connections to the gateway open."""

    def __init__(
        self, session: aiohttp.ClientSession, settings: ConsoleSettings, pages: Pages, alerts: Alerts
    ) -> None:
        self._session = session
        self._url = settings.gateway_url
        self._secure = is_secure(settings)
        self._default_time_zone = settings.default_time_zone
        self._pages = pages
        self._alerts = alerts
        self._known: TTLCache[str, CurrentSession] = TTLCache(10_000, REMEMBERED_SECONDS)

    def api(self, credential: str) -> Tidings:
        """The public API with the permissions of a credential."""
        return Tidings(self._url, credential, seconds=CALL_SECONDS, patience=MAX_RETRY_DELAY).over(
            self._session
        )

    async def open(self, request: AnyRequest) -> RequestContext:
        """The context of a request.

        Raises:
            NotSignedIn: the request has no session, or an expired one.
        """
        token = session_in(request.cookies, secure=self._secure)
        if token is None:
            raise NotSignedIn
        tidings = self.api(token)
        session = self._known.get(token)
        if session is None:
            session = await or_none(tidings.sessions.current())
            if session is None:
                raise NotSignedIn
            self._known[token] = session
        request.scope["user"] = session  # the body of a known caller is outside `BodyBudget`
        return RequestContext(
            session=session,
            tidings=tidings,
            zone=_zone_of(request),
            default_time_zone=self._default_time_zone,
            path=request.scope["path"],
            query=request.query_params,
            form=form_of(request),
            region=request.headers.get("x-region", ""),
            pages=self._pages,
            alerts=self._alerts,
        )

    def forget(self, token: str) -> None:
        self._known.pop(token, None)

    async def ping(self) -> None:
        """Raise an error if the gateway is not responding."""
        async with self._session.get(f"{self._url.rstrip('/')}/health/live") as answer:
            answer.raise_for_status()


async def context_of(request: AnyRequest, contexts: NamedDependency[RequestContexts]) -> RequestContext:
    context = await contexts.open(request)
    request.state["context"] = context  # an error page shows the navigation, too
    return context


def is_secure(settings: ConsoleSettings) -> bool:
    """Whether people open the console over TLS."""
    return bool(settings.url and settings.url.startswith("https:"))


def _zone_of(request: AnyRequest) -> ZoneInfo:
    """The time zone of the browser; UTC until the script has set it."""
    with suppress(ZoneInfoNotFoundError, ValueError, OSError):
        return ZoneInfo(request.cookies.get(TIME_ZONE, "UTC"))
    return UTC


def session_cookie(token: str | None, *, secure: bool, seconds: int = 0) -> Cookie:
    """The cookie that keeps a person signed in for this many seconds. Without a token, it signs them out."""
    return _build_cookie(SESSION, token or "", secure=secure, seconds=seconds)


def begun_cookie(value: str | None, *, secure: bool) -> Cookie:
    """The cookie for the return from the OpenID provider."""
    return _build_cookie(BEGUN, quote(value or ""), secure=secure, seconds=BEGUN_SECONDS)


def _build_cookie(name: str, value: str, *, secure: bool, seconds: int) -> Cookie:
    """Browsers also send this cookie with a link from another site, so no GET may change anything."""
    key = SECURE + name if secure else name
    age = seconds if value else 0
    return Cookie(key=key, value=value, path="/", httponly=True, secure=secure, samesite="lax", max_age=age)


def begun_in(cookies: dict[str, str], *, secure: bool) -> str | None:
    """The sign-in that has started in this browser."""
    return cookies.get(SECURE + BEGUN if secure else BEGUN) or None


def session_in(cookies: dict[str, str], *, secure: bool) -> str | None:
    return cookies.get(SECURE + SESSION if secure else SESSION) or None

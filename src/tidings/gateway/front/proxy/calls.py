"""The types of the table in `routes.py`: a route, and the call that its steps get."""

import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from urllib.parse import unquote

from litestar.response.base import ASGIResponse

from tidings.contracts.scopes import Scope
from tidings.kit.http.slashes import restore_parameter
from tidings.kit.security.auth import Principal


@dataclass(slots=True, kw_only=True)
class Call[Body]:
    """A request on its way to a service. The step before may change `path`, `ids` and `headers`."""

    caller: Principal
    path: str
    """The path for the service: percent-encoded, and without `/v1`."""
    ids: dict[str, str]
    """The decoded parameters of the route's path, by name."""
    body: Body | None = None
    """None if the route has no type of body, or if the body is invalid, which the service then reports."""
    headers: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Route[Body]:
    """A forwarded route with the gateway's steps. In `path`, `{name}` is one segment, and `*` any text."""

    method: str
    path: str
    scope: Scope | None = None
    """Without this scope, the step before is left out, so that the caller only gets the service's 403."""
    body: type[Body] | None = None
    """The type as which the service reads the body. Without a type, the body is streamed."""
    before: Callable[[Call[Body]], Awaitable[None]] | None = None
    after: Callable[[Call[Body], ASGIResponse], Awaitable[ASGIResponse]] | None = None
    """It gets every response of the service, also an error, and returns the response for the caller."""
    ends_with_caller: bool = False
    """Whether the service stops if the caller leaves. Other writes continue, so that `after` runs."""
    read_seconds: float = 10
    """How long the service may send nothing. The whole response may take longer."""

    def match(self, method: str, path: str) -> Mapping[str, str] | None:
        """The parameters in a normalised path; None if the request is not for this route."""
        found = self._pattern.fullmatch(path) if method == self.method else None
        if found is None:
            return None
        return {name: restore_parameter(unquote(value)) for name, value in found.groupdict().items()}

    @cached_property
    def _pattern(self) -> re.Pattern[str]:
        return re.compile(re.sub(r"\{(\w+)\}", r"(?P<\1>[^/]+)", self.path.replace("*", ".*")))

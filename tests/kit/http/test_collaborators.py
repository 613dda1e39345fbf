"""Collaborators that route handlers get by type."""

import pytest
from litestar import Litestar, Router, get
from litestar.di import NamedDependency, Provide
from litestar.exceptions import ImproperlyConfiguredException

from support.servers import client_of
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.security.auth import Authenticator, ServiceTokens


class Greeting:
    text = "hello"


class Farewell:
    text = "goodbye"


def length_of(greeting: NamedDependency[Greeting]) -> int:
    return len(greeting.text)


@get("/greeting")
async def read_greeting(greeting: NamedDependency[Greeting]) -> str:
    return greeting.text


@get("/length", dependencies={"length": Provide(length_of, sync_to_thread=False)})
async def read_length(length: NamedDependency[int], farewell: NamedDependency[Farewell | None]) -> str:
    return f"{length} {farewell}"


@get("/other")
async def read_other(greeting: NamedDependency[Farewell]) -> str:
    return greeting.text


@get("/both", dependencies={"length": Provide(length_of, sync_to_thread=False)})
async def read_both(greeting: NamedDependency[Farewell], length: NamedDependency[int]) -> str:
    return f"{greeting.text} {length}"


def api_of(*routes) -> HttpApi:
    return HttpApi(name="example", version="1", routes=routes)


def app_of(api, provides=()) -> Litestar:
    authenticator = Authenticator(ServiceTokens("example", "x" * 32))
    return build_app(api, authenticator=authenticator, checks={}, provides=provides)


@pytest.mark.parametrize(
    "routes", [[read_greeting, read_length], [Router("/", route_handlers=[read_greeting, read_length])]]
)
async def test_collaborators_are_found_by_type(routes) -> None:
    """Handlers and their dependencies get them. A missing optional one is None."""
    async with client_of(app_of(api_of(*routes), provides=[Greeting()])) as client:
        assert (await client.get("/greeting")).text == "hello"
        assert (await client.get("/length")).text == "5 None"


async def test_applications_share_routes_but_not_collaborators() -> None:
    """Two applications with the same routes run side by side, each with its own collaborators."""
    api, german = api_of(read_greeting), Greeting()
    german.text = "hallo"
    first, second = app_of(api, [Greeting()]), app_of(api, [german])
    assert first.routes is second.routes
    async with client_of(first) as one, client_of(second) as other:
        assert [(await http.get("/greeting")).text for http in (one, other)] == ["hello", "hallo"]


def test_missing_collaborator_stops_start() -> None:
    """An application does not start without a collaborator that a handler needs."""
    with pytest.raises(ImproperlyConfiguredException, match="greeting"):
        app_of(api_of(read_greeting))


async def test_one_name_for_two_types() -> None:
    """Two handlers can use the same name for different collaborators."""
    async with client_of(
        app_of(api_of(read_greeting, read_other), provides=[Greeting(), Farewell()])
    ) as client:
        assert (await client.get("/greeting")).text == "hello"
        assert (await client.get("/other")).text == "goodbye"


def test_name_with_two_types_in_one_handler_stops_start() -> None:
    """Litestar finds dependencies by name, so a handler and its dependencies must agree on its type."""
    with pytest.raises(TypeError, match=r"'greeting' is a Farewell in .*read_both, and also a Greeting"):
        app_of(api_of(read_both), provides=[Greeting(), Farewell()])

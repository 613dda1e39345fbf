"""The template service as it is deployed, on real servers, used over HTTP.

The modules share one installation, so a test only looks at templates and partials with its own ids.
"""

from collections.abc import AsyncIterator, Callable
from functools import partial
from itertools import count
from typing import Any

import httpx
import pytest

from support.patience import patient
from support.servers import SERVICE_SECRET, client_of, create_database, provision
from tidings.templates.app import open_app
from tidings.templates.settings import TemplatesSettings


@pytest.fixture(scope="session")
async def templates_database(postgres_admin_url: str) -> str:
    """The superuser's DSN of the service's database."""
    return await create_database(postgres_admin_url)


@pytest.fixture(scope="session")
async def templates_settings(templates_database: str, valkey_url: str) -> TemplatesSettings:
    """The service's settings, as the environment would set them."""
    return patient(
        TemplatesSettings,
        port=0,
        service_secret=SERVICE_SECRET,
        database_url=await provision(templates_database, "templates"),
        cache_url=valkey_url,
    )


@pytest.fixture(scope="session")
async def templates(
    templates_settings: TemplatesSettings, service_token: Callable[..., str]
) -> AsyncIterator[httpx.AsyncClient]:
    """A client of the running service with all scopes."""
    async with (
        open_app(templates_settings, background=False) as app,
        client_of(app, partial(service_token, "templates")) as client,
    ):
        yield client


@pytest.fixture(scope="session")
def fresh_id() -> Callable[[], str]:
    """Returns new ids, of which none contains another."""
    numbers = count()
    return lambda: f"template-{next(numbers):05}"


@pytest.fixture(scope="session")
def email() -> Callable[..., dict[str, Any]]:
    """`email("Hello {{ name }}")`: the body of a template that is an English email."""

    def make(subject: str = "Hello", **fields: str) -> dict[str, Any]:
        content = {"en": {"email": {"subject": subject, "text": "Text", **fields}}}
        return {"category": "general", "content": content}

    return make


@pytest.fixture
async def template_id(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Callable[..., dict[str, Any]]
) -> str:
    """A template with one version whose subject is `v1`."""
    answer = await templates.post("/templates", json={"id": fresh_id(), **email("v1")})
    assert answer.status_code == 201, answer.text
    return str(answer.json()["id"])
